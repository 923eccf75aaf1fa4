package membership

import (
	"strconv"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/state"
)

func largeClusterWithPartners(t *testing.T, seed uint64) *cluster {
	return formedWithPartners(t, seed, largeClusterSize)
}

func formedWithPartners(t *testing.T, seed uint64, size int) *cluster {
	c := newCluster(t, seed)
	c.configure = func(cfg *Config) { cfg.Partners = true }
	c.grow(size)
	if c.run(time.Minute, nil); !c.allUse(size) {
		t.Fatal("the cluster has not formed")
	}
	return c
}

func TestGrowingDelayAsksNoHelpers(t *testing.T) {
	testenv.Slow(t)
	for _, size := range []int{33, 100} {
		t.Run(strconv.Itoa(size), func(t *testing.T) {
			c := formedWithPartners(t, 5600, size)
			requests, usual := 0, c.latency
			c.spy = func(_ *testNode, out Outbound, _ int) {
				if out.Envelope.ProbeRequest != nil {
					requests++
				}
			}
			for _, c.latency = range []time.Duration{period / 10, period / 5, period * 2 / 5, usual} {
				c.run(2*period, nil)
			}
			if requests > 0 {
				t.Errorf("%d indirect probes", requests)
			}
			c.crash(c.nodes[1])
			c.within(10*period, "the verdict", func() bool { return c.allUse(size - 1) })
		})
	}
}

func TestShorterDelayOutlastsAnEarlierOne(t *testing.T) {
	testenv.Slow(t)
	p := &largeClusterWithPartners(t, 5600).nodes[0].prober
	delays := []time.Duration{period / 3, period / 4, period / 5}
	for _, delay := range delays {
		p.noteOverload(delay)
		p.now = p.now.Add(period)
	}
	const distanceWait = period / 10
	for _, delay := range append(delays, 0) {
		if got, want := p.overloadWait(distanceWait), max(distanceWait+overloadFactor*delay, period/2); got != want {
			t.Errorf("the wait is %v, want %v", got, want)
		}
		p.now = p.now.Add(period)
	}
}

func TestWaitForAStrainedAnswerEndsWithTheStrain(t *testing.T) {
	c := formedWithPartners(t, 5605, minForHandshakes)
	p := &c.nodes[0].prober
	p.noteOverload(period)
	p.now = p.afterPeriods(pace.CalmPeriods)
	probe := pendingProbe{mayBeOverloaded: true, attemptCount: 1}
	probe.attempts[0].sentAt = p.now
	for p.extendForOverload(&probe) {
		p.now = probe.deadline
	}
	if wait := p.now.Sub(probe.attempts[0].sentAt); wait != period {
		t.Errorf("the probe has waited for %v, but the strain has lasted for %v", wait, period)
	}
}

func TestProofOfManyAccusersSpreadsOnlyInPart(t *testing.T) {
	testenv.Slow(t)
	c := largeClusterWithPartners(t, 5601)
	ended, passedOn := c.nodes[0], map[uint64]bool{}
	c.crash(ended)
	c.spy = func(from *testNode, out Outbound, _ int) {
		for _, a := range out.Envelope.Accusations {
			if from == c.nodes[largeClusterSize-1] && out.Envelope.Probe == 0 {
				passedOn[a.Accuser] = true
			}
		}
	}
	for _, n := range c.nodes[1:20] {
		n.detector.accuse(n.livePeer(ended.key), hearsayv1.EvidenceUnreachable)
	}
	c.within(2*period, "the end of routing", func() bool { return c.allUse(largeClusterSize - 1) })
	if c.run(period/2, nil); len(passedOn) == 0 || len(passedOn) > 3 {
		t.Errorf("a member has passed on %d accusations", len(passedOn))
	}
}

func TestRenewalsAreRepeatedSlowlyInALargeCluster(t *testing.T) {
	testenv.Slow(t)
	c := largeClusterWithPartners(t, 5602)
	repeats := func(caller *testNode, method string) uint64 {
		receiver := c.nodes[0]
		if _, err := caller.StartCall(c.now, state.TypeID(method), nil, Never, []string{receiver.cfg.ID}); err != nil {
			t.Fatal(err)
		}
		c.impair(receiver, 1, 0)
		c.run(3*period/2, nil)
		return caller.calls.caller.Stats.Repeated
	}
	if renewal, other := repeats(c.nodes[1], unlinked.RenewalMethod), repeats(c.nodes[2], "other"); renewal == 0 || renewal > 3 || other <= 3 {
		t.Errorf("a renewal was repeated %d times, and another call %d times", renewal, other)
	}
}

func TestLateGossipRoundGivesWay(t *testing.T) {
	testenv.Slow(t)
	c := largeClusterWithPartners(t, 5603)
	pauseAfter := func(n *testNode, lateness time.Duration) time.Duration {
		n.detector.accuse(n.livePeer(c.nodes[0].key), hearsayv1.EvidenceSilence)
		n.begin(n.updates.gossipAt.Add(lateness))
		n.updates.step()
		return n.updates.gossipAt.Sub(n.now)
	}
	if usual, late := pauseAfter(c.nodes[1], 0), pauseAfter(c.nodes[2], period/20); usual != c.nodes[1].updates.cfg.GossipInterval || late != period/2 {
		t.Errorf("the next round follows after %v, and after %v if this one was late", usual, late)
	}
}

func TestStrainAddsToTheWaitForDistance(t *testing.T) {
	p := &formedWithPartners(t, 5605, minForHandshakes).nodes[0].prober
	p.noteOverload(period / 10)
	probe := pendingProbe{mayBeOverloaded: true, attemptCount: 1, distanceWait: period}
	probe.attempts[0].sentAt = p.now
	p.now = p.now.Add(period + period/10)
	if !p.extendForOverload(&probe) {
		t.Error("an answer may not be as late as the last one")
	}
}
