//go:build unix

package compat

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// impatience is the query of a request that may fail. Any time would do, because each status must be true.
const impatience = "?200ms"

// testForwardingUpgrade upgrades a service with HTTP handlers one member at a time, and downgrades it again. The two releases cannot
// forward requests to each other, so these may fail, but each status must be true. Typed methods show what has happened to the keys.
// While all members have one release, no request may fail.
func testForwardingUpgrade(c *cluster, released, today version) {
	h := &forwardHistory{cacheCluster: newNotes(c, "-copies", "3"), counts: map[outcome]int{}}
	h.fill(released)
	h.moreLoad = h.send
	for _, v := range []version{today, released} {
		for i, id := range cacheIDs {
			h.start(id, v, h.stopOldest())
			if i < len(cacheIDs)-1 {
				h.awaitEachOutcome(released, today)
			}
			h.eachKey(h.verify)
			h.eachWriter(h.checkHistory)
		}
		h.useRoute(forwardedRoute)
		h.eachKey(h.write)
		h.eachKey(h.verify)
		h.useRoute(typedRoute)
	}
	c.t.Logf("writes by release of the receiver and status: %v", h.counts)
}

// testGatewayUpgrade upgrades a service for which an observer forwards requests. The members get the filter with their upgrade, and the
// observer becomes a member last. A downgrade goes the other way round.
func testGatewayUpgrade(c *cluster, released, today version) {
	cache := newNotes(c, "-copies", "3", "-gateway")
	cache.fill(released)
	startGateway := func(v version, args ...string) *cacheMember {
		gateways := &cacheCluster{cluster: c, program: cache.program, flags: slices.Concat(cache.flags, args), ready: cache.ready}
		m := gateways.launch("n4", v, cache.freeAddress())
		cache.underLoad(m.name+" to be ready", func() bool { return cache.isReady(m) })
		return m
	}
	startObserver := func() *cacheMember { return startGateway(released, "-stage", "none", "-observer") }
	useAndStop := func(gateway *cacheMember) {
		clients := &cacheCluster{cluster: c, hasAppends: true, ready: []*cacheMember{gateway}, writers: cache.writers}
		clients.useRoute(forwardedRoute)
		clients.eachKey(clients.write)
		clients.useRoute(typedRoute)
		if !gateway.confirms("/never-held") {
			c.t.Errorf("%v has held a shard", gateway)
		}
		clients.stopAll()
		cache.eachKey(cache.verify)
	}
	observer := startObserver()
	cache.restartInTurn(today)
	observer.terminate()
	observer.checkExit()
	useAndStop(startGateway(today, "-expect", "0", "roles=gateway"))
	observer = startObserver()
	cache.restartInTurn(released)
	useAndStop(observer)
}

// testUpgradeFromHTTPS upgrades a service in memory that only HTTPS encrypts. A member that is upgraded at once must halt the rollout.
// The transport then gets its key in the steps of docs/operate/networks.md#switch-the-transport, and one more restart ends the replication by HTTPS.
func testUpgradeFromHTTPS(c *cluster, released, today version) {
	encrypted := string(readFile(c.t, c.file()))
	configure := func(keys string) {
		must(c.t, os.WriteFile(c.file(), []byte(strings.Replace(encrypted, "key_file: keys", keys, 1)), 0o600))
	}
	configure("insecure: true")
	cache := newNotes(c, "-copies", "3")
	cache.flagsOf = func(*cacheMember) []string { return []string{"services+=https=" + cache.freeAddress()} }
	cache.fill(released)

	address := cache.stop(2)
	early := cache.launch(cacheIDs[2], today, address)
	testenv.Eventually(c.t, "the upgrade step from "+early.name, func() bool {
		return strings.Contains(early.probe("/readyz"), "encrypt the transport of all members")
	})
	early.terminate()
	early.checkExit()
	cache.start(early.id, released, address)

	for _, keys := range []string{"key_file: keys\n  plaintext: send", "key_file: keys\n  plaintext: accept", "key_file: keys"} {
		configure(keys)
		cache.restartInTurn(released)
	}
	cache.restartInTurn(released)
	cache.restartInTurn(today)
	cache.eachKey(cache.write)
}

// forwardHistory is a cluster of testdata/notes with the writes that its handler got. Each write has a key of its own, so that none
// hides the effect of another, however late that comes.
type forwardHistory struct {
	*cacheCluster
	// writes has the history of each writer.
	writes [cacheWriters][]forwardedWrite

	mu     sync.Mutex
	counts map[outcome]int
}

// forwardedWrite has the values that the status of a write allows for its key.
type forwardedWrite struct {
	key      string
	possible []string
}

// outcome is the status of a write, and the name of the version that its client has asked.
type outcome struct{ receiver, status string }

// send gives a new key a value, changes it through the handler, and reads it in each way.
func (h *forwardHistory) send(w *writer) {
	const before, body = "before", "body"
	effects := map[string]string{http.MethodPut: body, http.MethodPost: before + body, http.MethodDelete: ""}
	method := slices.Sorted(maps.Keys(effects))[w.random.IntN(len(effects))]
	key, m := fmt.Sprintf("once-%d-%d", w.number, len(h.writes[w.number])), h.anyMember(w)
	if answer := m.request(w.number, http.MethodPut, typedRoute+key, before); answer != "204 " {
		h.t.Errorf("PUT %s at %v: %s", key, m, answer)
		return
	}
	h.readOrFail(w, "/holders/"+key, before)

	answer := m.request(w.number, method, forwardedRoute+key+impatience, body)
	status, _, _ := strings.Cut(answer, " ")
	possible := map[string][]string{"204": {effects[method]}, "503": {before}, "504": {before, effects[method]}}[status]
	if possible == nil {
		h.t.Errorf("%s %s at %v: %s", method, key, m, answer)
		return
	}
	h.writes[w.number] = append(h.writes[w.number], forwardedWrite{key, possible})
	h.anyMember(w).read(w.number, typedRoute+key, possible...)
	h.readOrFail(w, forwardedRoute+key, possible...)

	h.mu.Lock()
	defer h.mu.Unlock()
	h.counts[outcome{m.version.name, status}]++
}

// readOrFail reads through a handler, which must give one of some values, or the status 503.
func (h *forwardHistory) readOrFail(w *writer, path string, values ...string) {
	m := h.anyMember(w)
	answer := m.request(w.number, http.MethodGet, path+impatience, "")
	if !strings.HasPrefix(answer, "503 ") && !isAnswerWithOneOf(answer, values) {
		h.t.Errorf("GET %s at %v: %s, want the status 503 or one of %q", path, m, answer, values)
	}
}

// awaitEachOutcome goes on until members of both releases have confirmed a further write, and failed one.
func (h *forwardHistory) awaitEachOutcome(versions ...version) {
	earlier := maps.Clone(h.counts)
	for _, v := range versions {
		isNew := func(status string) bool { return h.counts[outcome{v.name, status}] > earlier[outcome{v.name, status}] }
		h.underLoad("a success at a member of "+v.name, func() bool { return isNew("204") })
		h.underLoad("a failure at a member of "+v.name, func() bool { return isNew("503") || isNew("504") })
	}
}

// checkHistory reads the key of each write again.
func (h *forwardHistory) checkHistory(w *writer) {
	for _, write := range h.writes[w.number] {
		h.anyMember(w).read(w.number, typedRoute+write.key, write.possible...)
	}
}
