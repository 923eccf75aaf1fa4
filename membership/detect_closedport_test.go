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

const (
	// provenTime leads from the first probe of a closed port to all views.
	provenTime = failedProbeTime + 2*gossipInterval + showTime
	// unreachableTime is the same from the end of the process. Its predecessor probes it in every second period.
	unreachableTime = 2*period + provenTime
)

// reject makes hosts answer some datagrams with the notice of a closed port.
func (c *cluster) reject(isRejected func(from, to netip.AddrPort) bool) {
	c.cut = isRejected
	c.spy = func(from *testNode, out Outbound, _ int) {
		if c.cut != nil && c.cut(from.at, out.Target) {
			from.notices = append(from.notices, Inbound{Source: out.Target, Network: "udp", Notice: NoticeUnreachable})
			from.next = min(from.next, c.now.Add(hopTime))
		}
	}
}

// killProcesses ends nodes whose hosts stay up.
func (c *cluster) killProcesses(nodes ...*testNode) {
	for _, n := range nodes {
		c.crash(n)
	}
	c.reject(func(_, to netip.AddrPort) bool { return c.find(to) == nil })
}

func countAvailable(v *View) int { return countFunc(slices.Collect(v.Members()), Member.Available) }

// allUse reports whether each node that runs has a number of available members.
func (c *cluster) allUse(count int) bool {
	return !slices.ContainsFunc(c.up(), func(n *testNode) bool { return countAvailable(n.View()) != count })
}

func (c *cluster) hasShownADeath() bool {
	return slices.ContainsFunc(c.nodes, func(n *testNode) bool { return slices.ContainsFunc(n.events, isDead) })
}

// lossesOf returns how often a member has become unavailable in the views of the node.
func (n *testNode) lossesOf(member *testNode) (losses int) {
	wasAvailable := false
	for _, u := range eventsOf[TopologyUpdated](n) {
		m, _ := u.View.Get(member.cfg.ID)
		if wasAvailable && !m.Available() {
			losses++
		}
		wasAvailable = m.Available()
	}
	return losses
}

func TestKilledMembersAreUnavailableLongBeforeTheyAreDead(t *testing.T) {
	testenv.Slow(t)
	for _, test := range []struct{ size, killed int }{{2, 1}, {3, 1}, {3, 2}, {5, 3}, {5, 4}, {16, 1}, {16, 8}} {
		t.Run(fmt.Sprint(test.killed, " of ", test.size), func(t *testing.T) {
			c := formed(t, 5400, test.size, nil)
			c.run(time.Minute, nil)
			c.killProcesses(c.nodes[:test.killed]...)
			if c.run(pauseTolerance-hopTime, c.hasShownADeath) {
				t.Fatal("a death before the pause tolerance is over")
			}
			if !c.allUse(test.size - test.killed) {
				t.Fatalf("a killed member is still available\n%v", c.up()[0].View())
			}
			if c.run(time.Minute, func() bool { return !c.allUse(test.size - test.killed) }) {
				t.Error("a killed member has become available again")
			}
		})
	}
}

func TestTwoAccusersWithProofAreAQuorum(t *testing.T) {
	c := formed(t, 5401, 5, nil)
	c.killProcesses(c.nodes[:3]...)
	c.within(detectTime+period, "the deaths", func() bool { return c.allSee(2, StatusUp) })
}

func TestSurvivorRoutesByAtMostTwoClosedPorts(t *testing.T) {
	for size, want := range map[int]int{2: 1, 3: 1, 4: 4, 8: 8} {
		c := formed(t, 5402, size, nil)
		c.run(time.Minute, nil)
		c.killProcesses(c.nodes[1:]...)
		for _, wait := range []time.Duration{detectTime, isolationTime} {
			c.run(wait, nil)
			if view := c.nodes[0].View().LastGood(); countAvailable(view) != want {
				t.Errorf("of %d members, %d are available, want %d\n%v", size, countAvailable(view), want, view)
			}
		}
	}
}

func TestCallToAClosedPortStartsAProbe(t *testing.T) {
	c := formed(t, 5403, 8, func(cfg *Config) { cfg.ProbeInterval, cfg.GossipInterval = time.Minute, gossipInterval })
	c.run(time.Hour, nil)
	caller, victim := c.nodes[0], c.nodes[1]
	c.killProcesses(victim)
	if _, err := caller.StartCall(c.now, 1, nil, Never, []string{victim.cfg.ID}); err != nil {
		t.Fatal(err)
	}
	c.step(caller)
	c.within(provenTime, "nobody uses the member", func() bool { return c.allUse(7) })
}

