package membership

import (
	"net/netip"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
)

// smallAnswers limits the answers to a few records, so that a node needs several members to join.
func smallAnswers(cfg *Config) { cfg.DatagramBudget, cfg.AnswerDatagrams = minBudget, 1 }

func TestNodeJoinsThroughSeveralSmallAnswers(t *testing.T) {
	for _, isObserver := range []bool{false, true} {
		c := formed(t, 460, 30, smallAnswers)
		cfg := c.config(40)
		cfg.Observer = isObserver
		n := c.start(cfg, addressOf(0))
		took := c.within(75*time.Millisecond, "joined", n.Joined)
		t.Logf("observer %v: %v", isObserver, took)
	}
}

// The member that the node compares its table with disappears. The node does not wait for it forever.
func TestNodeIsUpFivePeriodsAfterTheFirstRecords(t *testing.T) {
	c := formed(t, 461, 30, smallAnswers)
	n := c.start(c.config(40), addressOf(0))
	c.within(50*time.Millisecond, "the first records arrive", func() bool { return len(n.table.Peers()) > 0 })
	c.cut = func(from, to netip.AddrPort) bool { return from == n.at || to == n.at }
	if took := c.within(6*time.Second, "Up", n.Joined); took < 5*time.Second {
		t.Errorf("Up after %v", took)
	}
}

// Two joining nodes know each other and a seed that does not exist.
func TestJoiningNodesDoNotWaitForAnUnresponsiveSeed(t *testing.T) {
	c := newCluster(t, 462)
	for i := range 2 {
		c.start(c.config(i), addressOf(0), addressOf(1), addressOf(9))
	}
	c.within(600*time.Millisecond, "both nodes are Up", func() bool { return c.allSee(2, StatusUp) })
}

// A member that remembers the node sends its old record. The seed through which the node joins has
// never heard of it.
func TestJoiningNodeOutranksItsOldRecord(t *testing.T) {
	c := newCluster(t, 463)
	n := c.start(c.config(1), addressOf(0))
	rec := recordOf(n.cfg.ID, 1)
	rec.Generation = uint64(records.NewGeneration(7, 1))
	n.Handle(c.now, Inbound{Source: addressOf(2), Network: "udp", Version: 1, Envelope: &hearsayv1.Envelope{
		Sender: 99, Generation: 1, Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{rec}},
	}})
	c.start(c.config(0))
	c.within(50*time.Millisecond, "joined", n.Joined)
	if g := Generation(n.Generation()); g.Counter() != 8 {
		t.Errorf("generation %v", g)
	}
}

// With few peers, the removal is repeated in case a datagram is lost.
func TestRemovalIsSentThreeTimesToASinglePeer(t *testing.T) {
	c := formed(t, 464, 2, nil)
	removals := 0
	c.spy = func(from *testNode, out Outbound, _ int) {
		if d := out.Envelope.Delta; from == c.nodes[0] && d != nil && d.Records[0].Verdict == hearsayv1.VerdictRemoved {
			removals++
		}
	}
	if err := c.nodes[0].Leave(c.now); err != nil {
		t.Fatal(err)
	}
	c.within(300*time.Millisecond, "the node stops", c.nodes[0].Left)
	if removals != 3 {
		t.Errorf("%d removals", removals)
	}
}
