package replicas_test

import (
	"fmt"
	"net/netip"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/eventstream"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/wire"
)

// The test counts all that a node keeps of a member: record, view, state, replica, the last event and a loop over
// changes. It measures the heap of the process, so no test of this package may run in parallel.
func TestMemberWithALabelTakesAtMostOneKilobyte(t *testing.T) {
	testenv.Slow(t)
	const members, limit = 2500, 1000
	n := newLabelReader(t)
	before := liveHeap()
	for run := range uint32(3) { // the join, and two restarts of all members
		n.learn(members, run+1)
		each := (liveHeap() - before) / members
		if t.Logf("run %d: %d bytes for each member", run+1, each); each > limit {
			t.Errorf("that is more than %d", limit)
		}
		for i := range members {
			if m, _ := n.metadata.Of(memberID(i)); m == nil || m.Labels["meta"] != labelIn(run+1) {
				t.Fatalf("run %d: the state of %s is %v", run+1, memberID(i), m)
			}
		}
	}
	runtime.KeepAlive(n)
}

func liveHeap() int64 {
	runtime.GC()
	runtime.GC()
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	return int64(memory.HeapAlloc)
}

func memberID(i int) string     { return fmt.Sprintf("member-%08d", i) }
func labelIn(run uint32) string { return strings.Repeat(fmt.Sprint(run), 100) }

// labelReader is the parts of a node that know members.
type labelReader struct {
	coordinator *membership.Coordinator
	set         *replicas.Set
	metadata    *hearsayv1.MetadataReplica
	nextChange  func() (hearsayv1.MetadataChange, bool)
	events      *eventstream.Stream[membership.Event]
	now         membership.Instant
}

func newLabelReader(t *testing.T) *labelReader {
	c, err := membership.New(membership.Config{
		ID: "a", Cluster: "test", Seed: [2]uint64{testenv.Seed(1), 1},
		Endpoints:     []membership.Endpoint{{Network: "udp", Address: netip.MustParseAddrPort("192.0.2.1:1")}},
		ProbeInterval: time.Minute, GossipInterval: 10 * time.Millisecond, // few probes fail during the test
	})
	if err != nil {
		t.Fatal(err)
	}
	n := &labelReader{coordinator: c, set: replicas.New(c), metadata: hearsayv1.NewMetadataReplica(), events: gossiper.NewStream(c.View())}
	if err := c.Join(0); err != nil {
		t.Fatal(err)
	}
	if err := n.set.Open(0, n.metadata, host{}); err != nil {
		t.Fatal(err)
	}
	n.nextChange, _ = n.metadata.Follow()
	return n
}

// learn passes the records of a run of all members to the node, and then their state, as in a join. It returns when
// the node has sent its gossip about them.
func (n *labelReader) learn(members int, run uint32) {
	generation := uint64(records.NewGeneration(run, run<<16))
	source := netip.MustParseAddrPort("192.0.2.2:1")
	receive := func(e hearsayv1.Envelope) {
		e.Sender, e.Generation, e.Flags = wire.Key(memberID(0)), run<<16, uint32(hearsayv1.EnvelopeFlagNoRecord)
		n.coordinator.Handle(n.now, membership.Inbound{Source: source, Network: "udp", Version: 1, Envelope: &e})
		n.coordinator.Outbound()
	}
	for i := range members {
		owner := hearsayv1.OwnerPart{
			Endpoints: []hearsayv1.Endpoint{{Transport: "udp", IP: []byte{10, 0, byte(i >> 8), byte(i)}, Port: 7946}},
			Status:    hearsayv1.NodeStatusUp, WireMin: 1, WireMax: 1, Zone: "eu-1a",
		}
		record := hearsayv1.NodeRecord{ID: memberID(i), Generation: generation, Version: 2, Owner: owner.AppendTo(nil), StateVersion: 1}
		receive(hearsayv1.Envelope{Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{record}}})
	}
	value := (&hearsayv1.Metadata{Labels: map[string]string{"meta": labelIn(run)}}).AppendTo(nil)
	for i := range members {
		receive(hearsayv1.Envelope{State: []hearsayv1.StateDelta{{
			Owner: wire.Key(memberID(i)), Generation: generation, Type: n.metadata.TypeID(), To: 1, Latest: 1,
			Changes: []hearsayv1.Change{{
				Field: uint32(hearsayv1.MetadataFieldLabels), Key: []byte("meta"), Version: 1, Content: &hearsayv1.Change_Value{Value: value},
			}},
		}}})
	}
	for end := n.now.Add(time.Minute); n.now < end; {
		n.now = min(n.coordinator.Tick(n.now, time.Time{}), end)
		n.coordinator.Outbound()
		events := n.coordinator.Events()
		n.set.Feed(events...)
		n.events.Publish(events...)
	}
	n.coordinator.Table().Expire(n.now) // the state of the previous run is kept for a few periods
	n.coordinator.Table().Expire(n.now.Add(time.Hour))
	for hasMore := true; hasMore; {
		_, hasMore = n.nextChange()
	}
}
