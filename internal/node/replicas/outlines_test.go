package replicas_test

import (
	"net/netip"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/data/layout"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas/testschema/gen/after"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas/testschema/gen/before"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/state/replica"
	"github.com/hearsay-gossip/hearsay/wire"
)

type checkingHost struct {
	host
	set *replicas.Set
}

func (h checkingHost) CheckTypes(set, name string, fields []replica.Field) {
	h.set.CheckTypes(set, name, fields)
}

// workerReader is a node that gets the writes of one member in the order that a test chooses.
type workerReader struct {
	*labelReader
	workers *after.WorkerReplica
}

// newWorkerReader returns a node that has version 1 of the member's state.
func newWorkerReader(t *testing.T) workerReader {
	n := workerReader{newLabelReader(t), after.NewWorkerReplica()}
	n.learn(1, 1)
	must(t, n.set.Open(n.now, n.workers, checkingHost{set: n.set}))
	return n
}

// receive delivers one version, which was overwritten if there is no change. It reports whether rosters would wake.
func (n workerReader) receive(version uint64, changes ...hearsayv1.Change) bool {
	for i := range changes {
		changes[i].Version = version
	}
	key := wire.Key(memberID(0))
	e := hearsayv1.Envelope{Sender: key, Generation: 1 << 16, Flags: uint32(hearsayv1.EnvelopeFlagNoRecord), State: []hearsayv1.StateDelta{{
		Owner: key, Generation: uint64(records.NewGeneration(1, 1<<16)), Type: n.workers.TypeID(),
		From: version - 1, To: version, Latest: version, Changes: changes,
	}}}
	n.coordinator.Handle(n.now, membership.Inbound{Source: netip.MustParseAddrPort("192.0.2.2:1"), Network: "udp", Version: 1, Envelope: &e})
	n.coordinator.Tick(n.now, time.Time{})
	return n.set.Feed(n.coordinator.Events()...)
}

func (n workerReader) want(t *testing.T, want *after.Worker) {
	t.Helper()
	if got, ok := n.workers.Of(memberID(0)); ok != (want != nil) || ok && !got.Equal(want) {
		t.Fatalf("the node reads %+v, want %+v", got, want)
	}
}

func outlineOf(m layout.Generated) hearsayv1.Change {
	return hearsayv1.Change{Type: state.TypeID("hearsay.v1.Outline"), Field: state.TypeID("mixed.v1.Worker"), Content: &hearsayv1.Change_Value{Value: layout.Of(m).Outline()}}
}

var (
	titleChange = hearsayv1.Change{Field: 1, Content: &hearsayv1.Change_Value{Value: (&after.Worker{Title: "a"}).AppendTo(nil)}}
	loadChange  = hearsayv1.Change{Field: 2, Content: &hearsayv1.Change_Value{Value: (&after.Worker{Load: 9}).AppendTo(nil)}}
	oldOutline  = outlineOf((*before.Worker)(nil))
	newOutline  = outlineOf((*after.Worker)(nil))
)

func TestValuesWaitForTheOutlineThatTheyHaveOvertaken(t *testing.T) {
	n := newWorkerReader(t)
	n.receive(5, titleChange)
	n.receive(4, loadChange)
	n.want(t, nil)
	n.receive(3, oldOutline) // version 2 is still missing
	n.want(t, &after.Worker{Title: "a"})
}

func TestEarlierReleaseIsReadOnceNoOutlineCanCome(t *testing.T) {
	n := newWorkerReader(t)
	n.receive(3, titleChange)
	if !n.receive(2) {
		t.Error("Feed reports no new state")
	}
	n.want(t, &after.Worker{Title: "a"})
	n.receive(9, loadChange) // later gaps delay nothing
	n.want(t, &after.Worker{Title: "a", Load: 9})
}

func TestValuesReturnWhenAFalseOutlineIsReplaced(t *testing.T) {
	n := newWorkerReader(t)
	n.receive(2, oldOutline)
	n.receive(3, loadChange)
	n.want(t, &after.Worker{})
	n.receive(4, newOutline)
	n.want(t, &after.Worker{Load: 9})
	if differences := n.set.Differences(); len(differences) > 0 {
		t.Errorf("the differences are %v", differences)
	}
}

func FuzzOutlineAndValue(f *testing.F) {
	value := (&before.Worker{Parts: map[string]*before.Part{"a": {Next: &before.Part{Weight: 1}}}}).AppendTo(nil)
	for end := range oldOutline.GetValue() {
		f.Add(oldOutline.GetValue()[:end], value)
	}
	for end := range value {
		f.Add(oldOutline.GetValue(), value[:end])
	}
	f.Fuzz(func(t *testing.T, outline, value []byte) {
		n, malformed := newWorkerReader(t), oldOutline
		malformed.Content = &hearsayv1.Change_Value{Value: outline}
		n.receive(2, malformed)
		n.receive(3, hearsayv1.Change{Field: uint32(after.WorkerFieldParts), Content: &hearsayv1.Change_Value{Value: value}})
		if _, ok := n.workers.Of(memberID(0)); !ok {
			t.Error("the member has no state")
		}
	})
}
