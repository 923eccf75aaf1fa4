package hearsaymemberlist

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// crashLimit is for the settings of a LAN: two probe intervals until the next probe, one for its rounds, three of
// tolerance, and one to spread the verdict.
const crashLimit = 7 * time.Second

func TestMemberlistHasAllMethodsOfTheOriginal(t *testing.T) {
	bridge, original := reflect.ValueOf(new(Memberlist)), reflect.ValueOf(new(memberlist.Memberlist))
	for method, value := range original.Methods() {
		if own := bridge.MethodByName(method.Name); !own.IsValid() || own.Type() != value.Type() {
			t.Errorf("%s is missing, or is no %v", method.Name, value.Type())
		}
	}
}

func TestJoinReturnsAfterMembersAndThenState(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		all := c.form(times(4, mode)...)
		all[0].learn("old")
		p := c.create("n5", 5, mode)
		if events := p.lines("event:"); !slices.Equal(events, []string{"event: join n5 meta of n5\n"}) {
			c.Errorf("after Create, the events are %q", events)
		}
		p.learn("new")
		c.join(p, all[0])
		events := p.lines("event: ")
		events = slices.DeleteFunc(events, func(line string) bool { return strings.Contains(line, "ping") })
		if !c.isComplete(p) || len(events) != 6 || events[5] != "event: state of a join\n" || !p.has("event: join n3 meta of n3") {
			c.Errorf("after Join, it shows %v, and has the events %q", p.shows(), events)
		}
		c.await(time.Second, "the joiner and both facts", func(other *program) bool {
			return c.isComplete(other) && (other != p && other != all[0] || string(other.LocalState(false)) == "state new old")
		})
		for _, n := range p.Members() {
			if n.DMax != 0 || n.PCur != p.conf.ProtocolVersion {
				c.Errorf("%s has the versions %+v", n.Name, *n)
			}
		}
	})
}

// serf answers the state with a broadcast about itself. If that reaches members before the node does, serf can show the node
// as leaving for ever.
func TestStateOfAJoinFollowsTheMembersThatOnlyHearsayHas(t *testing.T) {
	for seed, mode := range []Mode{Alone, Both} {
		t.Run("seed "+string(mode), func(t *testing.T) {
			simulate(t, func(c *cluster) {
				all := c.form(Alone, Both, Alone, Alone)
				p := c.create("n5", 5, Both)
				c.join(p, all[seed])
				events := slices.DeleteFunc(p.lines("event: "), func(line string) bool { return strings.Contains(line, "ping") })
				if slices.Index(events, "event: state of a join\n") != 5 {
					c.Errorf("got %q, want five joins and then the state", events)
				}
			})
		})
	}
}

func TestJoinInTheModeBothDoesNotWaitForEachAddressIfNoPacketPasses(t *testing.T) {
	simulate(t, func(c *cluster) {
		var addresses []string
		for _, seed := range c.form(times(6, Both)...) {
			addresses = append(addresses, addressAt(seed.host))
		}
		p, began := c.create("n7", 7, Both), time.Now()
		c.setLoss(func(_, to string, packet []byte) bool { return packet != nil && to == addressAt(p.host) })
		if n, err := p.Join(addresses); n != len(addresses) || err != nil || time.Since(began) > 2*time.Second {
			c.Errorf("got %d, %v after %v", n, err, time.Since(began))
		}
	})
}

func TestJoinOfAnAddressWithoutANodeFailsAtOnce(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		seed, p, began := c.create("n1", 1, mode), c.create("n2", 2, mode), time.Now()
		if n, err := p.Join([]string{addressAt(9)}); n != 0 || err == nil || time.Since(began) > 0 {
			c.Errorf("got %d, %v after %v", n, err, time.Since(began))
		}
		if n, err := p.Join([]string{addressAt(9), addressAt(p.host), addressAt(seed.host)}); n != 2 || err != nil || !c.isComplete(p) {
			c.Errorf("got %d, %v, and the members %v", n, err, p.shows())
		}
	})
}

func TestJoinInTheModeAloneFailsIfNoPacketPasses(t *testing.T) {
	simulate(t, func(c *cluster) {
		p, seed := c.form(Alone, Alone)[0], c.create("n3", 3, Alone)
		c.setLoss(func(_, to string, packet []byte) bool { return packet != nil && to == addressAt(seed.host) })
		n, err := p.Join([]string{addressAt(seed.host)})
		if n != 0 || err == nil || !strings.Contains(err.Error(), "check that packets (UDP) pass") {
			c.Errorf("got %d, %v", n, err)
		}
		c.setLoss(nil)
		c.join(p, seed)
		c.awaitComplete()
	})
}

