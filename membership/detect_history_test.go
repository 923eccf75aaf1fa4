package membership

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// deathsOf returns how often the node has shown a member as dead.
func (n *testNode) deathsOf(member *testNode) int {
	return countFunc(eventsOf[MemberStatusChanged](n), func(e MemberStatusChanged) bool {
		return e.Member.ID == member.cfg.ID && e.Member.Status == StatusDead
	})
}

// stall pauses a node, and runs the cluster until it has had time to return.
func (c *cluster) stall(n *testNode, d time.Duration) {
	c.pause(n, c.now.Add(d))
	c.run(d+nextProbeTime+returnTime, nil)
}

func TestSlowMemberGetsPatienceForTenMinutes(t *testing.T) {
	testenv.Slow(t)
	for _, size := range []int{2, 3, 5, 16} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			c := formed(t, 5100, size, nil)
			witness, slow := c.nodes[0], c.nodes[1]
			for i, pause := range []struct {
				after  time.Duration
				deaths int
			}{{0, 1}, {10 * time.Second, 1}, {9 * time.Minute, 1}, {10 * time.Minute, 2}} {
				c.run(pause.after, nil)
				c.stall(slow, 8*time.Second)
				if got := witness.deathsOf(slow); got != pause.deaths || !witness.statusOf(slow.cfg.ID).Live() {
					t.Fatalf("after pause %d: %d deaths, want %d\n%v", i, got, pause.deaths, witness.View())
				}
			}
		})
	}
}

func TestRestartJustAfterADeathEarnsNoPatience(t *testing.T) {
	c := formed(t, 5100, 5, nil)
	witness, crashed := c.nodes[0], c.nodes[1]
	c.crash(crashed)
	c.within(time.Minute, "the death", func() bool { return c.allSee(4, StatusUp) && witness.deathsOf(crashed) == 1 })
	c.run(3*period, nil)
	c.start(crashed.cfg, witness.at)
	c.within(time.Minute, "the restart", func() bool { return c.allSee(5, StatusUp) })
	for _, n := range c.nodes {
		if n.wasSlow(n.table.LookupID(crashed.cfg.ID)) {
			t.Errorf("%s takes the new process for slow", n.cfg.ID)
		}
	}
}

func TestNewNodeIsPatientWithASlowMember(t *testing.T) {
	c := formed(t, 5101, 5, nil)
	slow := c.nodes[1]
	c.stall(slow, 8*time.Second)
	late := c.start(c.config(5), addressOf(0))
	c.run(time.Minute, nil)
	if c.stall(slow, 8*time.Second); late.deathsOf(slow) != 0 {
		t.Error("the slow member has died again")
	}
}

func TestPatienceIsOnlyForTheSilenceOfAProcessThatWasBrieflyAway(t *testing.T) {
	const patientTime = detectTime + 2*pauseTolerance
	for name, test := range map[string]struct {
		pause, least, most time.Duration
		restarts, isKilled bool
	}{
		"slow":             {pause: 8 * time.Second, least: 3 * pauseTolerance, most: patientTime},
		"long away":        {pause: 20 * time.Second, least: pauseTolerance, most: detectTime},
		"slow, restarted":  {pause: 8 * time.Second, least: pauseTolerance, most: detectTime, restarts: true},
		"slow, and killed": {pause: 8 * time.Second, least: pauseTolerance, most: detectTime, isKilled: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := formed(t, 5102, 6, nil)
			victim := c.nodes[1]
			if c.stall(victim, test.pause); test.restarts {
				c.crash(victim)
				cfg := victim.cfg
				cfg.Seed[1] += 100
				victim = c.start(cfg, addressOf(0))
			}
			c.run(time.Minute, nil)
			if c.crash(victim); test.isKilled {
				c.killProcesses(victim)
			}
			if took := c.within(test.most, "the death", func() bool { return c.everywhere(victim.cfg.ID, StatusDead) }); took < test.least {
				t.Errorf("dead after %v", took)
			}
		})
	}
}

func TestPromptRefutationEarnsNoPatience(t *testing.T) {
	s := newDetectorBench(t, 8)
	s.accuse(4, 5, 6, 7)
	s.refute(4)
	s.accuse(4, 5, 6, 7)
	s.periods(4, answered)
	s.wantDeclared("the usual tolerance", 4)
}

