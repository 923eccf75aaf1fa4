package membership

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/data/traffic"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
	"github.com/hearsay-gossip/hearsay/state"
)

func field(number uint32, key, value string) state.Change {
	return state.Change{Slot: state.Slot{Type: 7, Field: number, Key: key}, Value: []byte(value)}
}

func without(number uint32, key string) state.Change {
	return state.Change{Slot: state.Slot{Type: 7, Field: number, Key: key}, Deleted: true}
}

// write writes a node's state.
func (c *cluster) write(n *testNode, changes ...state.Change) {
	c.t.Helper()
	if err := n.WriteState(c.now, changes); err != nil {
		c.t.Fatalf("%s: %v", n.cfg.ID, err)
	}
	c.step(n)
}

// sameState reports whether all nodes hold the same state of all members. It compares the contents
// only if the versions are equal.
func (c *cluster) sameState() bool {
	held := func(equal func(held, own *state.Store) bool) bool {
		nodes := c.up()
		for _, owner := range nodes {
			own := owner.OwnState()
			for _, n := range nodes {
				held := n.StateOf(owner.cfg.ID)
				if held == nil && own.LatestVersion() == 0 {
					continue
				}
				if held == nil || !equal(held, own) {
					return false
				}
			}
		}
		return true
	}
	return held(func(held, own *state.Store) bool { return held.ContiguousVersion() == own.LatestVersion() }) && held((*state.Store).Equal)
}

// explainState logs the differences.
func (c *cluster) explainState() {
	for _, owner := range c.up() {
		for _, n := range c.up() {
			if held := n.StateOf(owner.cfg.ID); held == nil || !held.Equal(owner.OwnState()) {
				at := [3]uint64{}
				if held != nil {
					at = [3]uint64{held.ContiguousVersion(), held.GCVersion(), held.Generation()}
				}
				c.t.Logf("%s holds %v of %s, which wrote %d (GC version %d, generation %x); gaps %+v", n.cfg.ID, at, owner.cfg.ID,
					owner.OwnState().LatestVersion(), owner.OwnState().GCVersion(), owner.OwnState().Generation(), n.state.gaps.heap)
			}
		}
	}
}

func (c *cluster) stateWithin(limit time.Duration, what string) time.Duration {
	c.t.Helper()
	defer func() {
		if c.t.Failed() {
			c.explainState()
		}
	}()
	return c.within(limit, what, c.sameState)
}

func value(n *testNode, owner string, number uint32, key string) string {
	held := n.StateOf(owner)
	if held == nil {
		return ""
	}
	ch, _ := held.Get(state.Slot{Type: 7, Field: number, Key: key})
	return string(ch.Value)
}

func TestWriteReachesAllInOneDatagramEach(t *testing.T) {
	c := formed(t, 51, 16, nil)
	writer := c.nodes[5]
	for i := range uint32(100) {
		c.write(writer, field(i+1, "", strings.Repeat("x", 200)))
	}
	c.stateWithin(transferTime(20_000), "the large state is everywhere")
	c.run(10*time.Second, nil)
	datagrams, bytes := 0, 0
	c.spy = func(from *testNode, out Outbound, _ int) {
		for i := range out.Envelope.State {
			datagrams++
			bytes += out.Envelope.State[i].Size()
		}
		if out.Envelope.BucketFingerprints != nil || out.Envelope.SyncRequest != nil {
			t.Errorf("%s requests state although none was lost: %+v", from.cfg.ID, out.Envelope)
		}
	}
	c.write(writer, field(50, "", "changed"))
	took := c.stateWithin(exchangeTime, "the change is everywhere")
	c.run(5*time.Second, nil)
	t.Logf("took %v, %d deltas of %d bytes", took, datagrams, bytes/datagrams)
	if limit := 16 * retransmitLimit(16); datagrams > limit || bytes/datagrams > 64 {
		t.Errorf("%d deltas (at most %d) of %d bytes", datagrams, limit, bytes/datagrams)
	}
	if took > 20*time.Millisecond {
		t.Errorf("the change took %v", took)
	}
	for _, n := range c.nodes {
		if n.Stats().WaitingStates > 0 || n.state.gaps.Len() > 0 {
			t.Errorf("%s still has waiting updates or gaps", n.cfg.ID)
		}
	}
	c.check()
}

func TestMegabyteOfStatePerNodeConverges(t *testing.T) {
	testenv.Slow(t)
	c := formed(t, 52, 5, nil)
	for i, n := range c.nodes {
		changes := []state.Change{field(1000, "", strings.Repeat(fmt.Sprint(i), 100_000))}
		for k := range uint32(900) {
			changes = append(changes, field(1, fmt.Sprintf("key-%d", k), strings.Repeat("v", 1000)))
		}
		c.write(n, changes...)
		if size := n.OwnState().Bytes(); size < 1<<20-80_000 {
			t.Fatalf("the state has %d bytes", size)
		}
	}
	took := c.stateWithin(transferTime(1<<20), "equal state everywhere")
	bytes := 0
	for _, n := range c.nodes {
		bytes += n.bytes
	}
	t.Logf("took %v, %d bytes sent for %d to be had", took, bytes, 5*4*c.nodes[0].OwnState().Bytes())
	if bytes > 2*5*4*c.nodes[0].OwnState().Bytes() {
		t.Errorf("%d bytes were sent", bytes)
	}
	c.within(exchangeTime, "the tables agree", func() bool { return c.allSee(5, StatusUp) })
	c.check()
}

func TestStateConvergesDespitePacketLoss(t *testing.T) { convergeDespiteLoss(t, 53) }

// Only a write whose last announcements are all lost has to wait for a timer.
func TestStateUsuallyConvergesAtOnceDespitePacketLoss(t *testing.T) {
	testenv.Long(t)
	var times []time.Duration
	for seed := range uint64(31) {
		times = append(times, convergeDespiteLoss(t, 530+seed))
	}
	if slices.Sort(times); times[len(times)/2] > exchangeTime {
		t.Errorf("equal state after %v", times)
	}
}

// convergeDespiteLoss returns the time from the last of many writes to equal state.
func convergeDespiteLoss(t *testing.T, seed uint64) time.Duration {
	c := formed(t, seed, 8, nil)
	c.loss = 0.2
	rng := rand.New(rand.NewPCG(c.seed, 2))
	for i := range 300 {
		n := c.nodes[rng.IntN(len(c.nodes))]
		key := fmt.Sprint(rng.IntN(40))
		if rng.IntN(3) == 0 {
			c.write(n, without(1, key))
		} else {
			c.write(n, field(1, key, fmt.Sprintf("%d %s", i, strings.Repeat("x", rng.IntN(300)))))
		}
		c.run(time.Duration(rng.Int64N(int64(100*time.Millisecond))), nil)
	}
	took := c.stateWithin(repairTime, "equal state everywhere")
	c.check()
	return took
}