// A program reads the members when its channel has an event. No later event would correct an old list.
func TestReaderThatAnEventWakesSeesTheChange(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		events := make(chan memberlist.NodeEvent, 1)
		c.configure = func(p *program) { p.conf.Events = &memberlist.ChannelEventDelegate{Ch: events} }
		p := c.create("n1", 1, mode)
		<-events
		c.configure = nil
		for host := 2; host < 10; host++ {
			other := c.create(fmt.Sprint("n", host), host, mode)
			go other.Join([]string{addressAt(1)})
			if event := <-events; p.shows()[event.Node.Name] == "" {
				c.Fatalf("%s has joined, but the members are %v", event.Node.Name, p.shows())
			}
		}
	})
}

func TestCrashLeaveAndMetaReachAll(t *testing.T) {
	withBothEnds(t, func(c *cluster, mode Mode) {
		all := c.form(times(8, mode)...)
		all[0].locked(func() { all[0].meta = strings.Repeat("\xff", memberlist.MetaMaxSize) })
		updated := make(chan error)
		go func() { updated <- all[0].UpdateNode(time.Minute) }()
		c.await(time.Second, "the new Meta", func(p *program) bool { return c.isComplete(p) && len(p.lines("event: update n1 \xff")) == 1 })
		if err := errors.Join(<-updated, all[1].Leave(time.Minute), all[1].Leave(time.Minute)); err != nil || !all[1].has("event: leave n2") {
			c.Errorf("got %v, and the events %q", err, all[1].lines("event:"))
		}
		c.kill(all[1])
		c.await(time.Second, "the leave", c.isComplete)
		c.kill(all[2])
		c.await(crashLimit, "the crash", c.isComplete)
		time.Sleep(2 * time.Minute)
		c.await(0, "one event for each change", func(p *program) bool {
			return len(p.lines("event: join")) == 8 && len(p.lines("event: update")) == 1 && len(p.lines("event: leave")) == 2
		})
	})
}

// The original would take 40 s with this setting.
func TestHearsayDecidesAboutADeathInTheModeBoth(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.configure = func(p *program) { p.conf.SuspicionMult, p.options.Config.PauseTolerance = 40, 2500*time.Millisecond }
		c.kill(c.form(times(5, Both)...)[0])
		c.await(crashLimit, "the crash", c.isComplete)
	})
}

// A closed port proves that the process has ended. Without that, the node must wait for the answer to its Ping.
func TestRefusalEndsTheWaitForAPing(t *testing.T) {
	for _, test := range []struct {
		refuses bool
		want    time.Duration
	}{{true, 50 * time.Millisecond}, {false, 500 * time.Millisecond}} {
		simulate(t, func(c *cluster) {
			c.refuses = test.refuses
			c.configure = func(p *program) { p.conf.SuspicionMult, p.options.Config.PauseTolerance = 40, 2500*time.Millisecond }
			all := c.form(times(5, Both)...)
			c.kill(all[4])
			until := func(count func() int) time.Time {
				for end := time.Now().Add(crashLimit); count() == 5 && time.Now().Before(end); {
					time.Sleep(time.Millisecond)
				}
				return time.Now()
			}
			verdict := until(func() int { return all[0].bridge().Node().View().Len() })
			if took := until(all[0].NumMembers).Sub(verdict); (took - test.want).Abs() > time.Millisecond {
				c.Errorf("refusal %t: the member goes %v after hearsay's verdict, want %v", test.refuses, took, test.want)
			}
		})
	}
}

// The holder gets streams and no packets for a moment, like a process that pauses.
func TestLateHolderKeepsItsNameAndLogsNoKnock(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		c.refuses, c.configure = true, func(p *program) { p.conf.Label = "label" }
		all := c.form(times(4, mode)...)
		second, knocks, end := c.create("n1", 11, mode), 0, time.Now().Add(300*time.Millisecond)
		c.setLoss(func(from, to string, packet []byte) bool {
			isLate := to == addressAt(1) && time.Now().Before(end)
			if isLate && packet == nil && from == addressAt(2) {
				knocks++
			}
			return isLate && packet != nil
		})
		c.join(second, all[1])
		time.Sleep(10 * time.Second)
		c.setLoss(nil)
		if knocks == 0 || all[1].has("event: update") || !all[1].has("event: conflict") {
			c.Errorf("after %d knocks, n2 has %q", knocks, all[1].lines("event:"))
		}
		for _, line := range all[0].lines("[ERR]") {
			if !strings.Contains(line, "two processes use the name") && !strings.Contains(line, "Conflicting address") {
				c.Errorf("n1 logs %q", line)
			}
		}
	})
}