func TestFewDatagramsPileUpInAPause(t *testing.T) {
	testenv.Slow(t)
	// The mean of one cluster varies by 2 datagrams around 35.
	const clusters, pauses, limit = 8, 30, 40
	const runs = clusters * pauses
	piled := 0
	for seed := range uint64(clusters) {
		c := formed(t, 5103+seed, 16, nil)
		c.run(time.Minute, nil)
		for i := range pauses {
			n := c.nodes[i%len(c.nodes)]
			c.pause(n, c.now.Add(3*time.Second+1))
			c.run(3*time.Second, nil)
			piled += len(n.inbox)
			c.run(5*time.Second, nil)
		}
	}
	if piled > runs*limit {
		t.Errorf("%d datagrams in the mean, want at most %d", piled/runs, limit)
	}
}

func TestSuspectThatSendsLearnsOfItsAccusations(t *testing.T) {
	s := newDetectorBench(t, 30)
	x := s.suspectOf(false)
	s.accuse(x, 29)
	for range 3 {
		env := &hearsayv1.Envelope{Sender: s.members[x].Key(), Generation: s.members[x].Generation().Nonce(), Digest: s.table.Digest()}
		s.Handle(s.now, Inbound{Source: addressOf(2), Network: "udp", Version: 1, Envelope: env})
		s.collect()
	}
	if !slices.Equal(s.probes, []int{x}) {
		t.Errorf("probed %v, want the suspect once", s.probes)
	}
}

func TestCrashOnLongLinksCostsOneRound(t *testing.T) {
	testenv.Slow(t)
	var times []time.Duration
	for seed := range uint64(20) {
		c := formed(t, 5110+seed, 5, nil)
		c.latency = 150 * time.Millisecond // round trips of 300 to 600 ms
		c.run(11*time.Minute, nil)         // the change has made members seem slow
		c.crash(c.nodes[1])
		times = append(times, c.within(massDetectTime, "the death", func() bool { return c.everywhere(c.nodes[1].cfg.ID, StatusDead) }))
	}
	if meanOf(times) > 7*time.Second {
		t.Errorf("detected after %v", times)
	}
}

func TestUnexpectedDeathThatTheMemberAdmitsEarnsPatience(t *testing.T) {
	c := formed(t, 5130, 5, nil)
	c.run(5*time.Second, nil)
	witness, slow, other := c.nodes[0], c.nodes[1], c.nodes[2]
	shown := falseVerdict(slow)
	shown.GoneSeconds = 1
	slow.own.handleRecord(&shown) // it steps out, and refutes
	refutation, verdict := slow.table.Self().Record(), falseVerdict(slow)
	verdict.Incarnation = 0
	if c.hearsay(witness, other, verdict); witness.statusOf(slow.cfg.ID) != StatusDead {
		t.Fatal("the death is not shown")
	}
	if c.hearsay(witness, other, refutation); !witness.wasSlow(witness.livePeer(slow.key)) {
		t.Error("the member does not count as slow")
	}
}

func TestPatienceOutlastsOtherFaults(t *testing.T) {
	testenv.Slow(t)
	const pause = 8 * time.Second
	for name, before := range map[string]func(c *cluster, slow, other *testNode){
		"a long absence": func(c *cluster, slow, _ *testNode) {
			c.stall(slow, pause)
			c.run(2*time.Minute, nil)
			c.stall(slow, time.Minute)
		},
		"two pause together": func(c *cluster, slow, other *testNode) {
			c.pause(other, c.now.Add(pause+2*time.Second))
			c.stall(slow, pause)
		},
		"two are cut off together": func(c *cluster, slow, other *testNode) {
			c.splitOff([]*testNode{slow, other})
			c.run(pause, nil)
			c.cut = nil
		},
		"a firewall between two hosts": func(c *cluster, slow, other *testNode) {
			c.stall(slow, pause)
			c.reject(func(from, to netip.AddrPort) bool { return from == other.at && to == slow.at })
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(20) { // the nodes learn of the first fault in various orders
				c := formed(t, 5104+seed, 5, nil)
				witness, slow := c.nodes[0], c.nodes[1]
				before(c, slow, c.nodes[2])
				c.run(time.Minute, nil)
				losses := witness.lossesOf(slow)
				if c.stall(slow, pause); witness.lossesOf(slow) != losses {
					t.Error("the slow member has become unavailable again")
				}
			}
		})
	}
}