func TestNodeHasAllStateWhenItHasJoined(t *testing.T) {
	c := newCluster(t, 54)
	c.grow(20)
	for i, n := range c.nodes { // some have not joined yet
		c.write(n, field(1, "", fmt.Sprint(i)), field(2, "k", strings.Repeat("x", 500)))
	}
	c.within(massStartTime, "all Up", func() bool { return c.allSee(20, StatusUp) })
	c.stateWithin(exchangeTime, "equal state")
	n := c.start(c.config(30), addressOf(3))
	c.within(joinTime, "joined", func() bool { return n.Joined() })
	for i, owner := range c.nodes[:20] {
		if got := value(n, owner.cfg.ID, 1, ""); got != fmt.Sprint(i) {
			t.Errorf("the new node holds %q of %s", got, owner.cfg.ID)
		}
	}
}

func TestStateSurvivesARemovalButNotARestart(t *testing.T) {
	c := formed(t, 55, 4, nil)
	n := c.nodes[2]
	c.write(n, field(1, "", "first"), field(1, "gone", "x"))
	c.write(n, without(1, "gone"))
	c.stateWithin(exchangeTime, "state is everywhere")
	// Another node removes it by mistake, so it starts a new generation.
	rec := n.table.Self().Record()
	rec.Verdict = hearsayv1.VerdictRemoved
	before := n.Generation()
	c.hearsay(c.nodes[0], c.nodes[1], rec)
	c.within(exchangeTime, "a new generation", func() bool { return n.Generation() > before })
	c.stateWithin(exchangeTime, "its state has the new generation everywhere")
	if got := value(c.nodes[0], n.cfg.ID, 1, ""); got != "first" {
		t.Errorf("the field is %q", got)
	}
	// A restarted node has no state.
	c.crash(n)
	again := c.start(n.cfg, addressOf(0))
	c.within(joinTime, "restarted", func() bool { return again.Joined() && c.allSee(4, StatusUp) })
	c.write(again, field(2, "", "second"))
	c.stateWithin(exchangeTime, "the state after the restart is everywhere")
	if got := value(c.nodes[0], n.cfg.ID, 1, "") + value(c.nodes[0], n.cfg.ID, 2, ""); got != "second" {
		t.Errorf("the fields are %q", got)
	}
	c.check()
}

func TestRemovalsReachAMemberAfterTheTombstoneRetention(t *testing.T) {
	c := newCluster(t, 56)
	c.configure = func(cfg *Config) { cfg.TombstoneRetention = time.Minute }
	c.grow(4)
	c.within(joinTime, "all Up", func() bool { return c.allSee(4, StatusUp) })
	n, away := c.nodes[1], c.nodes[3]
	for i := range 200 {
		c.write(n, field(1, fmt.Sprint(i), strings.Repeat("v", 100)))
	}
	c.stateWithin(transferTime(20_000), "state is everywhere")
	c.cut = func(from, to netip.AddrPort) bool { return from == away.at || to == away.at }
	for i := range 150 {
		c.write(n, without(1, fmt.Sprint(i)))
	}
	c.run(5*time.Minute, nil)
	if _, tombstones := c.nodes[0].StateOf(n.cfg.ID).Len(); tombstones != 0 || n.OwnState().GCVersion() == 0 {
		t.Fatalf("%d tombstones remain after the retention", tombstones)
	}
	if contents, _ := away.StateOf(n.cfg.ID).Len(); contents != 200 {
		t.Fatalf("the disconnected member has %d entries", contents)
	}
	away.StateChanges()
	c.cut = nil
	c.within(splitReturnTime, "one cluster again", func() bool { return c.allSee(4, StatusUp) })
	c.stateWithin(exchangeTime, "equal state again")
	removed := 0
	for _, change := range away.StateChanges() {
		if change.ID == n.cfg.ID && change.Change.Deleted {
			removed++
		}
	}
	if removed != 150 {
		t.Errorf("%d removals in StateChanges, want 150", removed)
	}
	c.check()
}

func TestWritesWithoutPeersTakeNoMemory(t *testing.T) {
	testenv.Long(t)
	c := newCluster(t, 57)
	n := c.start(c.config(0))
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	early := 0
	for i := range 1_000_000 {
		if i == 10_000 {
			early = heap()
		}
		if err := n.WriteState(c.now, []state.Change{{Slot: state.Slot{Type: 7, Field: 1}, Value: []byte{byte(i), byte(i >> 8), byte(i >> 16)}}}); err != nil {
			t.Fatal(err)
		}
		n.Tick(c.now, time.Time{})
		n.Outbound()
		n.Events()
	}
	if grown := heap() - early; grown > 256<<10 {
		t.Errorf("990,000 writes took %d bytes", grown)
	}
	if len(n.updates.stateMarks) > 100 || n.OwnState().LatestVersion() != 1_000_000 {
		t.Errorf("%d state marks, version %d", len(n.updates.stateMarks), n.OwnState().LatestVersion())
	}
}

func TestExpiredStateOfADeadMemberReturnsWithIt(t *testing.T) {
	c := formed(t, 58, 4, nil)
	n := c.nodes[3]
	brief := field(1, "", "brief")
	brief.DropAfter = 30
	c.write(n, brief, field(2, "", "kept"))
	c.stateWithin(exchangeTime, "state is everywhere")
	c.cut = func(from, to netip.AddrPort) bool { return from == n.at || to == n.at }
	c.run(20*time.Second, nil)
	if got := value(c.nodes[0], n.cfg.ID, 1, ""); got != "brief" {
		t.Errorf("after 20 s the field is %q", got)
	}
	c.run(time.Minute, nil)
	if got := value(c.nodes[0], n.cfg.ID, 1, "") + value(c.nodes[0], n.cfg.ID, 2, ""); got != "kept" {
		t.Errorf("after 80 s the fields are %q", got)
	}
	c.cut = nil
	c.within(splitReturnTime, "one cluster again", func() bool { return c.allSee(4, StatusUp) })
	c.stateWithin(exchangeTime, "equal state again")
	c.check()
}