// Otherwise, the vote of serf would shut the older process down.
func TestHolderThatMissesItsPingEndsUpWithItsName(t *testing.T) {
	for name, test := range map[string]struct {
		isPortOpen bool
		updates    int
	}{"paused": {true, 0}, "cut off": {false, 2}} {
		t.Run(name, func(t *testing.T) {
			inModes(t, func(c *cluster, mode Mode) {
				all := c.form(times(4, mode)...)
				second, end := c.create("n1", 11, mode), time.Now().Add(1400*time.Millisecond)
				c.setLoss(func(_, to string, packet []byte) bool {
					return to == addressAt(1) && time.Now().Before(end) && (packet != nil || !test.isPortOpen)
				})
				c.join(second, all[1])
				time.Sleep(10 * time.Second)
				holder, _ := all[1].bridge().roster.member("n1")
				if holder.Address() != addressAt(1) || len(all[1].lines("event: update")) != test.updates || !all[1].has("event: conflict") {
					c.Errorf("n2 shows n1 at %s, and has %q", holder.Address(), all[1].lines("event:"))
				}
			})
		})
	}
}

// A supervisor restarts a crashed process after its replacement has started elsewhere.
func TestRestartAtTheOldAddressDoesNotRegainTheName(t *testing.T) {
	for _, untilJoin := range []time.Duration{0, 2 * time.Second} {
		t.Run(untilJoin.String(), func(t *testing.T) {
			withBothEnds(t, func(c *cluster, mode Mode) {
				c.latency = time.Millisecond
				all := slices.Clone(c.form(times(4, mode)...))
				c.kill(all[0])
				c.join(c.create("n1", 11, mode), all[1])
				time.Sleep(time.Second)
				restarted := c.create("n1", 1, mode)
				time.Sleep(untilJoin)
				c.join(restarted, all[1])
				time.Sleep(10 * time.Second)
				for _, p := range all[1:] {
					if holder, _ := p.bridge().roster.member("n1"); holder.Address() != addressAt(11) || !p.has("event: conflict") {
						c.Errorf("%s shows n1 at %s, and has %q", p.conf.Name, holder.Address(), p.lines("event:"))
					}
				}
			})
		})
	}
}

func TestRestartAtANewAddressIsAnUpdate(t *testing.T) {
	withBothEnds(t, func(c *cluster, mode Mode) {
		old := c.form(times(5, mode)...)[0]
		c.kill(old)
		c.start("n1", 11, mode)
		c.await(2*time.Second, "the new address", c.isComplete)
		c.expectBroadcast("while the original has the old address")
		time.Sleep(3 * time.Second)
		began := time.Now()
		if c.awaitCensus(); time.Since(began) > 29*time.Second {
			c.Errorf("the original has waited for GossipToTheDeadTime: it knows the new address after %v", time.Since(began))
		}
		time.Sleep(2 * time.Minute)
		c.expectNone("event: leave")
		c.expectNone("event: conflict")
		for _, p := range c.running {
			if known, _ := p.bridge().Node().View().Get(old.bridge().Node().ID()); known.Status == hearsay.StatusDead {
				c.Errorf("%s still waits for %s", p.conf.Name, known.ID)
			}
		}
	})
}

// A process that starts in a large cluster is busy, and answers Pings late.
func TestRestartAtANewAddressNeedsNoPingOfTheNewProcess(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		all := c.form(times(5, mode)...)
		c.kill(all[0])
		c.setLoss(func(_, to string, packet []byte) bool {
			return to == addressAt(11) && packet != nil && !strings.HasPrefix(string(packet), frameMark)
		})
		c.start("n1", 11, mode)
		c.await(time.Second, "the new address", c.isComplete)
		time.Sleep(10 * time.Second)
		for _, p := range all[1:] {
			if updates := p.lines("event: update n1"); len(updates) != 1 {
				c.Errorf("%s has %q, want one update", p.conf.Name, updates)
			}
		}
	})
}

