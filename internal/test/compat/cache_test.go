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
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const (
	// cacheWriters is the number of clients that write. Each has keysPerWriter keys of its own, and a
	// second client that reads them at the same time.
	cacheWriters  = 4
	keysPerWriter = 250
	// maxDoubts limits the appends in a row with the status 504. After hastyDoubts, a writer waits for a holder that answers.
	maxDoubts, hastyDoubts = 4, 2
)

// The routes for keys. Members pass a request for the first to each other as a typed call. Only testdata/notes has the second, a
// handler of the sharded service.
const (
	typedRoute     = "/keys/"
	forwardedRoute = "/forwarded/"
)

// testCacheUpgrade replaces the members of a cache with one copy of each key one after the other by today's version, and then goes
// back. Clients write and read all the time, through typed methods. No request may fail, and each read must give the last confirmed value.
func testCacheUpgrade(c *cluster, released, today version) {
	cache := newNotes(c, "-copies", "1", "-cache")
	cache.fill(released)
	for _, v := range []version{today, released} {
		for _, id := range cacheIDs {
			cache.start(id, v, cache.stopOldest())
			cache.eachKey(cache.verify)
		}
	}
	if doubts := cache.doubts.Load(); doubts > 0 {
		c.t.Errorf("%d appends had the status 504", doubts)
	}
	c.t.Logf("%d confirmed writes of each client", cache.writers[0].writes)
}

// upgradeWithCrashes returns a test like testCacheUpgrade, for flags that give each key replicas while a member of today runs. In each
// mix of the versions, a member is killed under load.
func upgradeWithCrashes(flags ...string) clusterTest {
	return func(c *cluster, released, today version) {
		cache := newNotes(c, flags...)
		cache.settings = []string{"pause_tolerance=10s"} // the others must notice a crash
		cache.fill(released)
		for _, v := range []version{today, released} {
			for i, id := range cacheIDs {
				cache.start(id, v, cache.stopOldest())
				cache.eachKey(cache.verify)
				if i < len(cacheIDs)-1 {
					cache.start(id, v, cache.killNewest())
					cache.eachKey(cache.verify)
				}
			}
		}
		c.t.Logf("%d writes of each client, and %d appends of all with the status 504", cache.writers[0].writes, cache.doubts.Load())
	}
}

// newNotes returns a cluster of testdata/notes that has no members yet.
func newNotes(c *cluster, flags ...string) *cacheCluster {
	return &cacheCluster{cluster: c, program: "notes", flags: flags, hasAppends: true}
}

var cacheIDs = nodeIDs[:3]

// cacheCluster is a cluster of testdata/notes, or of a program with the same routes, with its clients.
type cacheCluster struct {
	*cluster
	program    string
	flags      []string
	settings   []string
	hasAppends bool
	// moreLoad, unless nil, is a further request that each writer sends under load.
	moreLoad func(*writer)
	// startedPath replaces the route /started.
	startedPath string
	// usableLog is a text that each member logs when it can serve after a start of all, or empty.
	usableLog string
	// flagsOf, unless nil, returns further arguments of a member. It may change the member's probes.
	flagsOf func(m *cacheMember) []string
	// wrapper, unless empty, is a command that executes the members that start next.
	wrapper []string
	// tcpAddresses has an address for each one of HTTP, with which TCP cannot share a port.
	tcpAddresses map[string]string
	// isCrashing is true while a member is killed under load. A write can then lose its response.
	isCrashing bool
	// doubts counts the appends that may or may not have taken effect.
	doubts atomic.Int64
	// ready has the members to which a load balancer would send requests, the oldest first.
	ready   []*cacheMember
	writers []*writer
}

// writer has the state of a client that writes.
type writer struct {
	number int
	// route is the path below which the client has its keys.
	route  string
	random *rand.Rand
	writes int
	// values has the last confirmed value of each key. An empty one is deleted.
	values [keysPerWriter]string
}

func (w *writer) path(key int) string { return fmt.Sprintf("%s%d-%d", w.route, w.number, key) }

