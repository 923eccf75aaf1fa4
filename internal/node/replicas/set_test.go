package replicas_test

import (
	"net/netip"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/node/replicas"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/state/replica"
)

// emptyReplica ignores all updates. Its value is the type of its state.
type emptyReplica uint32

func (emptyReplica) TypeName() string                            { return "empty" }
func (r emptyReplica) TypeID() uint32                            { return uint32(r) }
func (emptyReplica) Attach(replica.Host) ([]state.Change, error) { return nil, nil }
func (emptyReplica) Feed([]replica.Update)                       {}
func (emptyReplica) Close()                                      {}

type host struct{}

func (host) Self() string               { return "a" }
func (host) Write([]state.Change) error { return nil }

// A roster reads the state again when Feed reports new state.
func TestFeedReportsStateThatOpenHasPassedToOtherReplicas(t *testing.T) {
	c, err := membership.New(membership.Config{
		ID: "a", Cluster: "test", Seed: [2]uint64{testenv.Seed(1), 1},
		Endpoints: []membership.Endpoint{{Network: "udp", Address: netip.MustParseAddrPort("192.0.2.1:1")}},
	})
	if err != nil {
		t.Fatal(err)
	}
	set := replicas.New(c)
	open := func(r emptyReplica) {
		if err := set.Open(1, r, host{}); err != nil {
			t.Fatal(err)
		}
	}
	open(1)
	if set.Feed() {
		t.Error("Feed reports new state before the first write")
	}
	if err := c.WriteState(1, []state.Change{{Slot: state.Slot{Type: 1, Field: 1}, Value: []byte{8, 1}}}); err != nil {
		t.Fatal(err)
	}
	open(2)
	if !set.Feed() {
		t.Error("Feed does not report the write before Open")
	}
	if set.Feed() {
		t.Error("Feed reports the same write twice")
	}
}
