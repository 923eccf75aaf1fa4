package membership

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/wire"
)

// multitude is a large cluster in which each member has state. One coordinator, which never ticks, answers for all
// of them. Their addresses are those of addressOf, from firstOfMultitude on.
type multitude struct {
	c     *cluster
	brain *Coordinator
	size  int
	// translated is another address of the first member.
	translated netip.AddrPort
	// distance is added to each round trip.
	distance time.Duration
	// byteTime is what each byte of an answer takes on a link that is busy until freeAt. listed counts the pages with each ID.
	byteTime time.Duration
	freeAt   Instant
	listed   map[string]int
	// compared has the IDs of the records in other answers, before the first page.
	compared map[string]bool
	// refusesDownloads: the members answer no request for a listing or a checklist.
	refusesDownloads bool
}

const firstOfMultitude = 256

func (m *multitude) id(i int) string              { return fmt.Sprintf("member-%05d", i) }
func (m *multitude) address(i int) netip.AddrPort { return addressOf(firstOfMultitude + i) }

func newMultitude(c *cluster, size int) *multitude {
	c.t.Helper()
	m := &multitude{c: c, size: size, listed: map[string]int{}, compared: map[string]bool{}}
	all := make([]hearsayv1.NodeRecord, size)
	for i := range all {
		owner := ownerAt(0, hearsayv1.NodeStatusUp)
		owner.Endpoints[0].IP, owner.WireMax, owner.Zone = m.address(i).Addr().AsSlice(), 1, ""
		all[i] = recordOf(m.id(i), 0)
		all[i].Owner = owner.AppendTo(nil)
	}
	snapshot, err := NewSnapshot("test", all)
	if err == nil {
		cfg := c.config(firstOfMultitude)
		cfg.ID = m.id(0)
		m.brain, err = New(cfg)
	}
	if err == nil {
		err = m.brain.Import(c.now, snapshot)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	for i := 1; i < size; i++ {
		m.write(i)
	}
	c.tap = m.receive
	return m
}

// write lets a member write 100 bytes.
func (m *multitude) write(i int) {
	e := m.brain.table.LookupID(m.id(i))
	version := e.StateVersion() + 1
	m.brain.table.ApplyState(e, &state.Delta{
		Owner: e.Key(), Generation: uint64(e.Generation()), From: version - 1, To: version, LatestVersion: version,
		Changes: []state.Change{{Slot: state.Slot{Type: 7, Field: 1}, Version: version, Value: make([]byte, 100)}},
	}, nil)
}

// receive answers a datagram under the name of its receiver.
func (m *multitude) receive(p packet) {
	ip := p.to.Addr().As4()
	i, env := int(ip[2])<<8+int(ip[3])-firstOfMultitude, new(hearsayv1.Envelope)
	if i < 0 || env.Unmarshal(p.bytes) != nil {
		return
	}
	if p.to == m.translated {
		i = 0
	}
	if env.Probe != 0 {
		env.Probe = m.brain.key
	}
	if m.refusesDownloads {
		env.Listing, env.Checklist = nil, nil
	}
	m.brain.Handle(m.c.now, Inbound{Source: p.from, Network: "udp", Version: 1, Envelope: env})
	m.c.tap = nil
	for _, out := range m.brain.Outbound() {
		if out.Target == p.from {
			at := p.due
			if m.byteTime > 0 {
				at = max(at, m.freeAt).Add(time.Duration(out.Envelope.Size()) * m.byteTime)
				m.freeAt = at
			}
			m.noteRecords(out.Envelope)
			m.c.transmit(p.to, p.to, out, m.rename(out.Envelope, i), at.Add(m.distance))
		}
	}
	m.c.tap = m.receive
}

func (m *multitude) noteRecords(env *hearsayv1.Envelope) {
	if env.Delta == nil {
		return
	}
	for _, rec := range env.Delta.Records {
		if env.Listing != nil {
			m.listed[rec.ID]++
		} else if len(m.listed) == 0 {
			m.compared[rec.ID] = true
		}
	}
}

func (m *multitude) rename(env *hearsayv1.Envelope, i int) []byte {
	env.Sender, env.Flags = wire.Key(m.id(i)), 0
	if r := env.ChecklistReply; r != nil {
		r.Own, r.ShownChanges = new(m.brain.table.Lookup(env.Sender).MemberVersion()), r.Changes
	}
	return env.AppendTo(nil)
}

// keepWriting returns a condition for cluster.run that lets some members write before each step, and then asks done.
func (m *multitude) keepWriting(done func() bool) func() bool {
	return func() bool {
		for range 3 {
			m.write(1 + m.c.rng.IntN(m.size-1))
		}
		return done()
	}
}

// checkHeldBy fails if a node does not show each member, or lacks the first write of one.
func (m *multitude) checkHeldBy(n *testNode) {
	m.c.t.Helper()
	shown, withState := 0, 1 // the first member does not write
	for i := range m.size {
		if n.statusOf(m.id(i)).Live() {
			shown++
		}
		if s := n.StateOf(m.id(i)); s != nil && s.ContiguousVersion() > 0 {
			withState++
		}
	}
	if shown != m.size || withState != m.size {
		m.c.t.Errorf("of %d members, the node shows %d, and has the state of %d", m.size, shown, withState)
	}
}

// downloadTime is for a multitude without loss. An answer has 200 members or more, and the comparisons before the
// download bring 40 each. The state of the last ones follows.
func downloadTime(size int, roundTrip time.Duration) time.Duration {
	return time.Duration(size/200+2*downloadSize/40+4)*roundTrip + period
}

func TestNodeJoinsWithAllMembersAndTheirState(t *testing.T) {
	testenv.Slow(t)
	for _, size := range []int{300, 3000} {
		for _, latency := range []time.Duration{hopTime / 2, 27 * time.Millisecond, 150 * time.Millisecond} {
			for _, isObserver := range []bool{false, true} {
				c := newCluster(t, 470)
				c.latency = latency
				m, cfg := newMultitude(c, size), c.config(0)
				cfg.Observer = isObserver
				n := c.start(cfg, m.address(0))
				took := c.within(downloadTime(size, 4*latency), "joined", m.keepWriting(n.Joined))
				t.Logf("%d members, latency %v, observer %v: %v", size, latency, isObserver, took)
				m.checkHeldBy(n)
			}
		}
	}
}

func TestFirstComparisonDecidesOnADownload(t *testing.T) {
	for size, wantsDownload := range map[int]bool{30: false, 1000: true} {
		c := newCluster(t, 489)
		m := newMultitude(c, size)
		m.distance = 80 * time.Millisecond
		n := c.start(c.config(0), m.address(0))
		c.run(m.distance*5/2, nil) // the Join and one comparison
		if hasBegun := len(m.listed) > 0; hasBegun != wantsDownload {
			t.Errorf("%d members: a download has begun: %v", size, hasBegun)
		}
		c.within(downloadTime(size, m.distance), "joined", n.Joined)
		m.checkHeldBy(n)
	}
}

func TestBusySeedIsNotAskedForADownloadAtOnce(t *testing.T) {
	c := newCluster(t, 490)
	m := newMultitude(c, 1000)
	c.alter = func(_ netip.AddrPort, env *hearsayv1.Envelope) { env.Flags |= uint32(hearsayv1.EnvelopeFlagBusy) }
	n := c.start(c.config(0), m.address(0))
	c.within(maxSyncPeriods*period, "a download", func() bool { return n.download.isRunning })
	if live := n.table.LiveCount(); live < downloadSize {
		t.Errorf("the download begins with %d members", live)
	}
}

func TestEstimateOfMembersSurvivesRepeatedRecords(t *testing.T) {
	if got := estimateMembers(make([]hearsayv1.NodeRecord, minSample)); got < 0 {
		t.Errorf("%d members", got)
	}
}

func TestPagesCrossASlowReliableLinkOnce(t *testing.T) {
	testenv.Slow(t)
	c := newCluster(t, 470)
	c.useReliableNetwork()
	m := newMultitude(c, 6000)
	m.byteTime = 4 * time.Microsecond
	n := c.start(c.config(0), m.address(0))
	c.within(maxStatePeriods*period, "joined", n.Joined)
	m.checkHeldBy(n)
	if len(m.listed) == 0 {
		t.Fatal("there was no download")
	}
	for i := range m.size { // the comparisons before the download can make its last pages unnecessary
		id := m.id(i)
		if pages := m.listed[id]; pages > 1 || pages == 0 && !m.compared[id] {
			t.Fatalf("%s was in %d pages", id, pages)
		}
	}
}

func TestJoinIsCompleteInSpiteOfLoss(t *testing.T) {
	c := newCluster(t, 471)
	m := newMultitude(c, 2000)
	c.loss = 0.2
	n := c.start(c.config(0), m.address(0))
	c.within(lossyJoinTime, "joined", m.keepWriting(n.Joined))
	if live := n.table.LiveCount(); live != m.size+1 {
		t.Errorf("joined with %d members", live)
	}
}

// The node compares tables for as long as that brings members.
func TestNodeJoinsWithAllMembersWithoutADownload(t *testing.T) {
	for i := range 4 {
		c, keepsWriting := newCluster(t, 472), i%2 == 1
		c.latency = []time.Duration{27 * time.Millisecond, 150 * time.Millisecond}[i/2]
		m := newMultitude(c, 3000)
		m.refusesDownloads = true
		n := c.start(c.config(0), m.address(0))
		done := n.Joined
		if keepsWriting {
			done = func() bool { m.write(1); return n.Joined() }
		}
		t.Log(c.within(time.Minute, "joined", done))
		m.checkHeldBy(n)
	}
}

func TestNodeThatLosesItsNetworkHasNotJoined(t *testing.T) {
	for _, members := range []int{1, 1000, 2000} {
		c := newCluster(t, 473)
		m := newMultitude(c, 2000)
		n := c.start(c.config(0), m.address(0))
		c.within(period, "records arrive", func() bool { return len(n.table.Peers()) >= members })
		c.loss = 1
		if c.run(time.Minute, n.Joined) { // the rest can have been on its way
			m.checkHeldBy(n)
		}
		c.loss = 0
		c.within(seedTime+downloadTime(m.size, 2*hopTime), "joined", n.Joined)
		c.run(showTime, nil)
		m.checkHeldBy(n)
	}
}

func TestIsolatedObserverDownloadsItsNewTable(t *testing.T) {
	c := newCluster(t, 479)
	m := newMultitude(c, 3000)
	o := c.observer(0, m.address(0))
	c.within(downloadTime(m.size, 2*hopTime), "joined", o.Joined)
	c.loss = 1
	c.within(isolationTime+period, "isolated", func() bool { return o.apart })
	c.loss = 0
	c.within(seedTime, "an answer", func() bool { return o.table.LiveCount() < m.size })
	c.run(downloadTime(m.size, 2*hopTime)+showTime, nil)
	m.checkHeldBy(o)
}

func TestNodeThatWasDeclaredDeadWhileItJoinedComesUp(t *testing.T) {
	c := formed(t, 461, 30, smallAnswers)
	n := c.start(c.config(40), addressOf(0))
	c.within(exchangeTime, "the first records arrive", func() bool { return len(n.table.Peers()) > 0 })
	c.cut = func(from, to netip.AddrPort) bool { return from == n.at || to == n.at }
	if c.run(time.Minute, n.Joined) {
		t.Fatalf("joined with %d members", n.table.LiveCount())
	}
	c.cut = nil
	c.within(seedTime+splitReturnTime, "all are Up", func() bool { return c.allSee(31, StatusUp) })
}

func TestDownloadContinuesAtAnotherMember(t *testing.T) {
	c := newCluster(t, 474)
	m := newMultitude(c, 3000)
	n := c.start(c.config(0), m.address(0))
	c.within(period, "half of the members", func() bool { return len(n.table.Peers()) > m.size/2 })
	source, before := n.download.source.address, m.brain.stats.RecordsAnswered
	c.cut = func(_, to netip.AddrPort) bool { return to == source }
	c.within(seedTime+gossipInterval<<downloadAttempts, "joined", n.Joined)
	if sent := m.brain.stats.RecordsAnswered - before; n.table.LiveCount() != m.size+1 || sent > uint64(m.size*3/4) {
		t.Errorf("%d members, and %d records for the second half", n.table.LiveCount(), sent)
	}
}

func TestRequestedJoinEndsWithAllMembers(t *testing.T) {
	c := newCluster(t, 475)
	c.latency = 27 * time.Millisecond
	m := newMultitude(c, 3000)
	n := c.start(c.config(0))
	r := n.RequestJoin(c.now, []netip.AddrPort{m.address(0)})
	c.step(n)
	c.within(2*period+downloadTime(m.size, 4*c.latency), "the request is done", m.keepWriting(r.Done))
	m.checkHeldBy(n)
}

func TestRequestedJoinWithoutADownloadEndsDespiteWrites(t *testing.T) {
	for _, latency := range []time.Duration{1, 150 * time.Millisecond} {
		c := newCluster(t, 481)
		c.latency = latency
		m := newMultitude(c, 20)
		m.refusesDownloads = true
		n := c.start(c.config(0))
		r := n.RequestJoin(c.now, []netip.AddrPort{m.address(0), m.address(1), m.address(2)})
		c.step(n)
		c.within(3*(maxSyncPeriods+2)*period, "the request is done", m.keepWriting(r.Done))
		m.checkHeldBy(n)
	}
}

func TestNodeJoinsASmallClusterThatKeepsWritingQuickly(t *testing.T) {
	for _, latency := range []time.Duration{hopTime / 2, 150 * time.Millisecond, 300 * time.Millisecond} {
		c := newCluster(t, 476)
		c.latency = latency
		m := newMultitude(c, 100)
		n := c.start(c.config(0), m.address(0))
		c.within(2*period+6*4*latency, "joined", m.keepWriting(n.Joined))
		m.checkHeldBy(n)
	}
}

func TestNodeThatHasNotJoinedOffersNoDownload(t *testing.T) {
	c := formed(t, 477, 30, smallAnswers)
	n := c.start(c.config(40), addressOf(0))
	c.within(exchangeTime, "the first records arrive", func() bool { return len(n.table.Peers()) > 0 })
	asker := c.nodes[0]
	n.Handle(c.now, Inbound{Source: asker.at, Network: "udp", Version: 1, Identity: asker.cfg.ID, Envelope: &hearsayv1.Envelope{
		Sender: asker.key, Generation: asker.nonce, Probe: n.key, Sequence: 9,
		Listing: &hearsayv1.Listing{Ranges: []hearsayv1.KeyRange{{Last: math.MaxUint64}}},
	}})
	out := n.Outbound()
	if len(out) == 0 || slices.ContainsFunc(out, func(o Outbound) bool { return o.Envelope.Listing != nil }) {
		t.Errorf("answers %+v", out)
	}
}

// The seed is near and has just restarted, and all other members are far. It is the only seed of the node, or one of two.
func TestNodeDoesNotJoinASeedThatIsStillJoining(t *testing.T) {
	for delay := time.Duration(0); delay < period; delay += period / 10 {
		for _, hasFarSeed := range []bool{false, true} {
			c := newCluster(t, 482)
			m := newMultitude(c, 30)
			m.distance = 300 * time.Millisecond
			c.start(c.config(0), m.address(0))
			c.run(delay, nil)
			seeds := []netip.AddrPort{addressOf(0)}
			if hasFarSeed {
				seeds = append(seeds, m.address(1))
			}
			for i := range 2 {
				c.start(c.config(1+i), seeds...)
			}
			checked := map[*testNode]bool{}
			c.within(2*period+downloadTime(m.size, m.distance), "all have joined", func() bool {
				for _, n := range c.nodes {
					if n.Joined() && !checked[n] {
						checked[n] = true
						if got := n.table.LiveCount(); got <= m.size {
							t.Errorf("%v after the seed: %s has joined with %d members", delay, n.cfg.ID, got)
						}
					}
				}
				return len(checked) == len(c.nodes)
			})
		}
	}
}

// The cluster ends before its seed has the table.
func TestNodesJoinEachOtherIfNoMemberThatHasJoinedIsLeft(t *testing.T) {
	c := formed(t, 483, 1, nil)
	seeds := []netip.AddrPort{addressOf(0), addressOf(1), addressOf(2)}
	a := c.start(c.config(1), seeds...)
	c.within(exchangeTime, "the answer of the seed", a.hasRecord)
	c.crash(c.nodes[0])
	b := c.start(c.config(2), seeds...)
	c.within(seedTime+detectTime+maxSyncPeriods*period, "joined", func() bool { return a.Joined() && b.Joined() })
}

func TestRequestedJoinGoesOnAfterTheEndOfItsMember(t *testing.T) {
	c := formed(t, 484, 30, smallAnswers)
	n := c.start(c.config(40))
	r := n.RequestJoin(c.now, []netip.AddrPort{addressOf(0)})
	c.step(n)
	c.within(exchangeTime, "some members", func() bool { return n.table.Lookup(c.nodes[0].key) != nil && n.table.LiveCount() > 2 })
	c.crash(c.nodes[0])
	c.within(massDetectTime+repairTime, "the request is done", r.Done)
	if live := n.table.LiveCount(); live != 30 {
		t.Errorf("%d members", live)
	}
}

func TestJoinWaitsForLargeStateWhileItArrives(t *testing.T) {
	const size = 1 << 20
	c := formed(t, 485, 2, nil)
	c.within(transferTime(size), "both have the state", c.writeBytes(c.nodes[1], size))
	c.latency = 60 * time.Millisecond
	n := c.start(c.config(9), addressOf(0))
	took := c.within(maxStatePeriods*period, "joined", n.Joined)
	if held := n.StateOf(c.nodes[1].cfg.ID); held == nil || held.ContiguousVersion() == 0 {
		t.Errorf("joined without the state after %v", took)
	}
}

func TestNodeJoinsMembersThatAdvertiseWrongAddresses(t *testing.T) {
	c := newCluster(t, 487)
	m := newMultitude(c, 1000)
	c.cut = func(_, to netip.AddrPort) bool { return to != m.address(m.size) && to != addressOf(0) }
	m.translated = m.address(m.size)
	n := c.start(c.config(0), m.translated)
	c.within((maxFailedWaits+1)*(joiningSilence*period+seedTime), "joined", n.Joined)
	if live := n.table.LiveCount(); live != m.size+1 {
		t.Errorf("joined with %d members", live)
	}
}

// The seed is too busy to send state.
func TestNodeOfAMassStartWithPartnersJoinsWithoutADownload(t *testing.T) {
	c := newCluster(t, 488)
	c.configure = func(cfg *Config) { cfg.Partners, cfg.MaxEnvelopeBytes = true, 4*maxBulkBytes }
	c.streamBytes = maxBulkBytes
	m := newMultitude(c, 200)
	c.alter = func(_ netip.AddrPort, env *hearsayv1.Envelope) {
		env.State, env.Flags = nil, uint32(hearsayv1.EnvelopeFlagBusy)
	}
	c.spy = func(_ *testNode, out Outbound, _ int) {
		if out.Envelope.Listing != nil {
			t.Fatal("a download")
		}
	}
	n := c.start(c.config(0), m.address(0))
	c.within((maxSyncPeriods+pace.MaxWaitPeriods)*period, "joined", n.Joined)
	// A request names 30 members, and is sent once in each period, also at its beginning and its end.
	if live, requests := n.table.LiveCount(), n.stats.StateRequests; live != m.size+1 || requests > uint64((m.size+29)/30*(maxSyncPeriods+2)) {
		t.Errorf("%d members, %d requests for state", live, requests)
	}
}

func TestPagesGoOnlyToAProvenAddress(t *testing.T) {
	c := formed(t, 478, 30, nil)
	n := c.nodes[0]
	request := &hearsayv1.Envelope{Sender: 99, Flags: uint32(hearsayv1.EnvelopeFlagNoRecord), Probe: n.key, Sequence: 9,
		Listing: &hearsayv1.Listing{Ranges: []hearsayv1.KeyRange{{Last: math.MaxUint64}}}}
	n.Handle(c.now, Inbound{Source: addressOf(99), Network: "udp", Version: 1, Envelope: request})
	if out := n.Outbound(); len(out) != 1 || out[0].Envelope.Challenge == nil || out[0].Envelope.Size() > request.Size() {
		t.Errorf("answers %+v", out)
	}
}

// Whatever ranges a member claims, a key stays missing until a page has covered it.
func TestMissingRangesAreTheKeysThatNoPageHasCovered(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		keys := []uint64{0, 1, 2, 3, 4, 5, 6, 7, math.MaxUint64 - 1, math.MaxUint64}
		l, covered := download{missing: []hearsayv1.KeyRange{{Last: math.MaxUint64}}}, map[uint64]bool{}
		for range rapid.IntRange(1, 6).Draw(t, "pages") {
			page := hearsayv1.KeyRange{First: rapid.SampledFrom(keys).Draw(t, "first"), Last: rapid.SampledFrom(keys).Draw(t, "last")}
			l.markReceived(page)
			for _, key := range keys {
				covered[key] = covered[key] || page.First <= key && key <= page.Last
				isMissing := slices.ContainsFunc(l.missing, func(r hearsayv1.KeyRange) bool { return r.First <= key && key <= r.Last })
				if isMissing == covered[key] {
					t.Fatalf("key %d: covered %v, missing %+v", key, covered[key], l.missing)
				}
			}
		}
	})
}