func TestFirstOfTwoProcessesKeepsAName(t *testing.T) {
	for _, test := range [][2]Mode{{Both, Both}, {Alone, Alone}, {Both, Alone}, {Both, plain}} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			simulate(t, func(c *cluster) {
				all := c.form(times(4, test[0])...)
				second := c.create("n1", 11, test[1])
				c.join(second, all[1])
				time.Sleep(2 * time.Minute)
				for _, p := range all {
					if got := p.shows()["n1"]; !strings.HasPrefix(got, addressAt(1)) || p.has("event: update") {
						c.Errorf("%s shows n1 as %q, after %q", p.conf.Name, got, p.lines("event: update"))
					}
					// The original tells only the nodes that the second process has met.
					if (test[1] != plain || p == all[1]) && !p.has("event: conflict "+addressAt(1)+" "+addressAt(11)) {
						c.Errorf("%s has not reported the conflict", p.conf.Name)
					}
				}
				if !second.has("event: conflict "+addressAt(11)+" "+addressAt(1)) || test[1] != plain &&
					len(second.lines(`[ERR] memberlist: hearsay: two processes use the name "n1"`)) != 1 {
					c.Errorf("the second process has %q", second.lines("n1"))
				}
				c.kill(second)
				time.Sleep(time.Minute)
				c.expectNone("event: leave")
			})
		})
	}
}

func TestSplitHealsWithoutAJoin(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		c.form(times(6, mode)...)
		c.setLoss(func(from, to string, _ []byte) bool { return from < addressAt(4) != (to < addressAt(4)) })
		c.await(patience, "the split", func(p *program) bool { return p.NumMembers() == 3 })
		time.Sleep(10 * time.Minute) // the original has forgotten the other side
		c.setLoss(nil)
		c.awaitComplete()
		c.expectBroadcast("after the split")
		c.awaitCensus()
	})
}

func TestLabelKeepsClustersApartThatShareAnAddress(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		c.configure = func(p *program) { p.conf.Label = "first" }
		c.kill(c.form(times(3, mode)...)[2])
		c.configure = func(p *program) { p.conf.Label = "second" }
		other := c.create("n3", 3, mode)
		time.Sleep(5 * time.Minute)
		c.await(0, "its own cluster", func(p *program) bool { return p.NumMembers() == map[bool]int{true: 1, false: 2}[p == other] })
	})
}

type refusal func(name string) bool

func (r refusal) NotifyAlive(n *memberlist.Node) error {
	if r(n.Name) {
		return errors.New("refused by the test")
	}
	return nil
}

func (r refusal) NotifyMerge(peers []*memberlist.Node) error { return r.NotifyAlive(peers[0]) }

func TestProgramCanRefuseAMember(t *testing.T) {
	for name, refuse := range map[string]func(*memberlist.Config){
		"Alive": func(conf *memberlist.Config) { conf.Alive = refusal(func(name string) bool { return name == "n4" }) },
		"CIDRsAllowed": func(conf *memberlist.Config) {
			conf.CIDRsAllowed = []net.IPNet{{IP: net.IPv4(192, 0, 2, 1), Mask: net.CIDRMask(30, 32)}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inModes(t, func(c *cluster, mode Mode) {
				c.configure = func(p *program) { refuse(p.conf) }
				strict := c.start("n1", 1, mode)
				c.configure = nil
				c.start("n2", 2, mode)
				c.start("n3", 3, mode)
				c.join(c.create("n4", 4, mode), c.running[1])
				time.Sleep(2 * time.Minute)
				if strict.has("event: join n4") || strict.NumMembers() != 3 || c.running[1].NumMembers() != 4 {
					c.Errorf("n1 shows %v, and n2 %v", strict.shows(), c.running[1].shows())
				}
			})
		})
	}
}

func TestMergeDelegateCancelsAJoin(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		c.configure = func(p *program) { p.conf.Merge = refusal(func(string) bool { return true }) }
		seed, p := c.create("n1", 1, mode), c.create("n2", 2, mode)
		if _, err := p.Join([]string{addressAt(seed.host)}); err == nil || !strings.Contains(err.Error(), "refused by the test") {
			c.Errorf("got %v", err)
		}
		time.Sleep(time.Minute)
		c.await(0, "a cluster of its own", func(p *program) bool { return p.NumMembers() == 1 && p.bridge().Node().View().Len() == 1 })
	})
}

func TestMetaWrittenToLocalNodeTravelsWithJoin(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		c.form(times(3, mode)...)
		p := c.create("n4", 4, mode)
		p.LocalNode().Meta = []byte("written")
		p.locked(func() { p.meta = "written" })
		c.join(p, c.running[0])
		c.await(time.Second, "the written Meta", c.isComplete)
	})
}