func TestDroppedStateIsForgottenWithoutStateChanges(t *testing.T) {
	c := formed(t, 60, 3, nil)
	n, other := c.nodes[0], c.nodes[2]
	for range 3 {
		c.write(other, field(1, "", "x"))
		c.stateWithin(exchangeTime, "the state is everywhere")
		if !other.own.renewGeneration(0) {
			t.Fatal("no new generation")
		}
		c.step(other)
		c.run(2*time.Second, nil)
	}
	if left := len(n.table.TakeDroppedState()); left > 0 {
		t.Errorf("the table remembers %d dropped states", left)
	}
}

func TestFalseStateVersionIsOverridden(t *testing.T) {
	c := formed(t, 59, 3, nil)
	n := c.nodes[1]
	c.write(n, field(1, "", "a"))
	c.stateWithin(exchangeTime, "state is everywhere")
	rec := n.table.Self().Record()
	rec.StateVersion = 1000
	c.hearsay(c.nodes[0], c.nodes[2], rec)
	c.within(fetchTime, "a greater version everywhere", func() bool { return n.OwnState().LatestVersion() > 1000 && c.sameState() })
	c.run(time.Second, nil)
	rec.StateVersion = 1<<64 - 1
	before := n.Generation()
	c.hearsay(c.nodes[0], c.nodes[2], rec)
	c.within(fetchTime, "a new generation", func() bool { return n.Generation() > before && c.sameState() })
	if got := value(c.nodes[0], n.cfg.ID, 1, ""); got != "a" {
		t.Errorf("the field is %q", got)
	}
	c.check()
}

// A member claims a GC version that the owner never reached. Without a greater one, the nodes that
// believe it would wait forever for the state above it.
func TestFalseGCVersionIsOverridden(t *testing.T) {
	for _, gcVersion := range []uint64{2, 1000, 1<<64 - 1} {
		t.Run(fmt.Sprint(gcVersion), func(t *testing.T) {
			c := formed(t, 61, 5, nil)
			n, liar := c.nodes[1], c.nodes[0]
			c.write(n, field(1, "", "a"), field(2, "x", "b"), field(2, "y", "c"))
			c.write(n, without(2, "y"))
			c.stateWithin(exchangeTime, "state is everywhere")
			for _, victim := range []*testNode{c.nodes[2], c.nodes[3]} {
				env := &hearsayv1.Envelope{
					Sender: liar.key, Generation: liar.nonce,
					State: []hearsayv1.StateDelta{{
						Owner: n.key, Generation: uint64(n.Generation()), GCVersion: gcVersion, Latest: max(gcVersion, 4),
					}},
				}
				victim.Handle(c.now, Inbound{Source: liar.at, Network: "udp", Version: 1, Envelope: env})
				c.step(victim)
			}
			c.run(time.Second, nil)
			c.write(n, field(1, "", "d"))
			c.start(c.config(9), addressOf(0))
			c.within(exchangeTime, "equal state everywhere", func() bool {
				for _, reader := range c.up() {
					held := reader.StateOf(n.cfg.ID)
					if held == nil || held.ContiguousVersion() != n.OwnState().LatestVersion() || held.GCVersion() < min(gcVersion, n.OwnState().GCVersion()) ||
						value(reader, n.cfg.ID, 1, "")+value(reader, n.cfg.ID, 2, "x")+value(reader, n.cfg.ID, 2, "y") != "db" {
						return false
					}
				}
				return true
			})
			c.check()
		})
	}
}

func TestRecordsAndStateShareADatagram(t *testing.T) {
	d := &draft{}
	d.reset(destination{})
	c, err := New(newCluster(t, 60).config(0))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Join(1); err != nil {
		t.Fatal(err)
	}
	// Both more records and more state wait than fit into a datagram.
	for i := range 50 {
		rec := recordOf(fmt.Sprintf("peer-%d", i), 1)
		if _, _, err := c.table.Merge(c.now, &rec); err != nil {
			t.Fatal(err)
		}
		c.updates.broadcast(sendqueue.ID{Subject: c.table.LookupID(rec.ID).Key()}, 0, false)
	}
	for i := range uint32(50) {
		if err := c.WriteState(1, []state.Change{field(i+1, "", strings.Repeat("x", 50))}); err != nil {
			t.Fatal(err)
		}
	}
	d.envelope.Sender = 1
	c.updates.fill(d, nil)
	records, changes := len(d.records), 0
	for i := range d.stateDeltas {
		changes += len(d.stateDeltas[i].Changes)
	}
	if records < 5 || changes < 5 {
		t.Errorf("%d records and %d changes share a datagram", records, changes)
	}
	if size := d.envelope.Size(); size > c.cfg.DatagramBudget {
		t.Errorf("the datagram has %d bytes", size)
	}
}

// holdsAll reports whether a node holds the state of all members.
func (c *cluster) holdsAll(n *testNode) bool {
	for _, owner := range c.up() {
		own := owner.OwnState()
		if owner == n || own.LatestVersion() == 0 {
			continue
		}
		if held := n.StateOf(owner.cfg.ID); held == nil || held.ContiguousVersion() != own.LatestVersion() || !held.Equal(own) {
			return false
		}
	}
	return true
}

func TestStateConvergesThroughASingleRelay(t *testing.T) {
	c := newCluster(t, 348)
	relay := addressOf(0)
	c.cut = func(from, to netip.AddrPort) bool { // only the relay reaches both sides
		side := func(a netip.AddrPort) byte { return a.Addr().As4()[3] % 2 }
		return from != relay && to != relay && side(from) != side(to)
	}
	c.grow(7)
	c.within(massStartTime, "all Up", func() bool { return c.allSee(7, StatusUp) })
	for i, n := range c.nodes {
		c.write(n, field(1, "", fmt.Sprint(i)), field(2, "large", strings.Repeat("x", 20_000)), field(3, "gone", "y"))
	}
	took := c.stateWithin(repairTime, "equal state on both sides")
	t.Logf("20 KB of each took %v", took)
	c.write(c.nodes[1], field(1, "", "changed"), without(3, "gone"))
	took = c.stateWithin(repairTime, "a change on both sides")
	t.Logf("a change took %v", took)
	c.run(time.Minute, nil)
	if !c.allSee(7, StatusUp) {
		t.Error("members that are only reachable through the relay are lost")
	}
	c.check()
}

