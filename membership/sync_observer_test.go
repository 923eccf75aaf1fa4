package membership

import (
	"fmt"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

// observed returns five members and their observer, whose seed is the first one.
func observed(t *testing.T, seed uint64) (c *cluster, members []*testNode, observer *testNode) {
	c = formed(t, seed, 5, nil)
	members = append(members, c.nodes...)
	cfg := c.config(9)
	cfg.Observer = true
	observer = c.start(cfg, addressOf(0))
	c.within(joinTime+period, "the observer sees all", func() bool { return observer.View().Len() == 5 })
	return c, members, observer
}

// startSuccessors starts a cluster of two new members, at the addresses of the first two.
func (c *cluster) startSuccessors() (nodes []*testNode) {
	for i := range 2 {
		cfg := c.config(i)
		cfg.ID = fmt.Sprint("new-", i)
		nodes = append(nodes, c.start(cfg, addressOf(0)))
	}
	return nodes
}

// giveUpTime has the silent periods, the rest of the last one with an answer, and a view.
func giveUpTime(n *testNode) time.Duration {
	return time.Duration(suspicion.LonePeriods(n.Coordinator.cfg.tolerancePeriods())+2) * period
}

func TestObserverGivesUpTheViewOfAClusterThatHasEnded(t *testing.T) {
	for seed := range uint64(5) {
		c, members, observer := observed(t, 4900+seed)
		for _, n := range members {
			c.crash(n)
		}
		c.within(giveUpTime(observer), "the observer shows no live member", func() bool { return observer.View().Len() == 0 })
		if events := eventsOf[Isolated](observer); len(events) != 1 || !observer.Connectivity().IsCutOff {
			t.Errorf("the events are %v, and the connectivity is %+v", events, observer.Connectivity())
		}
		c.run(time.Minute, nil)
		successors, most := c.startSuccessors(), 0
		c.run(30*time.Second, func() bool { most = max(most, observer.View().Len()); return false })
		if most != 2 || observer.View().Hash != successors[0].View().Hash || successors[0].table.Len() != 2 {
			t.Errorf("it has shown up to %d members, and has %v; a member has %v", most, observer.View(), successors[0].View())
		}
	}
}

// Its only seed is gone, so it needs the addresses of the members that it has given up.
func TestIsolatedObserverFindsItsClusterAgain(t *testing.T) {
	c, members, observer := observed(t, 4910)
	c.isolate(observer)
	c.crash(members[0])
	if c.run(time.Minute, nil); observer.View().Len() > 0 {
		t.Fatalf("behind a cut, it has %v", observer.View())
	}
	c.cut = nil
	c.within(healTime, "the observer has the view of the members", func() bool { return observer.View().Hash == members[1].View().Hash })
}

func TestObserverDropsRecordsThatANewClusterLacks(t *testing.T) {
	for seed := range uint64(5) {
		c, members, observer := observed(t, 4920+seed)
		for _, n := range members {
			c.crash(n)
		}
		c.spy = func(from *testNode, out Outbound, _ int) {
			if from == observer && out.Envelope.Delta != nil && len(out.Envelope.Delta.Records) > 0 {
				t.Fatalf("the observer sends %v", out.Envelope.Delta.Records[0].ID)
			}
		}
		successors := c.startSuccessors()
		// It asks one of seven members in each period, of which two answer.
		c.within(4*maxUnanswered*period*7/2, "the observer has the view of the members", func() bool {
			return observer.View().Len() == 2 && observer.View().Hash == successors[0].View().Hash
		})
	}
}

func TestMemberLearnsOfNoProcessFromAReleasedObserver(t *testing.T) {
	c, members, observer := observed(t, 4930)
	stale := &hearsayv1.MembershipDelta{}
	for _, n := range members {
		stale.Records = append(stale.Records, n.table.Self().Record())
		c.crash(n)
	}
	successors := c.startSuccessors()
	// It answers record fingerprints with the records that the member lacks.
	var offer *hearsayv1.Envelope
	var asked *testNode
	c.spy = func(from *testNode, out Outbound, _ int) {
		if out.Target == observer.at && out.Envelope.RecordFingerprints != nil {
			asked, offer = from, &hearsayv1.Envelope{
				Sender: observer.key, Generation: observer.nonce, Flags: uint32(hearsayv1.EnvelopeFlagNoRecord), Ack: out.Envelope.Sequence, Delta: stale,
			}
		}
	}
	c.within(giveUpTime(observer), "a comparison", func() bool { return offer != nil })
	asked.Handle(c.now, Inbound{Source: observer.at, Network: "udp", Version: 1, Envelope: offer})
	if c.run(time.Minute, nil); successors[0].table.Len() != 2 || successors[0].View().Freshness != FreshnessCurrent {
		t.Errorf("the member has %v", successors[0].View())
	}
}
