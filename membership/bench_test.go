package membership

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"runtime"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/wire"
)

// knownRecords returns a node of a quiet cluster and an envelope from another
// with count records that it knows.
func knownRecords(t testing.TB, count int) (*cluster, *testNode, Inbound) {
	c := formed(t, 71, 24, nil)
	n, other := c.nodes[0], c.nodes[1]
	env := &hearsayv1.Envelope{
		Sender: other.key, Generation: other.nonce, Digest: other.table.Digest(), Delta: &hearsayv1.MembershipDelta{},
	}
	for _, e := range append(other.table.Peers(), other.table.Self()) {
		if e.ID() != n.cfg.ID && len(env.Delta.Records) < count {
			env.Delta.Records = append(env.Delta.Records, e.Record())
		}
	}
	if len(env.Delta.Records) != count {
		t.Fatalf("%d records", len(env.Delta.Records))
	}
	return c, n, Inbound{Source: other.at, Network: "udp", Version: 1, Envelope: env}
}

func probeOf(c *cluster) (*testNode, Inbound) {
	n, other := c.nodes[0], c.nodes[1]
	return n, Inbound{Source: other.at, Network: "udp", Version: 1, Envelope: &hearsayv1.Envelope{
		Sender: other.key, Generation: other.nonce, Digest: other.table.Digest(), Probe: n.key, Sequence: 7,
	}}
}

func TestSteadyStateAllocatesNothing(t *testing.T) {
	testenv.Slow(t)
	c, n, known := knownRecords(t, 22)
	_, probe := probeOf(c)
	now := c.now
	if allocs := testing.AllocsPerRun(100, func() { n.Handle(now, known) }); allocs != 0 {
		t.Errorf("handling known records: %v allocations", allocs)
	}
	if allocs := testing.AllocsPerRun(100, func() {
		n.Handle(now, probe)
		n.Outbound()
	}); allocs != 0 {
		t.Errorf("answering a probe: %v allocations", allocs)
	}
	answers := 0
	if allocs := testing.AllocsPerRun(50, func() {
		now = now.Add(time.Second)
		for _, in := range [...]Inbound{known, probe} {
			n.Handle(now, in)
		}
		n.Tick(now, time.Time{})
		for _, out := range n.Outbound() {
			if out.Envelope.Probe != 0 && out.Envelope.Ack == 0 {
				e := n.table.Lookup(out.Envelope.Probe)
				ack := hearsayv1.Envelope{Sender: e.Key(), Generation: e.Generation().Nonce(), Ack: out.Envelope.Sequence}
				n.prober.handleAck(&sender{in: &known, envelope: &ack, entry: e, isKnownProcess: true})
				answers++
			}
		}
	}); allocs > 1 { // the ack made here
		t.Errorf("a period: %v allocations", allocs)
	}
	if answers < 50 {
		t.Fatalf("%d probes in 50 periods", answers)
	}
}

func BenchmarkHandleKnownRecord(b *testing.B) {
	c, n, in := knownRecords(b, 1)
	b.ReportAllocs()
	for b.Loop() {
		n.Handle(c.now, in)
	}
}

func BenchmarkHandleFullDatagramOfKnownRecords(b *testing.B) {
	c, n, in := knownRecords(b, 22)
	b.ReportAllocs()
	for b.Loop() {
		n.Handle(c.now, in)
	}
}

// Datagrams of records that are known, of other members each time, as a node
// receives them: decoded into the memory of the one before, and handled.
func BenchmarkReceiveFullDatagramOfKnownRecords(b *testing.B) {
	c, n, in := knownRecords(b, 22)
	var datagrams [2][]byte
	for i := range datagrams {
		slices.Reverse(in.Envelope.Delta.Records)
		datagrams[i] = in.Envelope.AppendTo(nil)
	}
	in.Envelope = &hearsayv1.Envelope{}
	limits := wire.Limits{Strings: wire.NewStringCache()} // as in a transport's inbox
	b.ReportAllocs()
	b.SetBytes(int64(len(datagrams[0])))
	i := 0
	for b.Loop() {
		budget := limits.Budget(len(datagrams[i&1]))
		if err := in.Envelope.UnmarshalWithin(datagrams[i&1], &budget); err != nil {
			b.Fatal(err)
		}
		n.Handle(c.now, in)
		i++
	}
}