// A write that is too large for a datagram spreads from peer to peer. The writer sends only a few
// copies.
func TestLargeWriteSpreadsFromPeerToPeer(t *testing.T) {
	testenv.Long(t)
	const nodes, size = 60, 100_000
	const near, far = 500 * time.Microsecond, 20 * time.Millisecond
	one, many := []state.Change{field(1, "", strings.Repeat("x", size))}, make([]state.Change, size/500)
	for i := range many {
		many[i] = field(uint32(i+1), "", strings.Repeat("y", 500))
	}
	for name, test := range map[string]struct {
		changes []state.Change
		loss    float64
		latency time.Duration
		within  time.Duration
		// serves is the maximum number of copies that the writer sends. On the slow network, requests
		// time out and go on to the writer: 21 copies on average, with a standard deviation of 4.
		serves int
	}{
		"one value":                 {one, 0, near, transferTime(size), 12},
		"many values":               {many, 0, near, transferTime(size), 12},
		"one value, under loss":     {one, 0.2, near, repairTime, nodes},
		"many values, under loss":   {many, 0.2, near, repairTime, nodes},
		"one value, slow network":   {one, 0, far, repairTime, nodes * 3 / 4},
		"many values, slow network": {many, 0, far, repairTime, nodes * 3 / 4},
	} {
		t.Run(name, func(t *testing.T) {
			c := formed(t, 343, nodes, nil)
			c.run(5*time.Second, nil)
			for _, n := range c.nodes {
				n.bytes = 0
			}
			c.loss, c.latency = test.loss, test.latency
			writer := c.nodes[1]
			c.write(writer, test.changes...)
			took := c.stateWithin(test.within, "the write is everywhere")
			total := 0
			for _, n := range c.nodes {
				total += n.bytes
			}
			t.Logf("took %v; %d bytes sent for %d bytes of state, %d of them by the writer", took, total, (nodes-1)*size, writer.bytes)
			if writer.bytes > test.serves*size || test.loss == 0 && test.latency == near && total > 3*(nodes-1)*size/2 {
				t.Errorf("%d bytes sent for %d bytes of state, %d of them by the writer", total, (nodes-1)*size, writer.bytes)
			}
			c.check()
		})
	}
}

func TestObserverHoldsAllStateAndWritesNone(t *testing.T) {
	testenv.Slow(t)
	c := newCluster(t, 341)
	c.configure = func(cfg *Config) { cfg.TombstoneRetention = time.Minute }
	c.grow(16)
	c.within(joinTime, "all Up", func() bool { return c.allSee(16, StatusUp) })
	for i, n := range c.nodes {
		c.write(n, field(1, "", fmt.Sprint(i)), field(2, "large", strings.Repeat("x", 30_000)))
	}
	// Nobody sends updates to an observer. It can miss a write that is still spreading, until its next comparison.
	early := c.observer(101, addressOf(0))
	c.within(repairTime, "the early observer holds all state", func() bool { return c.holdsAll(early) && c.holdsAll(c.nodes[0]) })
	o := c.observer(100, addressOf(0))
	took := c.within(transferTime(16*30_000), "the observer holds all state", func() bool { return c.holdsAll(o) })
	t.Logf("480 KB took %v", took)
	c.write(c.nodes[7], field(1, "", "changed"), without(2, "large"))
	took = c.within(pollTime, "the observer holds the change", func() bool { return c.holdsAll(o) })
	t.Logf("a change took %v", took)
	if err := o.WriteState(c.now, nil); err != nil {
		t.Errorf("empty write: %v", err)
	}
	if err := o.WriteState(c.now, []state.Change{field(1, "", "mine")}); !errors.Is(err, ErrObserver) {
		t.Errorf("write: %v, want ErrObserver", err)
	}
	// The observer is disconnected for longer than the tombstone retention.
	c.cut = func(from, to netip.AddrPort) bool { return from == o.at || to == o.at }
	c.write(c.nodes[3], without(2, "large"))
	c.run(5*time.Minute, nil)
	c.cut = nil
	c.within(pollTime, "the observer holds all state again", func() bool { return c.holdsAll(o) && o.sees(c.nodes[0]) })
	asked := o.Stats().StateRequests
	c.run(time.Minute, nil)
	if again := o.Stats().StateRequests; again != asked {
		t.Errorf("%d requests for state that it has", again-asked)
	}
	c.check()
}

func TestStateOfTheNewerProcessWithOneIDIsKept(t *testing.T) {
	c := formed(t, 342, 6, nil)
	first := c.nodes[4]
	c.write(first, field(1, "", "first"), field(2, "of the first", "x"))
	c.stateWithin(exchangeTime, "the first state is everywhere")
	cfg := first.cfg
	cfg.Seed[0]++
	cfg.Endpoints = []Endpoint{{Network: "udp", Address: addressOf(40)}}
	cfg.Takeover = true
	second := c.start(cfg, addressOf(0))
	for i := range 20 { // both write until the first one stops
		if !first.Stopped() {
			c.write(first, field(1, "", fmt.Sprintf("first %d", i)))
		}
		c.write(second, field(1, "", fmt.Sprintf("second %d", i)))
		c.run(200*time.Millisecond, nil)
	}
	c.within(exchangeTime, "the first stops", first.Stopped)
	if err := first.WriteState(c.now, []state.Change{field(1, "", "late")}); !errors.Is(err, ErrStopped) {
		t.Errorf("write after the stop: %v", err)
	}
	c.write(second, field(1, "", "last"))
	c.stateWithin(exchangeTime, "the second state is everywhere")
	for _, n := range c.up() {
		if got := value(n, cfg.ID, 1, "") + value(n, cfg.ID, 2, "of the first"); got != "last" {
			t.Errorf("%s has %q", n.cfg.ID, got)
		}
	}
	c.check()
}

// An answer also contains the versions of a member whose state this node holds only in part. They
// must fit into the last envelope, too.
func TestStateAnswerFitsIntoItsEnvelopes(t *testing.T) {
	c := formed(t, 61, 3, nil)
	n, other := c.nodes[0], c.nodes[1]
	c.write(other, field(1, "", "x"), field(2, "", strings.Repeat("y", 40)))
	c.stateWithin(exchangeTime, "the state is everywhere")
	e := n.table.Lookup(other.key)
	for _, version := range []uint64{2, 3, 1 << 20, 1 << 60} {
		n.table.UpdateStateVersion(e, version)
		for from := range uint64(3) {
			for room := range 250 {
				a := stateAnswer{relay: &n.state, to: destination{address: other.at}, remaining: 1, fullRoom: 1000}
				a.open()
				budget := a.draft.envelope.Size() + room
				a.draft.measure(budget)
				first := a.draft
				a.tryAdd(e, state.Request{From: from})
				if size := first.envelope.Size(); size > budget {
					t.Fatalf("version %d, from %d: the envelope may have %d bytes, and has %d", version, from, budget, size)
				}
			}
		}
	}
}