func (c *cacheCluster) addWriters() {
	seed := testenv.Seed(1)
	c.t.Logf("seed %d", seed)
	for i := range cacheWriters {
		c.writers = append(c.writers, &writer{number: i, route: typedRoute, random: rand.New(rand.NewPCG(seed, uint64(i)))})
	}
}

func (c *cacheCluster) useRoute(route string) {
	for _, w := range c.writers {
		w.route = route
	}
}

// fill starts the members, and writes each key.
func (c *cacheCluster) fill(v version) {
	c.addWriters()
	c.restartAll(v)
	c.eachKey(c.write)
}

// freeAddress returns an address for a member, for both UDP and HTTP.
func (c *cacheCluster) freeAddress() string {
	return "127.0.0.1:" + process.ReservePort(c.t)
}

// gossipAddress returns the address for the transport of the member that serves HTTP at an address.
func (c *cacheCluster) gossipAddress(address string) string {
	if c.network != "tcp" {
		return address
	}
	if c.tcpAddresses == nil {
		c.tcpAddresses = make(map[string]string)
	}
	if c.tcpAddresses[address] == "" {
		c.tcpAddresses[address] = c.freeAddress()
	}
	return c.tcpAddresses[address]
}

// isReady asks a member as a load balancer does.
func (c *cacheCluster) isReady(m *cacheMember) bool { return m.confirms("/readyz") }

// awaitAll waits under load until each member confirms a route.
func (c *cacheCluster) awaitAll(path string) {
	for _, m := range c.ready {
		c.underLoad(path+" of "+m.name, func() bool { return m.confirms(path) })
	}
}

// launch starts the process of a member.
func (c *cacheCluster) launch(id string, v version, address string) *cacheMember {
	var seeds []string
	for _, m := range c.ready {
		seeds = append(seeds, m.gossip)
	}
	gossip := c.gossipAddress(address)
	settings := settingsOf(id, "seeds="+strings.Join(seeds, ","), c.network+".listen="+gossip, "services=http="+address)
	m := &cacheMember{id: id, version: v, address: address, gossip: gossip, probes: address}
	args := slices.Concat([]string{"-config", c.file()}, c.flags, settings, c.settings)
	if c.flagsOf != nil {
		args = append(args, c.flagsOf(m)...)
	}
	m.child = v.startCommand(c.t, id, slices.Concat(c.wrapper, []string{v.program(c.program)}, args))
	return m
}

// start starts a member, and waits under load until it is ready.
func (c *cacheCluster) start(id string, v version, address string) {
	m := c.launch(id, v, address)
	c.underLoad(m.name+" to be ready", func() bool { return m.HasEnded() || c.isReady(m) })
	switch {
	case !m.HasEnded():
		c.ready = append(c.ready, m)
	case m.hasLostPort():
		c.start(id, v, c.freeAddress())
	default:
		c.t.Fatalf("%v has ended", m)
	}
}

// stopOldest stops a member under load, and returns its address.
func (c *cacheCluster) stopOldest() string { return c.stop(0) }

// stop does the same for the member at an index of the list ready.
func (c *cacheCluster) stop(index int) string {
	m := c.ready[index]
	c.ready = slices.Delete(c.ready, index, index+1)
	m.terminate()
	c.underLoad("the end of "+m.name, m.HasEnded)
	m.checkExit()
	return m.address
}