func BenchmarkHandleProbe(b *testing.B) {
	c, _, _ := knownRecords(b, 1)
	n, in := probeOf(c)
	b.ReportAllocs()
	for b.Loop() {
		n.Handle(c.now, in)
		n.Outbound()
	}
}

func BenchmarkIdleTick(b *testing.B) {
	c, n, _ := knownRecords(b, 1)
	b.ReportAllocs()
	for b.Loop() {
		n.Tick(c.now, time.Time{})
	}
}

// BenchmarkCostPerByte compares datagrams that cause much work with a normal one: an attacker
// must not occupy a node with little traffic. Each sub-benchmark reports ns/B.
func BenchmarkCostPerByte(b *testing.B) {
	for _, size := range []struct{ members, updates int }{{1000, 0}, {1000, 60_000}} {
		n, from := crowded(b, size.members, size.updates)
		salt, member := uint64(0x9e3779b97f4a7c15), n.table.Peers()[7]
		normal := &hearsayv1.MembershipDelta{}
		for _, e := range n.table.Peers()[:22] {
			normal.Records = append(normal.Records, e.Record())
		}
		for _, test := range []struct {
			name string
			hearsayv1.Envelope
		}{
			{"known-records", hearsayv1.Envelope{Delta: normal}},
			{"probe", hearsayv1.Envelope{Probe: n.key, Sequence: 7}},
			{"probe-request", hearsayv1.Envelope{ProbeRequest: &hearsayv1.ProbeRequest{Target: member.Key(), Sequence: 7}, Sequence: 7}},
			{"request-of-a-key", hearsayv1.Envelope{SyncRequest: &hearsayv1.SyncRequest{Keys: []uint64{member.Key()}}, Sequence: 7}},
			{"request-of-a-fingerprint", hearsayv1.Envelope{SyncRequest: &hearsayv1.SyncRequest{Salt: salt, Fingerprints: []uint32{1}}, Sequence: 7}},
			{"request-of-256-fingerprints", hearsayv1.Envelope{SyncRequest: &hearsayv1.SyncRequest{Salt: salt, Fingerprints: oneOfEachBucket()}, Sequence: 7}},
			{"bucket-fingerprint", hearsayv1.Envelope{BucketFingerprints: &hearsayv1.BucketFingerprints{Salt: salt, Fingerprints: make([]uint32, 32)}, Sequence: 7}},
			{"record-fingerprint", hearsayv1.Envelope{RecordFingerprints: &hearsayv1.RecordFingerprints{Salt: salt, Buckets: 32, Covered: []byte{1}, Fingerprints: []uint32{1}}, Sequence: 7}},
			{"other-digest", hearsayv1.Envelope{Digest: 1}},
		} {
			b.Run(fmt.Sprintf("%d-updates/%s", size.updates, test.name), func(b *testing.B) {
				in, env := from, test.Envelope
				env.Sender, env.Generation = from.Envelope.Sender, from.Envelope.Generation
				in.Envelope = &env
				now := n.now
				for b.Loop() {
					now = now.Add(time.Microsecond)
					n.Handle(now, in)
					n.Outbound()
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(env.Size()), "ns/B")
			})
		}
	}
}

// oneOfEachBucket returns the fingerprints of unknown records, one in each bucket.
func oneOfEachBucket() (fingerprints []uint32) {
	for bucket := range uint32(256) {
		fingerprints = append(fingerprints, bucket<<24|1)
	}
	return fingerprints
}

