package hearsaymemberlist

import (
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// withStalledMember runs a test in which one of eight members receives no packet, although its TCP port is open. It is also
// mute, unless maySend is true. The test begins when hearsay has declared it dead.
func withStalledMember(t *testing.T, maySend bool, test func(c *cluster, stalled *program, isGone func(*program) bool)) {
	inModes(t, func(c *cluster, mode Mode) {
		c.configure = func(p *program) { p.conf.DisableTcpPings, p.conf.PushPullInterval = true, 0 }
		all := c.form(times(8, mode)...)
		time.Sleep(time.Minute)
		stalled := all[5]
		c.stall(stalled, maySend)
		test(c, stalled, func(p *program) bool { return p == stalled || p.has("event: leave "+stalled.conf.Name) })
	})
}

// stall keeps packets from a member, and waits until hearsay has declared it dead.
func (c *cluster) stall(stalled *program, maySend bool) {
	c.Helper()
	address := addressAt(stalled.host)
	c.setLoss(func(from, to string, packet []byte) bool {
		return from == address && !maySend || to == address && packet != nil
	})
	c.await(crashLimit, "the verdict", func(p *program) bool {
		known, _ := p.bridge().Node().View().Get(stalled.bridge().Node().ID())
		return p == stalled || known.Status == hearsay.StatusDead
	})
}

func (c *cluster) expectStillShown(stalled *program) {
	c.Helper()
	for _, p := range c.running {
		if p.has("event: leave " + stalled.conf.Name) {
			c.Errorf("%s has reported the stalled member as gone", p.conf.Name)
		}
	}
}

func TestStalledMemberOutlivesItsVerdict(t *testing.T) {
	withStalledMember(t, false, func(c *cluster, stalled *program, _ func(*program) bool) {
		time.Sleep(2 * time.Second)
		c.setLoss(nil)
		time.Sleep(time.Minute)
		c.expectStillShown(stalled)
		for _, p := range c.running {
			if label := p.bridge().Node().Metadata().Own().Labels[stalledLabel]; label != "" {
				c.Errorf("%s still vouches for %s", p.conf.Name, label)
			}
		}
	})
}

func TestFrozenMemberGoesAfterTheShortestSuspicion(t *testing.T) {
	withStalledMember(t, false, func(c *cluster, _ *program, isGone func(*program) bool) {
		c.await(6*time.Second, "the leave", isGone)
	})
}

func TestStalledMemberThatRunsGetsTheLongestSuspicion(t *testing.T) {
	withStalledMember(t, true, func(c *cluster, stalled *program, isGone func(*program) bool) {
		time.Sleep(20 * time.Second)
		c.expectStillShown(stalled)
		c.await(6*time.Second, "the leave", isGone)
	})
}

// Labels outlast a recovery, so the first few members use up the room for witnesses.
func TestMembersThatStallInTurnAllOutliveTheirVerdicts(t *testing.T) {
	testenv.Long(t)
	simulate(t, func(c *cluster) {
		c.isUncompressed = true
		c.configure = func(p *program) { p.conf.SuspicionMaxTimeoutMult = 60 }
		all := c.form(times(2*maxWitnesses, Alone)...)
		time.Sleep(time.Minute)
		for _, stalled := range all[:maxWitnesses] {
			c.stall(stalled, false)
			time.Sleep(2 * time.Second)
			c.setLoss(nil)
			time.Sleep(10 * time.Second)
			c.expectStillShown(stalled)
		}
		witnesses := slices.DeleteFunc(all, func(p *program) bool { return p.bridge().Node().Metadata().Own().Labels[stalledLabel] == "" })
		if count := len(witnesses); count < maxWitnesses || count >= maxWitnesses+accusersOfVerdict {
			c.Errorf("%d members have a label, want about %d", count, maxWitnesses)
		}
	})
}

func TestNodeThatWasStalledItselfWaitsForTheLabels(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var r reprieves
		for i, step := range []struct {
			gap  time.Duration
			want bool
		}{{0, false}, {time.Second, false}, {2 * time.Second, true}, {time.Second, true}, {time.Second, true}, {time.Second, true}, {time.Second, true}, {time.Second, false}} {
			time.Sleep(step.gap)
			if got := r.covers(hearsay.Member{Status: hearsay.StatusDead}); got != step.want {
				t.Errorf("before beat %d, covers is %v", i, got)
			}
			r.pulse.beat(time.Second)
		}
	})
}
