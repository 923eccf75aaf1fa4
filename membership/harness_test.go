package membership

import (
	"container/heap"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/sim/fingerprint"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/wire"
)

// cluster runs coordinators in virtual time over a simulated network. Each envelope is
// encoded when it is sent, and decoded when it arrives.
type cluster struct {
	t      testing.TB
	seed   uint64
	rng    *rand.Rand
	now    Instant
	nodes  []*testNode
	queue  packetQueue
	serial uint64

	fingerprint *fingerprint.Hash

	// latency is the minimum latency. A random part of up to the same length is added.
	latency time.Duration
	loss    float64
	// streamBytes, if set, allows envelopes of this size.
	streamBytes int
	// cut reports whether the path from one address to another is cut. nil cuts none.
	cut func(from, to netip.AddrPort) bool
	// vanishes, if set, reports whether a path loses a datagram of that size.
	vanishes func(from, to netip.AddrPort, size int) bool
	// log, if set, receives everything that any node puts out.
	log io.Writer
	// spy sees all that is sent, and tap as the network does. With a tap, a node
	// takes each datagram once.
	spy func(from *testNode, out Outbound, size int)
	tap func(packet)
	// alter, if set, can change each envelope that arrives.
	alter func(to netip.AddrPort, env *hearsayv1.Envelope)

	configure func(*Config)
}

type testNode struct {
	*Coordinator
	cfg    Config
	at     netip.AddrPort
	next   Instant
	down   bool
	events []Event
	gone   []netip.AddrPort
	inbox  []packet
	// notices are reports of the transport for the next step.
	notices []Inbound
	asleep  Instant
	sent    int
	bytes   int
	taken   map[uint64]bool

	builder ViewBuilder
	shown   map[string]Member
	health  map[string]Health
	// apart: the node is isolated.
	apart bool
}

type packet struct {
	due      Instant
	serial   uint64
	from, to netip.AddrPort
	network  string
	bytes    []byte
}

type packetQueue []packet

func (q packetQueue) Len() int { return len(q) }
func (q packetQueue) Less(i, j int) bool {
	return q[i].due < q[j].due || q[i].due == q[j].due && q[i].serial < q[j].serial
}
func (q packetQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *packetQueue) Push(p any)   { *q = append(*q, p.(packet)) }
func (q *packetQueue) Pop() any {
	last := len(*q) - 1
	p := (*q)[last]
	*q = (*q)[:last]
	return p
}

// newCluster returns a cluster without nodes. It shifts the seed. A test takes further
// randomness from cluster.seed.
func newCluster(t testing.TB, seed uint64) *cluster {
	t.Helper()
	return newRecordedCluster(t, testenv.Seed(seed))
}

// newRecordedCluster is newCluster without the shift, for a run that is compared with a file.
func newRecordedCluster(t testing.TB, seed uint64) *cluster {
	t.Helper()
	t.Logf("seed %d", seed)
	c := &cluster{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 1)), now: 1, latency: 500 * time.Microsecond}
	c.fingerprint = new(fingerprint.Hash)
	t.Cleanup(c.fingerprint.Print)
	return c
}

func addressOf(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 7946)
}

// config returns the configuration of the i-th node.
func (c *cluster) config(i int) Config {
	cfg := Config{
		ID: fmt.Sprintf("node-%03d", i), Cluster: "test", Seed: [2]uint64{c.seed, uint64(i)},
		Endpoints: []Endpoint{{Network: "udp", Address: addressOf(i)}},
	}
	if cfg.Seed == [2]uint64{} { // New would draw one
		cfg.Seed[1] = math.MaxUint64
	}
	if c.configure != nil {
		c.configure(&cfg)
	}
	return cfg
}

