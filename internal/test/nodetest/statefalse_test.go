package nodetest_test

import (
	"errors"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/wire"
)

// A process that may send to the members erases the state of b with one small datagram.
func testFalseState(t *testing.T, open func(string) transport.Opener) {
	nodes := startAll(t, open, "a", "b", "c")
	a, b := nodes[0], nodes[1]
	if err := b.Metadata().SetLabelsEntry("shard", "7"); err != nil {
		t.Fatal(err)
	}
	awaitLabel := func() {
		t.Helper()
		for _, n := range nodes {
			awaitState(t, n, "b", "the label", func(m *hearsay.Metadata) bool { return m.Labels["shard"] == "7" })
		}
	}
	awaitLabel()
	liar, err := open("liar").Open(transport.LocalNode{NodeID: "liar", Cluster: cluster})
	if err != nil {
		t.Fatal(err)
	}
	defer liar.Close()
	claim := transport.Outbound{Target: a.LocalAddr(), Envelope: &hearsayv1.Envelope{
		Sender: wire.Key("liar"), Generation: 1, Flags: uint32(hearsayv1.EnvelopeFlagNoRecord),
		State: []hearsayv1.StateDelta{{
			Owner: wire.Key("b"), Generation: uint64(b.Generation()), To: 1000, GCVersion: 1000, Latest: 1000,
		}},
	}}
	testenv.Eventually(t, "b to replace the false state", func() bool {
		// The datagram may be lost, so it is sent at each look.
		if err := liar.Send(claim); err != nil && !errors.Is(err, transport.ErrBackoff) {
			t.Fatal(err)
		}
		return b.Stats().Membership.StateReplaced > 0
	})
	awaitLabel()
}