func TestStateMarksOfSentUpdatesAreRemoved(t *testing.T) {
	c := formed(t, 344, 2, nil)
	marks := c.nodes[0].updates.stateMarks
	for owner := range uint64(100) {
		marks[owner] = &stateMark{}
	}
	c.run(time.Second, nil)
	if len(marks) != 0 {
		t.Errorf("%d marks", len(marks))
	}
}

// No peer has the state. The time between two requests is half a gossip interval at first, because
// they may have been lost, and then doubles to eight intervals.
func TestStateRequestsWithoutProgressBecomeRare(t *testing.T) {
	c := formed(t, 345, 2, nil)
	n := c.nodes[0]
	gap := n.state.noteGap(n.table.Lookup(c.nodes[1].key), c.nodes[1].key, 0)
	var waits []time.Duration
	for range maxAttempts {
		n.state.postpone(gap)
		waits = append(waits, gap.nextAt.Sub(n.now)/time.Millisecond)
	}
	if want := []time.Duration{20, 100, 100, 100, 100, 100, 100, 100, 200, 400, 800, 1600, 1600, 1600}; !slices.Equal(waits, want) {
		t.Errorf("waits of %d ms, want %d", waits, want)
	}
}

// A member hears of a write, and its first six requests are lost.
func TestLostStateRequestsAreRepeatedSoon(t *testing.T) {
	c := formed(t, 346, 2, nil)
	writer, reader := c.nodes[0], c.nodes[1]
	before := reader.Stats().StateRequests
	c.cut = func(_, _ netip.AddrPort) bool { return true }
	c.write(writer, field(1, "", strings.Repeat("x", 500))) // the only send with content
	c.cut = func(from, _ netip.AddrPort) bool { return from == reader.at }
	c.within(6*answerPatience+spreadTime, "six requests", func() bool { return reader.Stats().StateRequests >= before+6 })
	c.cut = nil
	c.stateWithin(answerPatience+exchangeTime, "equal state")
}

func TestWriteIsAnnouncedMoreOftenAfterALostProbe(t *testing.T) {
	c := formed(t, 347, 32, nil)
	writer := c.nodes[3]
	sends := func(value string) (count int) {
		c.spy = func(from *testNode, out Outbound, _ int) {
			if from == writer && len(out.Envelope.State) > 0 {
				count++
			}
		}
		c.write(writer, field(1, "", value))
		c.run(2*time.Second, nil)
		return count
	}
	c.run((lossPeriods+5)*time.Second, nil)
	usual := sends("a")

	c.cut = func(from, _ netip.AddrPort) bool { return from == writer.at }
	probes := writer.Stats().ProbesSent
	c.within(nextProbeTime, "a probe is lost", func() bool { return writer.Stats().ProbesSent > probes })
	c.cut = nil
	c.run(time.Second, nil)
	if got := sends("b"); got != usual+sparedSends {
		t.Errorf("%d sends after a lost probe, and %d before", got, usual)
	}

	c.run(lossPeriods*time.Second, nil)
	if got := sends("c"); got != usual {
		t.Errorf("%d sends long after the loss, and %d before it", got, usual)
	}
}

// After two sends with content, a node only announces a change of medium size.
func TestMediumWriteIsSentAFewTimesPerMember(t *testing.T) {
	const nodes, size = 32, 500
	c := formed(t, 344, nodes, nil)
	copies := 0
	c.spy = func(_ *testNode, out Outbound, bytes int) {
		if len(out.Envelope.State) > 0 && bytes > size {
			copies++
		}
	}
	c.write(c.nodes[3], field(1, "", strings.Repeat("x", size)))
	c.stateWithin(fetchTime, "equal state")
	c.run(10*time.Second, nil)
	if copies < nodes-1 || copies > 3*nodes {
		t.Errorf("%d copies for %d members, want at most 3 each", copies, nodes)
	}
}

func TestValidateNamesEveryInvalidField(t *testing.T) {
	good := Config{ID: "a", Cluster: "c", Endpoints: []Endpoint{{Network: "udp", Address: addressOf(1)}}}
	if err := good.Validate(); err != nil {
		t.Fatal(err)
	}
	for field, spoil := range map[string]func(*Config){
		"ID":               func(c *Config) { c.ID = "" },
		"Cluster":          func(c *Config) { c.Cluster = string(make([]byte, 65)) },
		"Zone":             func(c *Config) { c.Zone = "\xff" },
		"Endpoints":        func(c *Config) { c.Endpoints = nil },
		"Endpoints[0]":     func(c *Config) { c.Endpoints[0].Address = netip.MustParseAddrPort("0.0.0.0:1") },
		"WireMax":          func(c *Config) { c.WireMin, c.WireMax = 3, 2 },
		"MinCounter":       func(c *Config) { c.MinCounter = records.MaxCounter },
		"ProbeInterval":    func(c *Config) { c.ProbeInterval = time.Millisecond },
		"GossipInterval":   func(c *Config) { c.GossipInterval = 2 * time.Second },
		"TopologyInterval": func(c *Config) { c.TopologyInterval = -1 },
		"PauseTolerance":   func(c *Config) { c.PauseTolerance = time.Millisecond },
		"AnswerDatagrams":  func(c *Config) { c.AnswerDatagrams = 65 },
		"DatagramBudget":   func(c *Config) { c.DatagramBudget = 319 },
		"MaxEnvelopeBytes": func(c *Config) { c.MaxEnvelopeBytes = 1000 },
	} {
		bad := good.withDefaults()
		spoil(&bad)
		err := bad.Validate()
		if err == nil || !bytes.Contains([]byte(err.Error()), []byte("membership: "+field+":")) {
			t.Errorf("%s: %v", field, err)
		}
		if _, err := New(bad); err == nil {
			t.Errorf("%s: New takes it", field)
		}
	}
	if _, err := New(Config{}); err == nil {
		t.Error("an empty configuration is taken")
	}
}

