package hearsaymemberlist

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hearsay-gossip/hearsay"
)

// restart ends a program, and starts it again in a mode. It waits until all show it.
func (c *cluster) restart(p *program, mode Mode, isKill bool, host int) *program {
	c.Helper()
	if !isKill {
		if err := p.Leave(0); err != nil {
			c.Fatal(err)
		}
	}
	if c.kill(p); host != p.host {
		c.awaitComplete() // plain memberlist takes a new address for a conflict until it knows of the leave
	}
	time.Sleep(time.Duration(c.random.IntN(1000)) * time.Millisecond)
	next := c.start(p.conf.Name, host, mode)
	c.awaitComplete()
	return next
}

// expectBroadcast sends a broadcast from each program, and waits until all have all.
func (c *cluster) expectBroadcast(text string) {
	c.Helper()
	for _, p := range c.running {
		p.NotifyMsg(fmt.Appendf(nil, "all: %s from %s", text, p.conf.Name))
	}
	c.await(10*time.Second, "the broadcasts "+text, func(p *program) bool {
		return !slices.ContainsFunc(c.running, func(from *program) bool {
			return !slices.Contains(p.received(), fmt.Sprintf("all: %s from %s", text, from.conf.Name))
		})
	})
}

// Each program is killed, and is back before either protocol can have found its death. So no leave is right.
func TestMoveByKillsReportsNoLeave(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.form(times(6, plain)...)
		for step, mode := range []Mode{Both, Alone, Both, plain} {
			for _, p := range slices.Clone(c.running) {
				c.restart(p, mode, true, p.host)
				c.expectBroadcast(fmt.Sprint(step, p.conf.Name))
				time.Sleep(8 * time.Second)
				c.expectNone("event: leave")
				c.expectNone("event: conflict")
				c.expectNone("skipped")
			}
			c.awaitCensus()
		}
	})
}

func TestMoveByLeavesToNewAddresses(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.form(times(5, plain)...)
		for step, mode := range []Mode{Both, Alone, Both, plain} {
			for _, p := range slices.Clone(c.running) {
				next := c.restart(p, mode, false, p.host+10)
				c.expectBroadcast(fmt.Sprint(step, p.conf.Name))
				time.Sleep(8 * time.Second)
				if c.expectNone("event: conflict"); next.has("event: leave") {
					c.Errorf("%s has %q, and nobody has gone since its start", next.conf.Name, next.lines("event: leave"))
				}
			}
			c.awaitCensus()
		}
	})
}

// The program is back without hearsay just after hearsay's verdict, and tells nobody. So only a Ping can find it.
func TestDeathInHearsayNeedsAnUnansweredPing(t *testing.T) {
	simulate(t, func(c *cluster) {
		// With this setting, the original itself takes long to find a death.
		c.configure = func(p *program) { p.conf.SuspicionMult, p.options.Config.PauseTolerance = 40, 2500*time.Millisecond }
		c.kill(c.form(times(5, Both)...)[4])
		for !slices.ContainsFunc(c.running, func(p *program) bool { return p.bridge().Node().View().Len() == 4 }) {
			time.Sleep(time.Millisecond)
		}
		time.Sleep(300 * time.Millisecond) // the first Ping is lost
		c.create("n5", 5, plain)
		time.Sleep(time.Second)
		c.expectNone("event: leave")
	})
}

// The program is back without hearsay before the verdict, and gets no packet until just after it. Its open port is no refusal.
func TestReturnBeforeTheVerdictNeedsOnlyALateAnswer(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.refuses = true
		c.configure = func(p *program) {
			p.conf.SuspicionMult, p.conf.PushPullInterval, p.conf.DisableTcpPings, p.options.Config.PauseTolerance = 40, 0, true, 2500*time.Millisecond
		}
		all := c.form(times(5, Both)...)
		c.setLoss(func(_, to string, packet []byte) bool { return packet != nil && to == addressAt(5) })
		c.kill(all[4])
		c.create("n5", 5, plain)
		c.await(crashLimit, "the verdict", func(p *program) bool { return p != all[0] || p.bridge().Node().View().Len() == 4 })
		time.Sleep(200 * time.Millisecond)
		c.setLoss(nil)
		time.Sleep(time.Second)
		c.expectNone("event: leave")
	})
}