func TestAnyNameAndLabelWork(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		c.configure = func(p *program) { p.conf.Label = strings.Repeat("\xfe", memberlist.LabelMaxSize) }
		long := strings.Repeat("é", 120)
		for i, name := range []string{long + "1", long + "2", "a" + long, "\xff", "\xfe", "a/b c\n", ""} {
			p := c.create(name, i+1, mode)
			if _, err := p.Join([]string{addressAt(1)}); err != nil {
				c.Fatal(err)
			}
		}
		c.awaitComplete()
		c.awaitCensus()
		c.expectBroadcast("with these names")
	})
}

func TestProgramWithoutDelegatesWorks(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		c.configure = func(p *program) {
			p.meta, p.conf.Delegate, p.conf.Events, p.conf.Conflict, p.conf.Ping = "", nil, nil, nil, nil
		}
		all := c.form(times(3, mode)...)
		time.Sleep(time.Minute)
		c.kill(all[0])
		c.await(crashLimit, "the crash", c.isComplete)
	})
}

// The command "hearsay leave" does this.
func TestEndOfTheHearsayNodeIsALeave(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		p := c.form(times(4, mode)...)[0]
		if err := p.bridge().Node().Leave(context.Background()); err != nil {
			c.Fatal(err)
		}
		c.await(2*time.Second, "the leave", func(p *program) bool { return p.has("event: leave n1") })
		if err := p.Leave(0); err != nil || !p.has("restart the program to join again") {
			c.Errorf("got %v, and the log %q", err, p.lines("hearsay"))
		}
	})
}

func TestLeaveThatNobodyHearsIsAnError(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		p := c.form(times(3, mode)...)[0]
		c.setLoss(func(string, string, []byte) bool { return true })
		began := time.Now()
		if err := p.Leave(100 * time.Millisecond); err == nil || time.Since(began) > 500*time.Millisecond {
			c.Errorf("got %v after %v", err, time.Since(began))
		}
	})
}

// blocker blocks when it is told of n2.
type blocker struct {
	*program
	called, released chan struct{}
}

func (b blocker) NotifyJoin(n *memberlist.Node) {
	if n.Name == "n2" {
		close(b.called)
		<-b.released
	}
}

// A goroutine that waits for a lock stops virtual time, so this test runs in real time.
func TestShutdownDoesNotWaitForABlockedDelegate(t *testing.T) {
	testenv.Kernel(t)
	p := newProgram("n1", Alone)
	events := blocker{p, make(chan struct{}), make(chan struct{})}
	defer close(events.released)
	p.conf.Events, p.conf.BindAddr, p.conf.BindPort = events, "127.0.0.1", 0
	if err := p.create(); err != nil {
		t.Fatal(err)
	}
	if _, err := onLoopback(t, "n2", Alone).Join([]string{p.LocalNode().Address()}); err != nil {
		t.Fatal(err)
	}
	testenv.Receive(t, "the event", events.called)
	ended := make(chan error)
	go func() { ended <- errors.Join(p.Shutdown(), p.Shutdown(), p.Leave(0)) }()
	if err := testenv.Receive(t, "the end of Shutdown", ended); err != nil {
		t.Error(err)
	}
}

// By default, hearsay keeps a member out for half a minute after its second death in a row.
func TestMemberIsBackSoonAfterEachOutage(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		all := c.form(times(5, mode)...)
		for range 3 {
			c.setLoss(func(from, to string, _ []byte) bool { return from == addressAt(1) || to == addressAt(1) })
			c.await(crashLimit, "the death", func(p *program) bool { return p == all[0] || p.NumMembers() == 4 })
			time.Sleep(10 * time.Second) // a briefer outage would earn patience in the next one
			c.setLoss(nil)
			c.await(14*time.Second, "the return", c.isComplete)
			time.Sleep(30 * time.Second)
		}
	})
}

// Placements need equal timers on all members, also on those that have dropped memberlist.
func TestDoctorFindsNothingInTheMiddleOfAStep(t *testing.T) {
	simulate(t, func(c *cluster) {
		node := c.form(Both, Alone, Both)[0].bridge().Node()
		if diagnosis, err := node.Diagnose(c.Context()); err != nil || len(diagnosis.Findings) > 0 || len(diagnosis.Examined) != 3 {
			c.Errorf("got %+v, %v", diagnosis, err)
		}
	})
}