// killNewest kills a member while all keys are written, and returns its address when the others serve them all. It is the newest
// one. Before that, all replicas must be in place.
func (c *cacheCluster) killNewest() string {
	c.awaitAll("/settled")
	m := c.ready[len(c.ready)-1]
	c.ready = c.ready[:len(c.ready)-1]
	c.isCrashing = true
	c.eachKey(func(w *writer, key int) {
		if w.number == 0 && key == keysPerWriter/2 {
			_ = m.Signal(os.Kill) // the wait below notices a failure
		}
		c.verify(w, key)
		c.write(w, key)
	})
	testenv.Receive(c.t, "the end of "+m.name, m.running.Done())
	c.isCrashing = false
	c.eachKey(c.verify)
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
				if c.moreLoad != nil {
					c.moreLoad(w)
				}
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

// appendTo appends to a key. A POST can get the status 504 if its holder ends. It then takes effect at most
// once, and before the next append.
func (c *cacheCluster) appendTo(w *writer, key int) {
	for possible := []string{w.values[key]}; ; c.doubts.Add(1) {
		w.writes++
		m, text := c.anyMember(w), fmt.Sprint("+", w.writes)
		var appended []string
		for _, value := range possible {
			appended = append(appended, value+text)
		}
		answer := m.request(w.number, http.MethodPost, w.path(key), text)
		if answer == "204 " {
			w.values[key] = c.anyMember(w).read(w.number, w.path(key), appended...)
			return
		}
		if possible = append(possible, appended...); !strings.HasPrefix(answer, "504 ") || len(possible) > 1<<maxDoubts {
			c.t.Errorf("POST %s at %v: %s", w.path(key), m, answer)
			return
		}
		// A killed process closes its connections one by one, and each can cause a doubt. A read is repeated until it succeeds.
		if len(possible) >= 1<<hastyDoubts {
			m.read(w.number, w.path(key), possible...)
		}
	}
}

// write changes or deletes a key, while another client reads it.
func (c *cacheCluster) write(w *writer, key int) {
	if c.hasAppends && w.random.IntN(2) == 0 {
		c.appendTo(w, key)
		return
	}
	w.writes++
	method, before, after := http.MethodPut, w.values[key], fmt.Sprint("value ", w.writes)
	if w.random.IntN(8) == 0 {
		method, after = http.MethodDelete, ""
	}
	written, read := c.anyMember(w), c.anyMember(w)
	var reader sync.WaitGroup
	defer reader.Wait()
	reader.Go(func() { read.read(cacheWriters+w.number, w.path(key), before, after) })
	answer := written.request(w.number, method, w.path(key), after)
	if c.isCrashing && strings.HasPrefix(answer, "504 ") { // a typed method does not know that it may run twice
		answer = written.request(w.number, method, w.path(key), after)
	}
	if answer != "204 " {
		c.t.Errorf("%s %s at %v: %s", method, w.path(key), written, answer)
	}
	w.values[key] = after
}

// cacheMember is a process of a cacheCluster.
type cacheMember struct {
	*child
	// id is the node ID.
	id string
	// version is that of the program.
	version version
	// address is for HTTP, and gossip for the transport.
	address, gossip string
	// probes is the address of the routes that tell the member's state.
	probes string
	// connections has one for each client.
	connections [2 * cacheWriters]net.Conn
}

// confirms reports whether a route answers with the status 200.
func (m *cacheMember) confirms(path string) bool { return strings.HasPrefix(m.probe(path), "200 ") }

// probe returns the answer of a route that tells the member's state, or "".
func (m *cacheMember) probe(path string) string {
	connection, err := net.Dial("tcp", m.probes)
	if err != nil {
		return "" // it does not listen yet
	}
	defer connection.Close()
	answer, _ := send(connection, http.MethodGet, path, "") // the caller notices if the process has ended
	return answer
}

// read returns the value of a key, which must be one of some.
func (m *cacheMember) read(client int, path string, values ...string) string {
	answer := m.request(client, http.MethodGet, path, "")
	if !isAnswerWithOneOf(answer, values) {
		m.t.Errorf("GET %s at %v: %s, want one of %q", path, m, answer, values)
	}
	_, value, _ := strings.Cut(answer, " ")
	return value
}

// isAnswerWithOneOf reports whether an answer to a GET has one of some values. An empty one stands for a missing key.
func isAnswerWithOneOf(answer string, values []string) bool {
	if value, isFound := strings.CutPrefix(answer, "200 "); isFound {
		return value != "" && slices.Contains(values, value)
	}
	return answer == "404 " && slices.Contains(values, "")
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