// withoutMeta refuses the news of a process that has no Meta.
type withoutMeta struct{}

func (withoutMeta) NotifyAlive(n *memberlist.Node) error {
	return refusal(func(string) bool { return len(n.Meta) == 0 }).NotifyAlive(n)
}

// formAndKillLast starts five programs whose original is slow to find a death, and kills n5. Later programs have no Meta,
// so these five refuse all news of them.
func (c *cluster) formAndKillLast(merge memberlist.MergeDelegate) (all []*program, killed memberlist.Node) {
	c.configure = func(p *program) {
		p.conf.Merge = merge
		p.conf.SuspicionMult, p.conf.Alive, p.options.Config.PauseTolerance = 40, withoutMeta{}, 2500*time.Millisecond
	}
	all = c.form(times(5, Both)...)
	killed = *all[4].LocalNode()
	c.kill(all[4])
	c.configure = func(p *program) { p.meta = "" }
	return all, killed
}

// The program is back without hearsay, and has answered the Ping of n1. n2 learns of its return, but n1 first gets memberlist's
// verdict about the kill. The news of the return can take a second. If it never comes, the member goes.
func TestOldVerdictOfMemberlistWaitsForTheNewsOfAReturn(t *testing.T) {
	for _, phase := range []time.Duration{100 * time.Millisecond, 600 * time.Millisecond} { // to the ticks of the nodes
		simulate(t, func(c *cluster) {
			all, killed := c.formAndKillLast(nil)
			first := all[0]
			c.await(crashLimit, "the verdict", func(p *program) bool { return p != first || p.bridge().Node().View().Len() == 4 })
			c.create("n5", 5, plain)
			time.Sleep(time.Second + phase)

			back := killed
			back.DMax = 0
			if err := (hooks{all[1], all[1].bridge()}).NotifyAlive(&back); err != nil {
				c.Fatal(err)
			}
			time.Sleep(200 * time.Millisecond)
			hooks{first, first.bridge()}.NotifyLeave(&killed)
			time.Sleep(790 * time.Millisecond)
			if first.bridge().reconcile(false); first.has("event: leave") {
				c.Errorf("phase %v: n1 has %q", phase, first.lines("event: leave"))
			}
			c.await(3*time.Second, "the leave", func(p *program) bool { return p != first || p.has("event: leave n5") })
		})
	}
}

// deafToGossip refuses the news of a process without Meta, as if all gossip about it were lost, until a Join brings it.
type deafToGossip struct{ hasJoined atomic.Bool }

func (d *deafToGossip) NotifyMerge([]*memberlist.Node) error {
	d.hasJoined.Store(true)
	return nil
}

func (d *deafToGossip) NotifyAlive(n *memberlist.Node) error {
	if d.hasJoined.Load() {
		return nil
	}
	return withoutMeta{}.NotifyAlive(n)
}

// A killed member is back as plain memberlist at any time around the two verdicts, and n1 misses the gossip about that.
func TestMissedNewsOfAReturnCausesNoLeave(t *testing.T) {
	for down := 2 * time.Second; down <= 7*time.Second; down += 500 * time.Millisecond {
		simulate(t, func(c *cluster) {
			deaf := new(deafToGossip)
			c.refuses, c.isUncompressed = down%time.Second == 0, true
			c.configure = func(p *program) {
				if p.conf.PushPullInterval = 0; p.host == 1 {
					p.conf.Alive, p.conf.Merge = deaf, deaf
				}
			}
			all := c.form(times(5, Both)...)
			c.kill(all[4])
			time.Sleep(down)
			deaf.hasJoined.Store(false)
			c.configure = func(p *program) { p.meta, p.conf.PushPullInterval = "", 0 }
			c.join(c.create("n5", 5, plain), all[1])

			time.Sleep(100 * time.Millisecond) // a true report can cross the return
			before := len(all[0].lines("event: leave"))
			time.Sleep(40 * time.Second)
			if late := all[0].lines("event: leave")[before:]; len(late) > 0 {
				c.Errorf("n5 was down for %v, and n1 has %q after its return", down, late)
			}
		})
	}
}