// Each one accuses the others, because it finds itself at their address, and cannot request their state. In every second
// run, the first one has started alone.
func TestNodesWithOnePrivateAddressJoin(t *testing.T) {
	for seed := range uint64(10) {
		c := newCluster(t, 4860+seed)
		for i := range 3 {
			cfg := c.config(i)
			cfg.Endpoints[0].Address = addressOf(900)
			coordinator, err := New(cfg)
			if err != nil {
				t.Fatal(err)
			}
			n := &testNode{Coordinator: coordinator, cfg: cfg, at: addressOf(i)}
			n.SetSeeds(c.now, []netip.AddrPort{addressOf((i + 1) % 3), addressOf((i + 2) % 3), addressOf(9)})
			if i == 0 && seed%2 == 1 {
				n.SetSeeds(c.now, nil)
			}
			if err := n.Join(c.now); err != nil {
				t.Fatal(err)
			}
			c.nodes = append(c.nodes, n)
			c.writeBytes(n, 2000)
			c.run(time.Duration(c.rng.Int64N(int64(gossipInterval))), nil)
		}
		took := c.within(seedTime+(maxFailedWaits+1)*(joiningSilence+1)*period, "all have joined", func() bool {
			return !slices.ContainsFunc(c.nodes, func(n *testNode) bool { return !n.Joined() })
		})
		t.Log(took)
	}
}