func TestEachMemberIsProbedOnceInNPeriods(t *testing.T) {
	probes := probeOrder{rng: rand.New(rand.NewPCG(testenv.Seed(1), 2))}
	members := []uint64{1, 2, 3, 4, 5, 6, 7}
	wanted := func(key uint64) bool { return slices.Contains(members, key) }
	refill := func(keys []uint64) []uint64 { return append(keys, members...) }
	var orders [][]uint64
	for range 20 {
		var order []uint64
		for range members {
			key, ok := probes.next(wanted, refill)
			if !ok {
				t.Fatal("nobody to probe")
			}
			order = append(order, key)
		}
		sorted := slices.Sorted(slices.Values(order))
		if !slices.Equal(sorted, members) {
			t.Fatalf("one round probed %v", order)
		}
		orders = append(orders, order)
	}
	if slices.Equal(orders[0], orders[1]) && slices.Equal(orders[1], orders[2]) {
		t.Fatal("the order is always the same")
	}
	probes.next(wanted, refill)
	members = append(members, 8)
	probes.add(8)
	probes.add(8)
	seen := 0
	for range 7 {
		if key, _ := probes.next(wanted, refill); key == 8 {
			seen++
		}
	}
	if seen != 1 {
		t.Fatalf("a new member was probed %d times in the round that ran", seen)
	}
	members = nil
	if _, ok := probes.next(wanted, refill); ok {
		t.Fatal("somebody is probed who is gone")
	}
}

func TestTokenIsValidForItsAddressAndTime(t *testing.T) {
	random := newRandomness([2]uint64{1, 2}, "a")
	mint := newTokenMint(random.secret)
	a, b := addressOf(1), addressOf(2)
	now := Instant(time.Hour)
	token := mint.appendToken(nil, now, a)
	if len(token) != tokenBytes {
		t.Fatalf("%d bytes", len(token))
	}
	other := newTokenMint(newRandomness([2]uint64{1, 2}, "b").secret)
	for name, ok := range map[string]bool{
		"at once":                 mint.valid(now, a, token),
		"a little later":          mint.valid(now.Add(tokenLife), a, token),
		"elsewhere, not":          !mint.valid(now, b, token),
		"at another port, not":    !mint.valid(now, netip.AddrPortFrom(a.Addr(), 1), token),
		"much later, not":         !mint.valid(now.Add(2*tokenLife), a, token),
		"another node's, not":     !other.valid(now, a, token),
		"cut short, not":          !mint.valid(now, a, token[:7]),
		"without one, not":        !mint.valid(now, a, nil),
		"with a flipped bit, not": !mint.valid(now, a, append([]byte{token[0] ^ 1}, token[1:]...)),
	} {
		if !ok {
			t.Error(name)
		}
	}
}

// bulk is a share of records that never ends.
type bulk struct {
	size, packed int
	least        int
}

func (b *bulk) fill(d *draft) {
	b.least = max(b.least, d.room)
	rec := hearsayv1.NodeRecord{ID: "n", Generation: 1 << 32, Version: 1, Owner: make([]byte, b.size)}
	for d.addRecord(&rec) {
		b.packed++
	}
}

func TestEnvelopesFitEveryBudget(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		budget := rapid.IntRange(256, 9000).Draw(t, "budget")
		sizes := rapid.SliceOfN(rapid.IntRange(1, 210), 1, 200).Draw(t, "sizes")
		accusations := rapid.IntRange(0, 40).Draw(t, "accusations")
		for len(sizes) > 0 || accusations > 0 {
			d := &draft{}
			d.reset(destination{})
			d.envelope = hearsayv1.Envelope{Sender: 1, Generation: 2, Incarnation: 3, Sequence: 4, Digest: 5, Ack: 6}
			d.measure(budget)
			before := len(sizes) + accusations
			for accusations > 0 && d.addAccusation(&hearsayv1.Accusation{
				Subject: 1, Generation: 1 << 40, Incarnation: 1 << 31, Accuser: 3, Evidence: hearsayv1.EvidenceNack,
			}) {
				accusations--
			}
			for len(sizes) > 0 {
				rec := hearsayv1.NodeRecord{ID: "n", Generation: 1 << 63, Version: 1, Owner: bytes.Repeat([]byte{1}, sizes[0])}
				if rec.Size() > budget-64 {
					sizes = sizes[1:] // no envelope of this budget can hold it
					continue
				}
				if !d.addRecord(&rec) {
					break
				}
				sizes = sizes[1:]
			}
			if encoded := d.envelope.AppendTo(nil); len(encoded) > budget {
				t.Fatalf("%d bytes of %d", len(encoded), budget)
			}
			if len(sizes)+accusations == before {
				t.Fatal("nothing fits an empty envelope")
			}
		}
	})
}

func TestNoShareStarvesAnother(t *testing.T) {
	d := &draft{}
	d.reset(destination{})
	d.measure(1000)
	first, second := &bulk{size: 20}, &bulk{size: 20}
	pack(d, first.fill, second.fill)
	if encoded := d.envelope.AppendTo(nil); len(encoded) > 1000 {
		t.Fatalf("%d bytes", len(encoded))
	}
	if second.packed*40 < 400 {
		t.Fatalf("the second share packed %d", second.packed)
	}
	if d.room > 40 {
		t.Fatalf("%d bytes are left", d.room)
	}
}

func TestJoinIsAsLongAsItsLargestAnswer(t *testing.T) {
	largest := hearsayv1.Envelope{
		Sender: 1, Generation: 2, Incarnation: 3, Digest: 4, Flags: 1, Ack: 5,
		JoinAck: &hearsayv1.JoinAck{
			ID: string(bytes.Repeat([]byte{'x'}, records.MaxIDBytes)), KnownGeneration: 1 << 63,
			ObservedIP: make([]byte, 16), ObservedPort: 65535,
			MemberIP: make([]byte, 16), MemberPort: 65535,
		},
		Challenge: make([]byte, tokenBytes),
	}
	if got := largest.Size(); got > minJoinBytes {
		t.Fatalf("an answer may take %d bytes", got)
	}
	c := newCluster(t, 1)
	n := c.start(c.config(1), addressOf(0))
	if got := len(c.queue[0].bytes); got < largest.Size() {
		t.Fatalf("the question has %d bytes, the answer %d", got, largest.Size())
	}
	_ = n
}

func TestPickedPeersAreDistinctAndRandom(t *testing.T) {
	c := formed(t, 41, 12, nil)
	n := c.nodes[0]
	counts := map[string]int{}
	for range 3000 {
		picked := n.peers.pickPeers(3, func(e *records.Entry) bool { return e.ID() == "node-005" })
		if len(picked) != 3 || picked[0] == picked[1] || picked[1] == picked[2] || picked[0] == picked[2] {
			t.Fatalf("picked %v", picked)
		}
		for _, e := range picked {
			counts[e.ID()]++
		}
	}
	if len(counts) != 10 || counts["node-005"] != 0 {
		t.Fatalf("%v", counts)
	}
	for id, count := range counts {
		if count < 750 || count > 1050 {
			t.Errorf("%s was picked %d times of 900", id, count)
		}
	}
}

