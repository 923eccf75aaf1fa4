package membership

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
)

// again starts another process with the ID of a node, at another address.
func (c *cluster) again(old *testNode, takeover bool, seeds ...netip.AddrPort) *testNode {
	cfg := old.cfg
	cfg.Seed[0]++
	cfg.Endpoints = []Endpoint{{Network: "udp", Address: addressOf(77)}}
	cfg.Takeover = takeover
	return c.start(cfg, seeds...)
}

// isSupersededBy reports whether a node has stopped because of another process.
func (n *testNode) isSupersededBy(other *testNode) bool {
	return n.Stopped() && !n.Left() && slices.Contains(n.events, Event(Superseded{Generation: other.Generation(), Address: other.at}))
}

func TestSecondProcessWithOneIDIsRefused(t *testing.T) {
	for name, test := range map[string]struct{ count, seed int }{
		"through another member":     {4, 0},
		"through the first process":  {4, 3},
		"in a cluster of one member": {1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			c := formed(t, 12, test.count, nil)
			first := c.nodes[test.count-1]
			views := first.View().Version
			second := c.again(first, false, addressOf(test.seed))
			took := c.within(5*time.Millisecond, "the second process stops", func() bool { return second.isSupersededBy(first) })
			t.Logf("refused after %v", took)
			c.run(10*time.Second, nil)
			if second.Generation() != 0 || first.Stopped() || first.View().Version != views {
				t.Errorf("the second process has generation %v, the first one has stopped: %v", second.Generation(), first.Stopped())
			}
		})
	}
}

func TestSecondProcessWithOneIDIsRefusedDespiteLoss(t *testing.T) {
	for seed := range uint64(50) {
		c := formed(t, 1200+seed, 4, nil)
		c.loss = 0.1
		second := c.again(c.nodes[3], false, addressOf(0), addressOf(1))
		c.within(400*time.Millisecond, "the second process stops", func() bool { return second.isSupersededBy(c.nodes[3]) })
	}
}

func TestTakeoverOfTheOnlySeedDespiteLoss(t *testing.T) {
	for seed := range uint64(50) {
		c := formed(t, 1300+seed, 4, nil)
		c.loss = 0.2
		first := c.nodes[3]
		second := c.again(first, true, first.at)
		c.within(30*time.Second, "one process stops", func() bool { return first.Stopped() != second.Stopped() })
		c.within(300*time.Millisecond, "all members agree", func() bool { return c.allSee(4, StatusUp) })
	}
}

func TestTakeoverStopsTheFirstProcess(t *testing.T) {
	for name, test := range map[string]struct{ count, seed int }{
		"through another member":     {4, 0},
		"through the first process":  {4, 3},
		"in a cluster of one member": {1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			c := formed(t, 12, test.count, nil)
			first := c.nodes[test.count-1]
			second := c.again(first, true, addressOf(test.seed))
			c.within(3500*time.Millisecond, "the first process stops", func() bool { return first.isSupersededBy(second) })
			took := c.within(300*time.Millisecond, "all members agree", func() bool { return c.allSee(test.count, StatusUp) })
			t.Logf("took %v", took)
		})
	}
}

// An attacker with the cluster's key claims to be a newer process of a member, and answers its
// first probes.
func TestForgedSuccessorDoesNotStopMember(t *testing.T) {
	c := formed(t, 14, 4, nil)
	victim, liar := c.nodes[2], c.nodes[1]
	cfg := victim.cfg
	cfg.Endpoints = []Endpoint{{Network: "udp", Address: addressOf(77)}}
	part := ownerPartOf(&cfg, hearsayv1.NodeStatusUp)
	rec := victim.table.Self().Record()
	newer := records.NewGeneration(victim.Generation().Counter()+1, 5)
	rec.Generation, rec.Owner = uint64(newer), part.AppendTo(nil)
	send := func(from netip.AddrPort, env *hearsayv1.Envelope) {
		victim.Handle(c.now, Inbound{Source: from, Network: "udp", Version: 1, Envelope: env})
	}
	answers := 0
	c.spy = func(from *testNode, out Outbound, _ int) {
		if from == victim && out.Target == addressOf(77) && out.Envelope.Probe == victim.key && answers < 2 {
			answers++
			victim.inbox = append(victim.inbox, packet{from: out.Target, network: "udp", bytes: (&hearsayv1.Envelope{
				Sender: victim.key, Generation: newer.Nonce(), Ack: out.Envelope.Sequence,
			}).AppendTo(nil)})
		}
	}
	send(liar.at, &hearsayv1.Envelope{Sender: liar.key, Generation: liar.nonce, Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{rec}}})
	c.run(10*time.Second, nil)
	if answers != 2 || victim.Stopped() {
		t.Errorf("after %d forged answers the member has stopped: %v", answers, victim.Stopped())
	}
	c.within(300*time.Millisecond, "all are Up", func() bool { return c.allSee(4, StatusUp) })
}

// The cluster has not detected the crash of the first process. If its host is gone, too, no
// answer comes, and the second process waits for one period. A closed port is reported.
func TestNodeRestartsAtAnotherAddress(t *testing.T) {
	for name, test := range map[string]struct {
		notice Notice
		limit  time.Duration
	}{
		"silent host":                     {NoticeNone, DefaultProbeInterval + 350*time.Millisecond},
		"closed port":                     {NoticeUnreachable, 50 * time.Millisecond},
		"another node at the old address": {NoticeWrongIdentity, 50 * time.Millisecond},
		"no connection":                   {NoticeBackoff, DefaultProbeInterval + 350*time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			c := formed(t, 13, 4, nil)
			old := c.nodes[3]
			c.crash(old)
			c.spy = func(from *testNode, out Outbound, _ int) {
				if out.Target == old.at && test.notice != NoticeNone {
					from.notices = append(from.notices, Inbound{Source: old.at, Network: "udp", Notice: test.notice})
				}
			}
			fresh := c.again(old, false, addressOf(0))
			took := c.within(test.limit, "joined", fresh.Joined)
			t.Logf("joined after %v", took)
			c.within(350*time.Millisecond, "all members agree", func() bool { return c.allSee(4, StatusUp) })
		})
	}
}
