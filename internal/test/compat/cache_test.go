//go:build unix

package compat

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const (
	// cacheWriters is the number of clients that write. Each has keysPerWriter keys of its own, and a
	// second client that reads them at the same time.
	cacheWriters  = 4
	keysPerWriter = 250
)

// testCacheUpgrade replaces the members of examples/cache one after the other by today's version,
// and then goes back, as its README describes a rolling restart. Clients write and read all the
// time. No request may fail, and each read must give the last confirmed value.
func testCacheUpgrade(c *cluster, released, today version) {
	seed := testenv.Seed(1)
	c.t.Logf("seed %d", seed)
	cache := &cacheCluster{cluster: c}
	for i := range cacheWriters {
		cache.writers = append(cache.writers, &writer{number: i, random: rand.New(rand.NewPCG(seed, uint64(i)))})
	}
	ids := nodeIDs[:3]
	for _, id := range ids {
		cache.start(id, released, cache.freeAddress())
	}
	cache.eachKey(cache.write)
	for _, v := range []version{today, released} {
		for _, id := range ids {
			cache.start(id, v, cache.stopOldest())
			cache.eachKey(cache.verify)
		}
	}
	c.t.Logf("%d confirmed writes of each client", cache.writers[0].writes)
}

// cacheCluster is a cluster of examples/cache with its clients.
type cacheCluster struct {
	*cluster
	// ready has the members to which a load balancer would send requests, the oldest first.
	ready   []*cacheMember
	writers []*writer
}

// writer has the state of a client that writes.
type writer struct {
	number int
	random *rand.Rand
	writes int
	// values has the last confirmed value of each key. An empty one is deleted.
	values [keysPerWriter]string
}

func (w *writer) path(key int) string { return fmt.Sprintf("/keys/%d-%d", w.number, key) }

// freeAddress returns an address for a member, for both UDP and HTTP.
func (c *cacheCluster) freeAddress() string {
	listener, err := net.Listen("tcp", anyPort)
	must(c.t, err)
	defer listener.Close()
	return listener.Addr().String()
}

// start starts a member, and waits under load until it is ready.
func (c *cacheCluster) start(id string, v version, address string) {
	var seeds []string
	for _, m := range c.ready {
		seeds = append(seeds, m.address)
	}
	settings := settingsOf(id, "seeds="+strings.Join(seeds, ","), "udp.listen="+address, "services=http="+address)
	m := &cacheMember{process: v.start(c.t, id, "cache", append([]string{"-config", c.file()}, settings...)...), address: address}
	c.underLoad(m.name+" to be ready", func() bool { return m.hasEnded() || m.isReady() })
	switch {
	case !m.hasEnded():
		c.ready = append(c.ready, m)
	case m.hasLostPort():
		c.start(id, v, c.freeAddress())
	default:
		c.t.Fatalf("%v has ended", m)
	}
}

// stopOldest stops a member under load, and returns its address.
func (c *cacheCluster) stopOldest() string {
	m := c.ready[0]
	c.ready = c.ready[1:]
	m.terminate()
	c.underLoad("the end of "+m.name, m.hasEnded)
	m.checkExit()
	return m.address
}

// underLoad waits for a condition. Between two looks, all writers change a key at the same time.
func (c *cacheCluster) underLoad(what string, holds func() bool) {
	testenv.Eventually(c.t, what, func() bool {
		if len(c.ready) > 0 {
			c.eachWriter(func(w *writer) {
				key := w.random.IntN(keysPerWriter)
				c.verify(w, key) // the write would hide a loss
				c.write(w, key)
			})
		}
		return holds()
	})
}

// eachWriter runs a function for all writers at the same time, and ends the test after an error.
func (c *cacheCluster) eachWriter(do func(*writer)) {
	var all sync.WaitGroup
	for _, w := range c.writers {
		all.Go(func() { do(w) })
	}
	if all.Wait(); c.t.Failed() {
		c.t.FailNow()
	}
}

func (c *cacheCluster) eachKey(do func(w *writer, key int)) {
	c.eachWriter(func(w *writer) {
		for key := 0; key < keysPerWriter && !c.t.Failed(); key++ {
			do(w, key)
		}
	})
}

func (c *cacheCluster) anyMember(w *writer) *cacheMember { return c.ready[w.random.IntN(len(c.ready))] }

// verify reads a key that nobody is changing.
func (c *cacheCluster) verify(w *writer, key int) {
	c.anyMember(w).read(w.number, w.path(key), w.values[key])
}

// write changes or deletes a key, while another client reads it.
func (c *cacheCluster) write(w *writer, key int) {
	w.writes++
	method, before, after := http.MethodPut, w.values[key], fmt.Sprint("value ", w.writes)
	if w.random.IntN(8) == 0 {
		method, after = http.MethodDelete, ""
	}
	written, read := c.anyMember(w), c.anyMember(w)
	var reader sync.WaitGroup
	defer reader.Wait()
	reader.Go(func() { read.read(cacheWriters+w.number, w.path(key), before, after) })
	if answer := written.request(w.number, method, w.path(key), after); answer != "204 " {
		c.t.Errorf("%s %s at %v: %s", method, w.path(key), written, answer)
	}
	w.values[key] = after
}

// cacheMember is a process of examples/cache.
type cacheMember struct {
	*process
	address string
	// connections has one for each client.
	connections [2 * cacheWriters]net.Conn
}

func (m *cacheMember) isReady() bool {
	connection, err := net.Dial("tcp", m.address)
	if err != nil {
		return false // it does not listen yet
	}
	defer connection.Close()
	answer, _ := send(connection, http.MethodGet, "/ready", "") // the caller notices if the process has ended
	return answer == "200 "
}

// read fails unless a key has one of some values.
func (m *cacheMember) read(client int, path string, values ...string) {
	answer := m.request(client, http.MethodGet, path, "")
	if !slices.ContainsFunc(values, func(v string) bool { return v != "" && answer == "200 "+v || v == "" && answer == "404 " }) {
		m.t.Errorf("GET %s at %v: %s, want one of %q", path, m, answer, values)
	}
}

// request sends a request of a client, and returns the answer or the error.
func (m *cacheMember) request(client int, method, path, body string) string {
	if m.connections[client] == nil {
		connection, err := net.Dial("tcp", m.address)
		if err != nil {
			return err.Error()
		}
		m.connections[client] = connection
		context.AfterFunc(m.running, func() { _ = connection.Close() })
	}
	answer, err := send(m.connections[client], method, path, body)
	if err != nil {
		return err.Error()
	}
	return answer
}

// send returns the status and the body of an answer. Unlike an http.Client, it never repeats a request.
func send(connection net.Conn, method, path, body string) (string, error) {
	request, err := http.NewRequest(method, "http://"+connection.RemoteAddr().String()+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	if err := errors.Join(connection.SetDeadline(testenv.Deadline()), request.Write(connection)); err != nil {
		return "", err
	}
	response, err := http.ReadResponse(bufio.NewReader(connection), request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	return fmt.Sprint(response.StatusCode, " ", string(answer)), err
}