// crowded returns a node that knows members and has updates of others to send, and an inbound
// without content from a member.
func crowded(b *testing.B, members, updates int) (*Coordinator, Inbound) {
	n, err := New(newCluster(b, 21).config(0))
	if err != nil {
		b.Fatal(err)
	}
	if err := n.Join(1); err != nil {
		b.Fatal(err)
	}
	for i := range members + updates {
		rec := recordOf(fmt.Sprintf("peer-%d", i), 1)
		e, _, err := n.table.Merge(n.now, &rec)
		if err != nil {
			b.Fatal(err)
		}
		if i >= members {
			n.updates.broadcast(sendqueue.ID{Subject: e.Key()}, 0, false)
		}
	}
	e := n.table.Peers()[3]
	n.table.NoteHeard(e)
	endpoint, _ := e.Endpoint("")
	return n, Inbound{Source: endpoint.Address, Network: "udp", Version: 1, Envelope: &hearsayv1.Envelope{
		Sender: e.Key(), Generation: e.Generation().Nonce(),
	}}
}

// BenchmarkHeap measures a node's memory per member, views included. The node receives
// all members and passes them on until its queue is empty.
func BenchmarkHeap(b *testing.B) {
	for _, n := range []int{128, 512, 10_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			var alone, among uint64
			for b.Loop() {
				alone, among = heapOfNode(b, 0), heapOfNode(b, n)
			}
			b.ReportMetric(float64(among-alone)/float64(n), "B/member")
			b.ReportMetric(float64(alone)/1024, "KiB/node")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// heapOfNode returns the bytes that a node holds which knows n others.
func heapOfNode(b *testing.B, n int) uint64 {
	nodes := make([]*Coordinator, 4)
	before := heapInUse()
	for i := range nodes {
		nodes[i] = acquainted(b, n)
	}
	after := heapInUse()
	runtime.KeepAlive(nodes)
	return (after - before) / uint64(len(nodes))
}

func heapInUse() uint64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// acquainted returns a node at rest that knows n others.
func acquainted(b *testing.B, n int) *Coordinator {
	at := netip.MustParseAddrPort("10.255.0.1:7946")
	c, err := New(Config{
		ID: "self", Cluster: "test", Seed: [2]uint64{testenv.Seed(1), 1},
		Zone: "eu-1a", Endpoints: []Endpoint{{Network: "udp", Address: at}},
		ProbeInterval: time.Minute, GossipInterval: 10 * time.Millisecond, // no probes during the measurement
	})
	if err == nil {
		err = c.Join(0)
	}
	if err != nil {
		b.Fatal(err)
	}
	var now Instant
	for i := 0; i < n; {
		delta := &hearsayv1.MembershipDelta{}
		for ; i < n && len(delta.Records) < 20; i++ {
			delta.Records = append(delta.Records, distinctRecord(i))
		}
		now = now.Add(time.Millisecond)
		c.Handle(now, Inbound{Source: at, Network: "udp", Version: 1, Envelope: &hearsayv1.Envelope{
			Sender: 1, Generation: 1, Flags: uint32(hearsayv1.EnvelopeFlagNoRecord), Delta: delta,
		}})
		c.Tick(now, time.Time{})
		c.Outbound()
	}
	for end := now.Add(30 * time.Second); n > 0 && c.updates.waiting() > 0 || c.View().Len() != n+1; {
		if now = c.Tick(now, time.Time{}); now > end {
			b.Fatalf("%d rumours wait, %d of %d members are shown", c.updates.waiting(), c.View().Len(), n+1)
		}
		c.Outbound()
		c.Events()
	}
	c.Events()
	return c
}

// distinctRecord returns the i-th of many records, as one that was decoded.
func distinctRecord(i int) hearsayv1.NodeRecord {
	var address [4]byte
	binary.BigEndian.PutUint32(address[:], 10<<24+uint32(i)+2)
	owner := &hearsayv1.OwnerPart{
		Endpoints: []hearsayv1.Endpoint{{Transport: "udp", IP: address[:], Port: 7946}},
		Status:    hearsayv1.NodeStatusUp, WireMin: 1, WireMax: 1, Zone: "eu-1a",
	}
	rec := hearsayv1.NodeRecord{
		ID: fmt.Sprintf("node-%05d.eu1", i), Generation: uint64(records.NewGeneration(1, uint32(i))),
		Version: 2, Owner: owner.AppendTo(nil),
	}
	return *rec.Clone()
}