func TestObserverLearnsOfAClosedPort(t *testing.T) {
	c := formed(t, 5404, 5, func(cfg *Config) { cfg.PauseTolerance = time.Minute })
	cfg := c.config(5)
	cfg.Observer = true
	observer := c.start(cfg, addressOf(0))
	c.run(time.Minute, nil)
	c.pause(observer, c.now.Add(unreachableTime+period)) // no ack brings it gossip by chance
	c.killProcesses(c.nodes[1])
	c.within(unreachableTime+10*pollTime, "nobody uses the member", func() bool { return c.allUse(4) })
}

func TestProofsForAnObserverFitIntoDatagrams(t *testing.T) {
	const budget = 320
	c := formed(t, 5406, 16, func(cfg *Config) { cfg.PauseTolerance = time.Minute })
	c.run(time.Minute, nil)
	c.killProcesses(c.nodes[1:5]...)
	c.run(20*time.Second, nil)
	n, subjects := c.nodes[0], map[uint64]bool{}
	n.Coordinator.cfg.DatagramBudget, n.Coordinator.cfg.MaxEnvelopeBytes = budget, 1<<16
	n.begin(c.now)
	n.sendHardAccusations(destination{address: addressOf(99), network: "udp"})
	for _, out := range n.Outbound() {
		if size := out.Envelope.Size(); size > budget {
			t.Errorf("an envelope has %d bytes", size)
		}
		for _, a := range out.Envelope.Accusations {
			subjects[a.Subject] = true
		}
	}
	if len(subjects) != 4 {
		t.Errorf("there are proofs against %d members", len(subjects))
	}
}

func TestFirewallThatRejectsForTwoSecondsKillsNobody(t *testing.T) {
	for _, size := range []int{2, 3, 4, 5, 16} {
		for seed := range uint64(5) {
			c := formed(t, 5410+seed, size, nil)
			c.run(20*time.Second, nil)
			c.reject(func(_, to netip.AddrPort) bool { return to == c.nodes[1].at })
			c.run(2*time.Second, nil)
			c.cut = nil
			if c.run(detectTime, c.hasShownADeath) || !c.allUse(size) {
				t.Errorf("%d members:\n%v", size, c.nodes[0].View())
			}
		}
	}
}

func TestFirewallBetweenTwoHostsMakesNobodyUnavailable(t *testing.T) {
	c := formed(t, 5405, 5, nil)
	c.reject(func(from, to netip.AddrPort) bool { return from == c.nodes[0].at && to == c.nodes[1].at })
	if c.run(5*time.Minute, func() bool { return !c.allUse(5) }) {
		t.Error(c.nodes[0].View())
	}
}

func TestRejectedNodeKeepsTheMembersThatItHears(t *testing.T) {
	c := formed(t, 5406, 3, func(cfg *Config) { cfg.PauseTolerance = time.Minute })
	n := c.nodes[0]
	c.reject(func(from, _ netip.AddrPort) bool { return from == n.at })
	c.run(detectTime, nil)
	if c.run(30*time.Second, func() bool { return slices.ContainsFunc(slices.Collect(n.View().Members()), isUnreachable) }) {
		t.Error(n.View())
	}
}

func isUnreachable(m Member) bool { return m.Unreachable }

func TestForgedProofMakesNobodyUnavailable(t *testing.T) {
	c := formed(t, 5407, 8, nil)
	c.run(time.Minute, nil)
	n, liar, victim := c.nodes[0], c.nodes[1], c.nodes[2]
	env := liar.header()
	for _, accuser := range c.nodes[3:6] {
		env.Accusations = append(env.Accusations, hearsayv1.Accusation{
			Subject: victim.key, Generation: uint64(victim.Generation()), Accuser: accuser.key, Evidence: hearsayv1.EvidenceUnreachable,
		})
	}
	n.Handle(c.now, Inbound{Source: liar.at, Network: "udp", Version: 1, Envelope: &env})
	c.step(n)
	if c.run(detectTime, func() bool { return !c.allUse(8) }) || victim.Stats().Refutations == 0 {
		t.Error(n.View())
	}
}