// stateBytes counts the bytes of replicated state in all datagrams from now on.
func (c *cluster) stateBytes() *int {
	count := new(int)
	c.spy = func(_ *testNode, out Outbound, _ int) {
		for i := range out.Envelope.State {
			for _, ch := range out.Envelope.State[i].Changes {
				*count += len(ch.GetValue())
			}
		}
	}
	return count
}

// restart ends the process of a node and starts another one, with other random values.
func (c *cluster) restart(n *testNode) *testNode {
	c.crash(n)
	cfg := n.cfg
	cfg.Seed[0] = c.rng.Uint64()
	var seed *testNode
	for _, other := range c.up() {
		if other != n {
			seed = other
		}
	}
	return c.start(cfg, seed.at)
}

// All members have the state that the present process of a member has written: after a false removal,
// after a removal by an operator, and after restarts with the same state, other state and none.
func TestStateAfterANewGeneration(t *testing.T) {
	for name, begin := range map[string]func(c *cluster, n *testNode, content []state.Change) *testNode{
		"false removal": func(c *cluster, n *testNode, _ []state.Change) *testNode {
			c.hearsay(c.nodes[0], c.nodes[1], hearsayv1.NodeRecord{ID: n.cfg.ID, Generation: uint64(n.Generation()), Verdict: hearsayv1.VerdictRemoved})
			return n
		},
		"removal by an operator": func(c *cluster, n *testNode, _ []state.Change) *testNode {
			c.cut = func(from, to netip.AddrPort) bool { return (from == n.at) != (to == n.at) }
			c.within(detectTime+accuseTime, "dead", func() bool { return c.nodes[0].statusOf(n.cfg.ID) == StatusDead })
			if !c.nodes[0].Forget(c.now, n.cfg.ID) {
				c.t.Fatal("not removed")
			}
			c.step(c.nodes[0])
			c.run(time.Second, nil)
			c.cut = nil
			return n
		},
		"restart with the same state": func(c *cluster, n *testNode, content []state.Change) *testNode {
			n = c.restart(n)
			c.write(n, content...)
			return n
		},
		"restart with other state": func(c *cluster, n *testNode, content []state.Change) *testNode {
			n = c.restart(n)
			c.write(n, field(1, "0", "other"), field(2, "new", strings.Repeat("z", 3000)))
			return n
		},
		"restart without state": func(c *cluster, n *testNode, _ []state.Change) *testNode { return c.restart(n) },
	} {
		for _, loss := range []float64{0, 0.25} {
			t.Run(fmt.Sprintf("%s, loss %v", name, loss), func(t *testing.T) {
				c := formed(t, 3430, 5, nil)
				n, content := c.nodes[4], largeState(100_000)
				c.write(n, content...)
				c.stateWithin(transferTime(100_000), "the state is everywhere")
				c.write(n, without(1, "3"), field(1, "4", "changed"))
				c.loss = loss
				before := n.Generation()
				n = begin(c, n, content)
				c.write(n, field(3, "", "last"))
				c.within(lossyJoinTime, "all are Up in the next generation", func() bool { return n.Generation() > before && c.allSee(5, StatusUp) })
				c.stateWithin(repairTime, "the state is everywhere")
				c.check()
			})
		}
	}
}

// State that a restart has made void is kept for a while, in case that the restart is false.
func TestMemoryOfVoidStateIsReleased(t *testing.T) {
	c := formed(t, 3432, 3, nil)
	n, reader := c.nodes[2], c.nodes[0]
	c.write(n, largeState(100_000)...)
	c.stateWithin(transferTime(100_000), "the state is everywhere")
	c.restart(n)
	c.run(10*time.Second, nil)
	if used := reader.Stats().StateMemory; used < 100_000 {
		t.Errorf("%d bytes are kept", used)
	}
	c.run(40*time.Second, nil)
	if used := reader.Stats().StateMemory; used > 10_000 {
		t.Errorf("%d bytes are still kept", used)
	}
}

// A member that still runs begins new generations because of false claims, while it writes and
// datagrams are lost. The members keep its state, and receive only what it writes.
func TestStateContinuesInTheNextGeneration(t *testing.T) {
	const size = 200_000
	for _, loss := range []float64{0, 0.2} {
		t.Run(fmt.Sprintf("loss %v", loss), func(t *testing.T) {
			c := formed(t, 3431, 6, nil)
			rng := rand.New(rand.NewPCG(c.seed, 3))
			n := c.nodes[5]
			c.write(n, largeState(size)...)
			c.stateWithin(transferTime(size), "the state is everywhere")
			c.run(2*time.Second, nil)
			c.loss = loss
			sent, written := c.stateBytes(), 0
			for i := range 100 {
				verdict := hearsayv1.NodeRecord{ID: n.cfg.ID, Generation: uint64(n.Generation()), Verdict: hearsayv1.VerdictRemoved}
				if i%3 == 0 { // another process seems to have the ID
					verdict.Generation = uint64(records.NewGeneration(n.Generation().Counter()+1, rng.Uint32()))
				}
				c.hearsay(c.nodes[rng.IntN(5)], c.nodes[0], verdict)
				ch := field(2, fmt.Sprint(rng.IntN(5)), fmt.Sprint(strings.Repeat("w", 100), i))
				if rng.IntN(4) == 0 {
					ch = without(2, fmt.Sprint(rng.IntN(5)))
				}
				written += len(ch.Value)
				c.write(n, ch)
				c.run(time.Duration(rng.Int64N(int64(200*time.Millisecond))), nil)
			}
			c.loss = 0
			c.within(repairTime, "all Up", func() bool { return c.allSee(6, StatusUp) })
			c.stateWithin(fetchTime, "the state is everywhere")
			if n.Stats().Generations < 20 {
				t.Errorf("only %d generations", n.Stats().Generations)
			}
			if limit := 12 * 5 * written; *sent > limit {
				t.Errorf("%d bytes of state were sent in %d generations, for writes of %d bytes; limit %d", *sent, n.Stats().Generations, written, limit)
			}
			t.Logf("%d bytes sent for %d written, %d generations", *sent, written, n.Stats().Generations)
			c.check()
		})
	}
}