// A killed member is back as plain memberlist while the plain n1 suspects it. Only n2 can tell n1 of its refutation.
func TestRefutationReachesAPlainMemberThroughTheBridge(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.isUncompressed = true
		c.configure = func(p *program) { p.conf.PushPullInterval, p.conf.SuspicionMult = 0, 8 }
		all := c.form(plain, Both, Both)
		observer, relay := all[0], all[1]
		c.kill(all[2])
		c.await(patience, "a suspicion", func(p *program) bool { return p != observer || p.has("Suspect n3") })

		c.setLoss(func(from, to string, _ []byte) bool { return from == addressAt(3) && to == addressAt(1) })
		time.Sleep(time.Second) // n2 learns of the suspicion, and so can tell n3
		c.join(c.create("n3", 3, plain), relay)
		time.Sleep(time.Minute)
		c.expectNone("event: leave")
	})
}

// hangingMerge lets a Join with a process without Meta wait for TCPTimeout.
type hangingMerge struct{}

func (hangingMerge) NotifyMerge(nodes []*memberlist.Node) error {
	if !slices.ContainsFunc(nodes, func(n *memberlist.Node) bool { return len(n.Meta) == 0 }) {
		return nil
	}
	time.Sleep(memberlist.DefaultLANConfig().TCPTimeout)
	return errors.New("timeout")
}

// The member answers Pings, but no news of it arrives.
func TestSearchDoesNotWaitForAJoinThatHangs(t *testing.T) {
	simulate(t, func(c *cluster) {
		all, killed := c.formAndKillLast(hangingMerge{})
		first := all[0]
		c.await(crashLimit, "the verdict", func(p *program) bool { return p != first || p.bridge().Node().View().Len() == 4 })
		c.create("n5", 5, plain)
		time.Sleep(time.Second)
		hooks{first, first.bridge()}.NotifyLeave(&killed)
		time.Sleep((droppedIntervals + 1) * time.Second)
		c.expectNone("event: leave")
		c.await(searchJoinIntervals*time.Second, "the leave", func(p *program) bool { return p != first || p.has("event: leave n5") })
	})
}

// Of 1,000 searches among 16 members, about 62 should join at once. More than 200 have a chance below 10⁻⁴⁰.
func TestFewSearchesJoinAtOnce(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.isUncompressed = true
		m := c.form(times(16, Alone)...)[0].bridge()
		var turns atomic.Int32
		for range 1000 {
			go func() {
				m.awaitTurnToJoin()
				turns.Add(1)
			}()
		}
		time.Sleep(time.Millisecond)
		atOnce := turns.Load()
		if time.Sleep(2 * m.conf.ProbeTimeout); atOnce == 0 || atOnce > 200 || turns.Load() != 1000 {
			c.Errorf("%d join at once, and %d in the end", atOnce, turns.Load())
		}
	})
}

// Both protocols have declared the member dead. A process at its address that has not joined answers a Ping, but is no member.
func TestPingBringsNoMemberBackAfterBothVerdicts(t *testing.T) {
	simulate(t, func(c *cluster) {
		all, killed := c.formAndKillLast(nil)
		first := all[0]
		c.await(crashLimit, "the crash", c.isComplete)
		hooks{first, first.bridge()}.NotifyLeave(&killed)
		c.create("n5", 5, plain)
		if time.Sleep(10 * time.Second); len(first.lines("event: join n5")) != 1 {
			c.Errorf("n1 has %q and %q", first.lines("event: join n5"), first.lines("event: leave n5"))
		}
	})
}

func TestPlainNodesGetNoDatagramsOfHearsay(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.configure = func(p *program) { p.conf.PushPullInterval = 0 } // it could repeat older news
		c.form(times(5, plain)...)
		for _, p := range slices.Clone(c.running)[:4] {
			c.restart(p, Both, p.host%2 == 0, p.host)
			time.Sleep(5 * time.Second)
			c.expectNone("[ERR]")
		}

		// On the way back, hearsay still probes the member. That ends as soon as memberlist has the news.
		back := c.restart(c.running[1], plain, true, c.running[1].host)
		time.Sleep(time.Second)
		before := len(back.lines("[ERR]"))
		time.Sleep(time.Minute)
		if lines := back.lines("[ERR]")[before:]; len(lines) > 0 {
			c.Errorf("the plain node still logs %q", lines)
		}
		if known, _ := c.running[1].bridge().Node().View().Get(idOf(back.conf.Name, addressOf(back.LocalNode()))); known.Status == hearsay.StatusDead {
			c.Errorf("%s still counts for a majority", known.ID)
		}
	})
}