func TestDeadMemberIsForgottenWhenAnotherHasItsAddress(t *testing.T) {
	simulate(t, func(c *cluster) {
		old := c.form(times(4, Alone)...)[3]
		c.kill(old)
		c.start("other", old.host, Alone)
		c.await(patience, "the removal", func(p *program) bool {
			known, _ := p.bridge().Node().View().Get(old.bridge().Node().ID())
			return known.Status != hearsay.StatusDead && c.isComplete(p)
		})
	})
}

// A joining node has a member from the original. That one loses it, by old news, before hearsay has its state.
func TestMemberStaysWhileItsStateIsOnTheWay(t *testing.T) {
	simulate(t, func(c *cluster) {
		all := c.form(Both, Both)
		m, other := all[0].bridge(), all[1].LocalNode()
		c.setLoss(func(string, string, []byte) bool { return true })
		synctest.Wait() // the roster is idle
		m.roster.entries["n2"].heard = nil
		hooks{all[0], m}.NotifyLeave(other)
		synctest.Wait()
		c.expectNone("event: leave")
		c.kill(all[1])
		c.awaitComplete()
	})
}

// refusedHost refuses all names at an address.
type refusedHost int

func (r refusedHost) NotifyAlive(n *memberlist.Node) error {
	return refusal(func(string) bool { return n.Address() == addressAt(int(r)) }).NotifyAlive(n)
}

func TestRefusedProcessContestsNoName(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		c.configure = func(p *program) { p.conf.Alive = refusedHost(14) }
		strict := c.start("n1", 1, mode)
		c.configure = nil
		c.start("n2", 2, mode)
		old := c.start("n3", 3, mode)
		c.awaitComplete()
		c.join(c.create("n3", 14, mode), c.running[1])
		time.Sleep(time.Minute)
		c.kill(old)
		if time.Sleep(time.Minute); strict.has("event: conflict") || strict.NumMembers() != 2 {
			c.Errorf("n1 shows %v, after %q", strict.shows(), strict.lines("event: conflict"))
		}
	})
}

func TestRestartAtANewAddressAndBackIsNoConflict(t *testing.T) {
	withBothEnds(t, func(c *cluster, mode Mode) {
		p := c.form(times(4, mode)...)[3]
		for _, host := range []int{14, 4} {
			c.kill(p)
			p = c.start("n4", host, mode)
			time.Sleep(1500 * time.Millisecond)
		}
		c.awaitComplete()
		c.expectNone("event: conflict")
	})
}

func TestQuickRestartsNeverLeadBackToAnEarlierProcess(t *testing.T) {
	withBothEnds(t, func(c *cluster, mode Mode) {
		all := c.form(times(5, mode)...)
		p := all[4]
		for host := 11; host <= 14; host++ {
			c.kill(p)
			p = c.create("n5", host, mode)
			p.locked(func() { p.meta = fmt.Sprint(host) })
			go p.UpdateNode(time.Second)
			time.Sleep(time.Millisecond)
			c.join(p, all[0])
			time.Sleep(time.Duration(c.random.IntN(700)) * time.Millisecond)
		}
		c.awaitComplete()
		for _, other := range all[:4] {
			if updates := other.lines("event: update n5"); other.has("event: update n5 meta of") || len(slices.Compact(slices.Sorted(slices.Values(updates)))) < len(updates) {
				c.Errorf("%s has shown a process again: %q", other.conf.Name, updates)
			}
		}
	})
}

func TestFirstProcessKeepsItsNameWithoutAProbeInterval(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		c.configure = func(p *program) { p.conf.ProbeInterval, p.conf.ProbeTimeout = 0, 0 }
		witness := c.form(times(3, mode)...)[1]
		c.join(c.create("n1", 11, mode), witness)
		if time.Sleep(10 * time.Second); witness.has("event: update") || !witness.has("event: conflict") {
			c.Errorf("n2 has %q", witness.lines("event:"))
		}
	})
}

// The process returns after the last Ping of its address, and before their time is over.
func TestReturnToTheOldAddressOutdatesItsSilence(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		all := c.form(times(4, mode)...)
		c.kill(all[3])
		away := c.create("n4", 14, mode)
		go away.Join([]string{addressAt(1)})
		for all[0].bridge().Node().View().Len() < 5 {
			time.Sleep(time.Millisecond)
		}
		time.Sleep(460 * time.Millisecond)
		c.kill(away)
		c.join(c.create("n4", 4, mode), all[0])
		if time.Sleep(10 * time.Second); all[0].has("event: update") {
			c.Errorf("n1 has shown the process that was killed: %q", all[0].lines("event: update"))
		}
	})
}