// drawDelta draws a delta that a store could return.
func drawDelta(t *rapid.T) state.Delta {
	number := rapid.OneOf(rapid.Uint64Range(0, 200), rapid.Uint64())
	small := rapid.OneOf(rapid.Uint32Range(0, 200), rapid.Uint32())
	d := state.Delta{
		Owner: rapid.Uint64().Draw(t, "owner"), Generation: rapid.Uint64().Draw(t, "generation"),
		From: number.Draw(t, "from"), To: number.Draw(t, "to"), GCVersion: number.Draw(t, "gc version"), LatestVersion: number.Draw(t, "latest"),
	}
	for range rapid.IntRange(0, 5).Draw(t, "changes") {
		ch := state.Change{
			Slot:    state.Slot{Type: rapid.Uint32Range(1, 2).Draw(t, "type"), Field: small.Draw(t, "field"), Key: rapid.StringN(0, 9, state.MaxKeyBytes).Draw(t, "key")},
			Version: number.Draw(t, "version"), Priority: state.Priority(small.Draw(t, "priority")), DropAfter: small.Draw(t, "drop"),
		}
		if ch.Deleted = rapid.Bool().Draw(t, "deleted"); !ch.Deleted {
			ch.Value = rapid.SliceOfN(rapid.Byte(), 0, 300).Draw(t, "value")
			ch.Offset, ch.TotalSize = small.Draw(t, "offset"), small.Draw(t, "whole")
		}
		d.Changes = append(d.Changes, ch)
	}
	return d
}

func TestDeltaSizeAndContentSurviveEncoding(t *testing.T) {
	var encoded hearsayv1.StateDelta // reused, as in a draft
	var decoded state.Delta
	property.Check(t, func(t *rapid.T) {
		d := drawDelta(t)
		new(draft).encodeState(&encoded, &d)
		env := hearsayv1.Envelope{State: []hearsayv1.StateDelta{encoded}}
		if got, want := env.Size(), d.Size(); got != want {
			t.Fatalf("%d bytes are counted as %d: %+v", got, want, d)
		}
		var arrived hearsayv1.Envelope
		if err := arrived.Unmarshal(env.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
		decodeState(&decoded, &arrived.State[0])
		if decoded.Owner != d.Owner || decoded.Generation != d.Generation || decoded.From != d.From || decoded.To != d.To ||
			decoded.GCVersion != d.GCVersion || decoded.LatestVersion != d.LatestVersion || len(decoded.Changes) != len(d.Changes) {
			t.Fatalf("%+v arrives as %+v", d, decoded)
		}
		for i, want := range d.Changes {
			got := decoded.Changes[i]
			if got.Slot != want.Slot || got.Version != want.Version || string(got.Value) != string(want.Value) || got.Deleted != want.Deleted ||
				got.Priority != want.Priority || got.DropAfter != want.DropAfter || got.Offset != want.Offset || got.TotalSize != want.TotalSize {
				t.Fatalf("%+v arrives as %+v", want, got)
			}
		}
	})
}

func TestManySmallChangesAreWithinDecoderLimits(t *testing.T) {
	c := state.NewStore(state.Config{Owner: 1, Generation: 1})
	for i := range uint32(1000) {
		ch := state.Change{Slot: state.Slot{Type: 7, Field: 1, Key: strings.Repeat(string(rune('a'+i%26)), int(i/26)+1)}, Value: []byte{1}}
		if len(ch.Key) > 2 {
			ch.Key, ch.Field = "", i
		}
		if _, err := c.Write([]state.Change{ch}, nil); err != nil {
			t.Fatal(err)
		}
		ch.Deleted = true
		if _, err := c.Write([]state.Change{ch}, nil); err != nil {
			t.Fatal(err)
		}
	}
	for _, room := range []int{400, 1160, 16 << 10} {
		var d state.Delta
		var encoded hearsayv1.StateDelta
		cur := c.Begin(state.Request{})
		if !c.Fill(&cur, room, room, &d) {
			t.Fatal("the delta is empty")
		}
		new(draft).encodeState(&encoded, &d)
		env := hearsayv1.Envelope{Sender: 1, State: []hearsayv1.StateDelta{encoded}}
		bytes := env.AppendTo(nil)
		var arrived hearsayv1.Envelope
		if err := arrived.Unmarshal(bytes); err != nil {
			t.Errorf("%d changes in %d bytes: %v", len(d.Changes), len(bytes), err)
		}
	}
}

// The large envelopes of a writer share a link that takes 300 ms for each, and loses none.
func TestLargeStateCrossesASlowReliableLinkOnce(t *testing.T) {
	c := newCluster(t, 1)
	c.useReliableNetwork()
	nodes := c.grow(2)
	var sent int
	var freeAt Instant
	c.spy = func(from *testNode, out Outbound, size int) {
		if c.cut = nil; size <= from.Coordinator.cfg.DatagramBudget {
			return
		}
		if out.Class != traffic.ClassBulk {
			t.Errorf("probes wait behind %d bytes", size)
		}
		sent, freeAt = sent+size, max(freeAt, c.now).Add(300*time.Millisecond)
		c.transmit(from.at, from.at, out, out.Envelope.AppendTo(nil), freeAt)
		c.cut = func(_, _ netip.AddrPort) bool { return true } // instead of the quick delivery
	}
	const parts, size = 4, 50_000
	for i := range parts {
		c.write(nodes[0], field(1, fmt.Sprint(i), strings.Repeat("x", size)))
	}
	c.within(10*period, "the same state", c.sameState)
	if sent > parts*size*11/10 {
		t.Errorf("%d bytes were sent for %d", sent, parts*size)
	}
}

// useReliableNetwork gives the next nodes a transport like TCP.
func (c *cluster) useReliableNetwork() {
	c.streamBytes = 64 << 10
	c.configure = func(cfg *Config) {
		cfg.MaxEnvelopeBytes, cfg.ReliableNetworks = c.streamBytes, []string{cfg.Endpoints[0].Network}
	}
}

// A node passes an update neither to its owner nor to the peer from which it came, and here there may be no other member.
func TestGossipEndsInTheSmallestClusters(t *testing.T) {
	for _, size := range []int{2, 3} {
		c := formed(t, 52, size, nil)
		for _, n := range c.nodes {
			c.write(n, field(1, "", "changed"))
		}
		c.stateWithin(exchangeTime, "the changes are everywhere")
		c.run(10*time.Second, nil)
		for _, n := range c.nodes {
			if stats := n.Stats(); stats.WaitingStates > 0 || stats.WaitingUpdates > 0 {
				t.Errorf("among %d, %s still queues %d states and %d records", size, n.cfg.ID, stats.WaitingStates, stats.WaitingUpdates)
			}
		}
		c.check()
	}
}