// Each node of the way back joins one in the mode Alone, which names no other member.
func TestOriginalLearnsAllMembersOnTheWayBack(t *testing.T) {
	simulate(t, func(c *cluster) {
		for _, p := range c.form(times(6, Alone)...) {
			if err := p.Leave(0); err != nil {
				c.Fatal(err)
			}
			c.kill(p)
			c.join(c.create(p.conf.Name, p.host, Both), c.running[0])
		}
		c.awaitCensus()
		if shown := c.start("last", 9, plain).shows(); len(shown) != 7 {
			c.Errorf("plain memberlist has joined, and shows only %v", shown)
		}
	})
}

func TestSkippedStepIsReportedAndLosesNothing(t *testing.T) {
	for _, test := range []struct{ from, to Mode }{{plain, Alone}, {Alone, plain}} {
		t.Run(fmt.Sprint(test.from, " to ", test.to), func(t *testing.T) {
			simulate(t, func(c *cluster) {
				all := c.form(times(6, test.from)...)
				c.restart(all[0], test.to, true, 1)
				c.expectBroadcast("after the skip")
				c.await(patience, "the error and the finding", func(p *program) bool {
					if p.mode == plain {
						return true
					}
					findings, _ := p.bridge().Node().Findings()
					return len(p.lines("[ERR] memberlist: hearsay: \"n")) == 1 && p.has("runs plain memberlist: a step was skipped") &&
						p.has("finding=memberlist_step_skipped") &&
						p.has("set HEARSAY_MEMBERLIST=both") && strings.Contains(fmt.Sprint(findings), skippedStep.Problem)
				})
				c.expectNone("event: leave")
				c.kill(c.running[len(c.running)-1])
				c.awaitComplete()
			})
		})
	}
}

func TestModeAloneSendsOnlyDatagramsOfHearsay(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.form(times(4, Alone)...)
		c.setLoss(func(from, to string, packet []byte) bool {
			if packet != nil && !strings.HasPrefix(string(packet), frameMark) {
				c.Errorf("%s sends a packet of the original to %s", from, to)
			}
			return false
		})
		time.Sleep(2 * time.Minute)
		c.expectNone("[WARN] memberlist: ignoring")
		c.expectNone("[ERR]")
	})
}

// The first node of a cluster often has no seeds, and relies on the others to find it.
func TestSkippedStepIsFoundWithoutAJoin(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.kill(c.form(times(4, Alone)...)[0])
		back := c.create("n1", 1, plain)
		c.await(patience, "the error", func(p *program) bool { return p == back || p.has("a step was skipped") })
		c.awaitComplete()
		c.expectBroadcast("after the skip")
	})
}

func TestMetaOfAMemberThatIsPlainAgainDoesNotWaitForItsDeathInHearsay(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.kill(c.form(times(4, Both)...)[0])
		c.configure = func(p *program) { p.meta = "new" }
		c.start("n1", 1, plain)
		c.await(2500*time.Millisecond, "the new Meta", c.isComplete)
	})
}

// Each Join sends all state. If each node repaired each gap, an overloaded cluster would never recover.
func TestRepairsOfAClusterTakeAboutOneJoinInEachProbeInterval(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.configure = func(p *program) { p.conf.PushPullInterval, p.conf.SuspicionMult = 0, 40 }
		all := c.form(times(12, Both)...)
		c.kill(all[0])
		c.start("n1", 21, Both) // the original refuses the new address until it has found the death
		streams := 0
		c.setLoss(func(_, to string, packet []byte) bool {
			if packet == nil && to == addressAt(21) {
				streams++
			}
			return false
		})
		time.Sleep(20 * time.Second)
		c.setLoss(nil)
		if streams == 0 || streams > 60 {
			c.Errorf("%d joins in 20 probe intervals", streams)
		}
	})
}