// start makes a node of a configuration and has it join through seeds.
func (c *cluster) start(cfg Config, seeds ...netip.AddrPort) *testNode {
	c.t.Helper()
	coordinator, err := New(cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	return c.begin(cfg, coordinator, seeds...)
}

// begin has a new coordinator join through seeds.
func (c *cluster) begin(cfg Config, coordinator *Coordinator, seeds ...netip.AddrPort) *testNode {
	c.t.Helper()
	n := &testNode{Coordinator: coordinator, cfg: cfg, at: cfg.Endpoints[0].Address}
	for i, old := range c.nodes {
		if old.at == n.at && (old.down || old.Stopped()) {
			c.nodes = append(c.nodes[:i], c.nodes[i+1:]...)
			break
		}
	}
	c.nodes = append(c.nodes, n)
	n.SetSeeds(c.now, seeds)
	if err := n.Join(c.now); err != nil {
		c.t.Fatal(err)
	}
	c.step(n)
	return n
}

// grow starts n nodes together, all through the first.
func (c *cluster) grow(n int) []*testNode {
	c.t.Helper()
	for i := range n {
		c.start(c.config(i), addressOf(0))
	}
	return c.nodes
}

// step gives a node the messages that have arrived, ticks it, and sends its envelopes.
func (c *cluster) step(n *testNode) {
	for _, p := range n.inbox {
		env := new(hearsayv1.Envelope)
		if err := env.UnmarshalLimits(p.bytes, wire.TightLimits(len(p.bytes))); err != nil {
			c.t.Fatal(err)
		}
		if c.alter != nil {
			c.alter(p.to, env)
		}
		n.Handle(c.now, Inbound{Source: p.from, Network: p.network, Version: 1, Envelope: env})
	}
	n.inbox = n.inbox[:0]
	for _, notice := range n.notices {
		n.Handle(c.now, notice)
	}
	n.notices = n.notices[:0]
	if n.next = n.Tick(c.now, c.wall()); n.next <= c.now {
		c.t.Fatalf("%s: next tick at %d is not after %d", n.cfg.ID, n.next, c.now)
	}
	for _, out := range n.Outbound() {
		c.send(n, out)
	}
	for _, e := range n.Events() {
		n.events = append(n.events, e)
		c.checkEvent(n, e)
		if c.log == nil {
			continue
		}
		if update, ok := e.(TopologyUpdated); ok {
			fmt.Fprintf(c.log, "%d %s topology %d %x\n", c.now, n.cfg.ID, update.View.Version, update.View.Hash)
		} else {
			fmt.Fprintf(c.log, "%d %s %T %+v\n", c.now, n.cfg.ID, e, e)
		}
	}
	n.gone = append(n.gone, n.Forgotten()...)
}

// wall returns the wall-clock time of all nodes.
func (c *cluster) wall() time.Time { return time.Unix(0, int64(c.now)).UTC() }

func (c *cluster) send(n *testNode, out Outbound) {
	bytes := out.Envelope.AppendTo(make([]byte, 0, out.Envelope.Size()))
	if len(bytes) > max(n.Coordinator.cfg.DatagramBudget, c.streamBytes) {
		c.t.Fatalf("%s sends %d bytes", n.cfg.ID, len(bytes))
	}
	c.checkHeader(n, out.Envelope)
	c.fingerprint.Add(int64(c.now), bytes)
	n.sent++
	n.bytes += len(bytes)
	if c.log != nil {
		fmt.Fprintf(c.log, "%d %v %x\n", c.now, out.Target, bytes)
	}
	if c.spy != nil {
		c.spy(n, out, len(bytes))
	}
	c.transmit(n.at, n.sourceOn(out.Network), out, bytes, c.now)
}

// transmit passes a datagram from an address of a host through the network, from a time on.
func (c *cluster) transmit(host, source netip.AddrPort, out Outbound, bytes []byte, at Instant) {
	if c.loss > 0 && c.rng.Float64() < c.loss || c.cut != nil && c.cut(host, out.Target) {
		return
	}
	if c.vanishes != nil && c.vanishes(host, out.Target, len(bytes)) {
		return
	}
	delay := c.latency + time.Duration(c.rng.Int64N(int64(c.latency)))
	c.serial++
	p := packet{at.Add(delay), c.serial, source, out.Target, out.Network, bytes}
	heap.Push(&c.queue, p)
	if c.tap != nil {
		c.tap(p)
	}
}

// takes reports whether a node receives a datagram. With a tap, each node receives a
// datagram at most once.
func (c *cluster) takes(n *testNode, p packet) bool {
	if c.tap == nil {
		return true
	}
	if n.taken == nil {
		n.taken = map[uint64]bool{}
	}
	isNew := !n.taken[p.serial]
	n.taken[p.serial] = true
	return isNew
}

// checkHeader verifies the header of every envelope.
func (c *cluster) checkHeader(n *testNode, env *hearsayv1.Envelope) {
	// A ProbeRequest brings its own.
	asks := env.Probe != 0 || env.BucketFingerprints != nil || env.RecordFingerprints != nil || env.SyncRequest != nil || env.Join != nil
	if asks != (env.Sequence != 0) {
		c.t.Fatalf("%s: a sequence where no answer is expected, or none where one is: %+v", n.cfg.ID, env)
	}
	if env.Sender != n.key || env.Generation == 0 {
		c.t.Fatalf("%s: header of %x, generation %x", n.cfg.ID, env.Sender, env.Generation)
	}
	alone := env.Delta == nil && env.Probe == 0 && env.Ack == 0 && len(env.Accusations) == 0 && env.SyncRequest == nil
	if env.BucketFingerprints != nil && !alone {
		c.t.Fatalf("%s: a Sum in company: %+v", n.cfg.ID, env)
	}
}

func (c *cluster) find(at netip.AddrPort) *testNode {
	for _, n := range c.nodes {
		if (n.at == at || slices.ContainsFunc(n.cfg.Endpoints[1:], func(e Endpoint) bool { return e.Address == at })) && !n.down {
			return n
		}
	}
	return nil
}

// sourceOn returns the address from which a node sends on a network.
func (n *testNode) sourceOn(network string) netip.AddrPort {
	for _, e := range n.cfg.Endpoints[1:] {
		if e.Network == network {
			return e.Address
		}
	}
	return n.at
}

// run lets time pass until done returns true, and reports whether that was within the
// limit.
func (c *cluster) run(limit time.Duration, done func() bool) bool {
	end := c.now.Add(limit)
	for {
		if done != nil && done() {
			return true
		}
		next := Never
		if len(c.queue) > 0 {
			next = c.queue[0].due
		}
		for _, n := range c.nodes {
			if !n.down {
				next = min(next, max(n.next, n.asleep))
			}
		}
		if next > end {
			c.now = end
			return false
		}
		c.now = next
		for len(c.queue) > 0 && c.queue[0].due <= c.now {
			p := heap.Pop(&c.queue).(packet)
			if n := c.find(p.to); n != nil && c.takes(n, p) {
				n.inbox = append(n.inbox, p)
			}
		}
		for _, n := range c.nodes {
			if !n.down && c.now >= n.asleep && (len(n.inbox) > 0 || n.next <= c.now) {
				c.step(n)
			}
		}
	}
}

// within runs the cluster until done, and returns the time that it took. The test fails
// if it takes longer than the limit.
func (c *cluster) within(limit time.Duration, what string, done func() bool) time.Duration {
	c.t.Helper()
	start := c.now
	if !c.run(limit, done) {
		for _, n := range c.up() {
			c.t.Logf("%s %s: stage %d, digest %x, %d updates wait\n%.5000v", n.cfg.ID, n.at, n.stage, n.table.Digest(), n.updates.records.Len(), n.View())
		}
		c.t.Fatalf("not within %v: %s", limit, what)
	}
	return c.now.Sub(start)
}

// up returns the nodes that run.
func (c *cluster) up() []*testNode {
	up := make([]*testNode, 0, len(c.nodes))
	for _, n := range c.nodes {
		if !n.down && !n.Stopped() {
			up = append(up, n)
		}
	}
	return up
}

// allSee reports whether every node shows exactly n live members of the status, and all
// have the same digest and view hash.
func (c *cluster) allSee(n int, status Status) bool {
	nodes := c.up()
	for _, node := range nodes {
		if view := node.View(); view.Len() != n || view.Hash != nodes[0].View().Hash || node.table.Digest() != nodes[0].table.Digest() {
			return false
		}
	}
	for _, node := range nodes {
		for m := range node.View().live.All() {
			if m.status != status {
				return false
			}
		}
	}
	return true
}

// crash stops a node without a word.
func (c *cluster) crash(n *testNode) { n.down = true }

// pause stops a node until a time. Arriving datagrams wait.
func (c *cluster) pause(n *testNode, until Instant) {
	n.asleep = until
	n.next = min(n.next, until)
}

// checkEvent verifies the events of a node: each status change starts at the previous
// status and is valid, and the updates alone give the published view.
func (c *cluster) checkEvent(n *testNode, e Event) {
	switch e := e.(type) {
	case TopologyUpdated:
		if view := n.builder.Apply(e); view == nil || !view.Equal(e.View) {
			c.t.Fatalf("%s: the updates give\n%v\nand the view is\n%v", n.cfg.ID, view, e.View)
		}
	case Isolated:
		n.apart = !e.Recovered
	case MemberHealthChanged:
		was, is := n.health[e.Member.ID], e.Member
		if was != e.From || was == is.Health || !is.Status.Live() {
			c.t.Fatalf("%s: %s was %v, and goes from %v to %v", n.cfg.ID, is.ID, was, e.From, is.Health)
		}
		if n.health == nil {
			n.health = map[string]Health{}
		}
		n.health[is.ID] = is.Health
	case MemberStatusChanged:
		if n.shown == nil {
			n.shown = map[string]Member{}
		}
		if !e.Member.Status.Live() {
			delete(n.health, e.Member.ID)
		}
		was, is := n.shown[e.Member.ID], e.Member
		n.shown[is.ID] = is
		if entry := n.table.LookupID(is.ID); is.Status == StatusDead && (n.apart || entry.Live()) {
			n.shown[is.ID] = Member{ID: is.ID, Status: StatusDead} // no verdict: it may return unchanged
		}
		if was.Status != e.From || was.Status == is.Status {
			c.t.Fatalf("%s: %s was %v, and goes from %v to %v", n.cfg.ID, is.ID, was.Status, e.From, is.Status)
		}
		if is.Status == StatusUnknown {
			delete(n.shown, is.ID) // forgotten or quarantined
			return
		}
		// A verdict replaces the next few incarnations, which have not answered it.
		rank := records.Incarnation(is.Incarnation)
		if entry := n.table.LookupID(is.ID); entry != nil {
			rank = records.LastOutranked(rank, entry.Verdict())
		}
		older := is.Generation < was.Generation || is.Generation == was.Generation && rank < records.Incarnation(was.Incarnation)
		risen := is.Generation > was.Generation || is.Incarnation > was.Incarnation
		ended := was.Status == StatusRemoved && is.Generation == was.Generation
		if older || ended || was.Status == StatusDead && is.Status.Live() && !risen {
			c.t.Fatalf("%s: from %+v to %+v", n.cfg.ID, was, is)
		}
	}
}

// check verifies the invariants of every node.
func (c *cluster) check() {
	c.t.Helper()
	for _, n := range c.up() {
		if err := n.table.VerifyDigest(); err != nil {
			c.t.Fatalf("%s: %v", n.cfg.ID, err)
		}
		if self := n.table.Self(); self != nil && self.ID() != n.cfg.ID {
			c.t.Fatalf("%s: own record is of %s", n.cfg.ID, self.ID())
		}
	}
}

// tableOf returns a table of the node "a", in which "a" is Up.
func tableOf(tb testing.TB) *records.Table {
	tb.Helper()
	table, err := records.NewTable(records.TableConfig{Cluster: "test", Self: "a"})
	if err != nil {
		tb.Fatal(err)
	}
	if err := table.BeginGeneration(0, records.NewGeneration(1, 1), ownerAt(1, hearsayv1.NodeStatusUp)); err != nil {
		tb.Fatal(err)
	}
	return table
}

// ownerAt returns an owner part with the UDP endpoint 10.0.0.host:7946.
func ownerAt(host byte, status hearsayv1.NodeStatus) *hearsayv1.OwnerPart {
	return &hearsayv1.OwnerPart{
		Endpoints: []hearsayv1.Endpoint{{Transport: "udp", IP: []byte{10, 0, 0, host}, Port: 7946}},
		Status:    status, WireMin: 1, WireMax: 2, Zone: "z1",
	}
}

// recordOf returns the first record of a node that is Up.
func recordOf(id string, host byte) hearsayv1.NodeRecord {
	return hearsayv1.NodeRecord{
		ID: id, Generation: uint64(records.NewGeneration(1, 7)),
		Version: 1, Owner: ownerAt(host, hearsayv1.NodeStatusUp).AppendTo(nil),
	}
}

// merge merges the record of id after a change. A node without a record starts
// with recordOf.
func merge(tb testing.TB, table *records.Table, id string, change func(*hearsayv1.NodeRecord)) *records.Entry {
	tb.Helper()
	rec := recordOf(id, 2)
	if e := table.LookupID(id); e != nil {
		rec = e.Record()
	}
	if change != nil {
		change(&rec)
	}
	if _, _, err := table.Merge(1, &rec); err != nil {
		tb.Fatalf("Merge(%+v): %v", rec, err)
	}
	return table.LookupID(id)
}

func kill(rec *hearsayv1.NodeRecord) { rec.Verdict = hearsayv1.VerdictDead }

// refute refutes every verdict and accusation.
func refute(rec *hearsayv1.NodeRecord) {
	rec.Incarnation = uint32(records.LastOutranked(records.Incarnation(rec.Incarnation), rec.Verdict)) + 1
	rec.Verdict = hearsayv1.VerdictNone
}

// accuse merges an accusation of the member as it is now, and reports whether the
// table has changed.
func accuse(tb testing.TB, table *records.Table, e *records.Entry, accuser uint64) bool {
	tb.Helper()
	_, outcome, err := table.MergeAccusation(1, &hearsayv1.Accusation{
		Subject: e.Key(), Generation: uint64(e.Generation()), Incarnation: uint32(e.Incarnation()),
		Accuser: accuser, Evidence: hearsayv1.EvidenceNack,
	})
	if err != nil {
		tb.Fatal(err)
	}
	return outcome.Has(records.Changed)
}

// anyRecord draws valid records of the ids from few values, so that they meet
// often.
func anyRecord(ids ...string) *rapid.Generator[hearsayv1.NodeRecord] {
	return rapid.Custom(func(t *rapid.T) hearsayv1.NodeRecord {
		rec := recordOf(rapid.SampledFrom(ids).Draw(t, "id"), rapid.ByteRange(1, 2).Draw(t, "host"))
		rec.Generation = uint64(records.NewGeneration(rapid.Uint32Range(1, 2).Draw(t, "counter"), 7))
		rec.Incarnation = rapid.Uint32Range(0, 2).Draw(t, "incarnation")
		rec.Verdict = hearsayv1.Verdict(rapid.IntRange(0, 3).Draw(t, "verdict"))
		rec.Version = rapid.Uint32Range(1, 2).Draw(t, "version")
		return rec
	})
}
