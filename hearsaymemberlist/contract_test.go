package hearsaymemberlist

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
)

// likeOriginal runs a scenario on plain memberlist and in each mode, and compares what it returns.
func likeOriginal(t *testing.T, scenario func(*cluster, Mode) string) {
	var want string
	simulate(t, func(c *cluster) {
		c.isUncompressed = true
		want = scenario(c, plain)
	})
	t.Log("plain memberlist: ", want)
	inModes(t, func(c *cluster, mode Mode) {
		c.isUncompressed = true
		if got := scenario(c, mode); got != want {
			c.Errorf("the bridge differs from plain memberlist:\n got %s\nwant %s", got, want)
		}
	})
}

// outcome describes what each running program has: its members, its events in the order for each name, its state and its messages.
func (c *cluster) outcome() string {
	var text strings.Builder
	for _, p := range c.running {
		events := map[string][]string{}
		for _, line := range p.lines("event: ") {
			if words := strings.Fields(line); slices.Contains([]string{"join", "update", "leave"}, words[1]) {
				events[words[2]] = append(events[words[2]], words[1])
			}
		}
		fmt.Fprintf(&text, "\n%s: %v %v %q %q", p.conf.Name, slices.Sorted(maps.Keys(p.shows())), events, p.LocalState(false), p.received())
	}
	return text.String()
}

// tryJoin joins hosts, and describes the result.
func (p *program) tryJoin(hosts ...int) string {
	var addresses []string
	for _, host := range hosts {
		addresses = append(addresses, addressAt(host))
	}
	n, err := p.Join(addresses)
	return fmt.Sprintf("joined %d, failed %t, %d members", n, err != nil, p.NumMembers())
}

// delayHearsay loses hearsay's datagrams for a moment, so that both sides of a Join have decided before one arrives.
func (c *cluster) delayHearsay() {
	end := time.Now().Add(time.Millisecond)
	c.setLoss(func(_, _ string, packet []byte) bool {
		return bytes.HasPrefix(packet, []byte(frameMark)) && time.Now().Before(end)
	})
}

func TestContractLifeOfAMember(t *testing.T) {
	likeOriginal(t, func(c *cluster, mode Mode) string {
		all := c.form(times(4, mode)...)
		all[0].locked(func() { all[0].meta = "new" })
		err := errors.Join(all[0].UpdateNode(0), all[2].Leave(0))
		c.kill(all[2])
		c.kill(all[3])
		time.Sleep(2 * time.Minute)
		result := c.create("n4", 4, mode).tryJoin(9, 1)
		c.awaitComplete()
		all[1].NotifyMsg([]byte("all: news"))
		time.Sleep(10 * time.Second)
		return fmt.Sprint(err, result, c.outcome())
	})
}

// serf joins in the background after a restart, and a program may greet a new member at once.
func TestContractJoinerListsASeedThatListsIt(t *testing.T) {
	likeOriginal(t, func(c *cluster, mode Mode) (report string) {
		c.latency = 20 * time.Millisecond
		seed := c.form(mode)[0]
		for range 10 {
			joiner, result := c.create("n2", 2, mode), make(chan string, 1)
			go func() { result <- joiner.tryJoin(1) }()
			c.await(patience, "the joiner", func(*program) bool { return seed.NumMembers() == 2 })
			synctest.Wait()
			listed := joiner.NumMembers()
			time.Sleep(5 * time.Second)
			report += fmt.Sprintln(listed, "members, then", <-result, c.outcome())
			c.kill(joiner)
			c.awaitComplete()
		}
		return report
	})
}

func TestContractJoinWithASurvivorBringsNoDeadBack(t *testing.T) {
	for name, survivorJoins := range map[string]bool{"the survivor joins": true, "the new node joins": false} {
		t.Run(name, func(t *testing.T) {
			likeOriginal(t, func(c *cluster, mode Mode) string {
				c.latency = 20 * time.Millisecond
				all := c.form(times(3, mode)...)
				c.kill(all[1])
				c.kill(all[2])
				time.Sleep(2 * time.Minute)
				joiner, seed := c.create("n2", 2, mode), all[0]
				if survivorJoins {
					joiner, seed = seed, joiner
				}
				result := joiner.tryJoin(seed.host)
				time.Sleep(30 * time.Second)
				return result + c.outcome()
			})
		})
	}
}

// spoken are the versions of a program's messages.
type spoken struct{ min, max, current uint8 }

func (s spoken) configure(p *program) {
	p.conf.DelegateProtocolMin, p.conf.DelegateProtocolMax, p.conf.DelegateProtocolVersion = s.min, s.max, s.current
}

func TestContractDelegateVersions(t *testing.T) {
	for name, versions := range map[string][3]spoken{ // of the seed, another member, and the joiner
		"too new":                {{1, 1, 1}, {1, 1, 1}, {1, 2, 2}},
		"too old":                {{2, 2, 2}, {2, 2, 2}, {1, 2, 1}},
		"cannot understand":      {{1, 2, 2}, {1, 2, 2}, {1, 1, 1}},
		"too new for one member": {{1, 2, 1}, {1, 1, 1}, {1, 2, 2}},
		"first step":             {{1, 1, 1}, {1, 1, 1}, {1, 2, 1}},
		"second step":            {{1, 2, 1}, {1, 2, 1}, {1, 2, 2}},
		"members have none":      {{}, {}, {0, 1, 1}},
		"joiner has none":        {{0, 1, 1}, {0, 1, 1}, {}},
		"outside its own range":  {{0, 2, 1}, {0, 2, 1}, {0, 1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			likeOriginal(t, func(c *cluster, mode Mode) string {
				c.configure = func(p *program) { versions[p.host-1].configure(p) }
				c.form(mode, mode)
				p := c.create("n3", 3, mode)
				c.delayHearsay()
				result := p.tryJoin(1)
				p.NotifyMsg([]byte("all: from the joiner"))
				time.Sleep(30 * time.Second)
				return result + c.outcome()
			})
		})
	}
}

func TestContractJoinSucceedsWithCorrectedVersions(t *testing.T) {
	likeOriginal(t, func(c *cluster, mode Mode) string {
		c.configure = spoken{1, 1, 1}.configure
		c.form(mode, mode)
		c.configure = spoken{1, 2, 2}.configure
		wrong := c.create("n3", 3, mode)
		first := wrong.tryJoin(1)
		c.kill(wrong)
		time.Sleep(time.Second)
		c.configure = spoken{1, 2, 1}.configure
		return first + "; " + c.create("n3", 3, mode).tryJoin(1)
	})
}

// A killed program starts again, and loads its data before it calls Join, or before a member joins it.
func TestContractAloneUntilJoin(t *testing.T) {
	for _, test := range []struct{ size, joiner, seed int }{{4, 4, 1}, {4, 1, 4}, {2, 2, 1}} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			likeOriginal(t, func(c *cluster, mode Mode) string {
				old := c.form(times(test.size, mode)...)[test.size-1]
				c.kill(old)
				for _, p := range c.running {
					p.learn("fact")
				}
				time.Sleep(2 * time.Minute)
				c.create(old.conf.Name, old.host, mode)
				time.Sleep(2 * time.Minute)
				before := c.outcome()
				c.expectNone("Decrypt")
				c.join(c.running[test.joiner-1], c.running[test.seed-1])
				time.Sleep(10 * time.Second)
				return before + c.outcome()
			})
		})
	}
}

// The first node of a cluster often has no seeds. If it is back before anybody has missed it, it needs none.
func TestContractQuickRestartNeedsNoJoin(t *testing.T) {
	for name, merge := range map[string]memberlist.MergeDelegate{"no MergeDelegate": nil, "MergeDelegate": refusal(func(string) bool { return false })} {
		t.Run(name, func(t *testing.T) {
			likeOriginal(t, func(c *cluster, mode Mode) string {
				c.configure = func(p *program) { p.conf.PushPullInterval, p.conf.Merge = 2*time.Second, merge }
				c.kill(c.form(times(3, mode)...)[0])
				c.create("n1", 1, mode)
				c.awaitComplete()
				time.Sleep(10 * time.Second)
				return c.outcome()
			})
		})
	}
}

func TestContractMembersAfterJoin(t *testing.T) {
	likeOriginal(t, func(c *cluster, mode Mode) string {
		c.configure = func(p *program) { p.conf.Delegate = nil }
		for host := 1; host <= 9; host++ {
			c.create(fmt.Sprint("n", host), host, mode)
		}
		c.join(c.running[8], c.running[7])
		time.Sleep(time.Second)
		return c.running[0].tryJoin(1, 2, 3, 4, 5, 6, 7, 8)
	})
}

// ownKindOnly gives a program a MergeDelegate that refuses names with another first letter.
func ownKindOnly(p *program) {
	p.conf.Merge = refusal(func(name string) bool { return name[0] != p.conf.Name[0] })
}

// Another cluster, with the same key and label, gets the address of a crashed member.
func TestContractReusedAddressMergesNoClusters(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Minute} {
		t.Run(delay.String(), func(t *testing.T) {
			likeOriginal(t, func(c *cluster, mode Mode) string {
				c.configure = func(p *program) {
					ownKindOnly(p)
					p.conf.PushPullInterval = 0 // the MergeDelegate has no say in that
				}
				all := c.form(times(3, mode)...)
				time.Sleep(30 * time.Second) // nor in the gossip about the joins
				c.kill(all[2])
				time.Sleep(delay)
				other := c.create("x3", 3, mode)
				c.join(other, c.create("x4", 4, mode))
				time.Sleep(2 * time.Minute)
				result := other.tryJoin(1)
				time.Sleep(30 * time.Second)
				return result + c.outcome()
			})
		})
	}
}

// refusedMeta is an AliveDelegate that refuses one Meta.
type refusedMeta string

func (r refusedMeta) NotifyAlive(n *memberlist.Node) error {
	if string(n.Meta) == string(r) {
		return errors.New("refused by the test")
	}
	return nil
}

// tryUpdate publishes Meta, and describes the result.
func (p *program) tryUpdate(meta string) string {
	p.locked(func() { p.meta = meta })
	err := p.UpdateNode(10 * time.Second)
	time.Sleep(10 * time.Second)
	return fmt.Sprintf("update failed %t", err != nil)
}

func TestContractOwnAliveDelegateStopsAnUpdate(t *testing.T) {
	likeOriginal(t, func(c *cluster, mode Mode) string {
		c.configure = func(p *program) {
			if p.host == 1 {
				p.conf.Alive = refusedMeta("bad")
			}
		}
		all := c.form(mode, mode)
		refused := fmt.Sprint(all[0].tryUpdate("bad"), all[0].shows(), all[1].shows())
		return refused + all[0].tryUpdate("good") + c.outcome()
	})
}

func TestContractRefusedJoinerGetsInWithOtherMeta(t *testing.T) {
	likeOriginal(t, func(c *cluster, mode Mode) string {
		c.configure = func(p *program) {
			ownKindOnly(p)
			if p.host == 1 {
				p.conf.Alive = refusedMeta("bad")
			} else {
				p.meta = "bad"
			}
		}
		seed, joiner := c.create("n1", 1, mode), c.create("n2", 2, mode)
		refused := fmt.Sprint(joiner.tryJoin(1), seed.shows())
		return fmt.Sprint(refused, joiner.tryUpdate("good"), seed.shows())
	})
}

// The leaves begin at different times within a probe interval.
func TestContractLeaveCausesNoJoin(t *testing.T) {
	likeOriginal(t, func(c *cluster, mode Mode) string {
		var joins atomic.Int32
		c.create("n1", 1, mode)
		c.configure = func(p *program) { p.conf.Merge = refusal(func(string) bool { joins.Add(1); return false }) }
		var whileLeaving int32
		for host := 2; host < 12; host++ {
			p := c.start(fmt.Sprint("n", host), host, mode)
			time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(5*time.Second + time.Duration(host)*100*time.Millisecond)))
			joins.Store(0)
			if err := p.Leave(0); err != nil {
				c.Fatal(err)
			}
			time.Sleep(time.Second)
			whileLeaving += joins.Load()
			c.kill(p)
		}
		return fmt.Sprint(whileLeaving, " nodes named in joins")
	})
}

// A transport over TCP dials for each such packet, and meanwhile has fewer writers for the live members.
func TestContractPacketsToVanishedHosts(t *testing.T) {
	// count returns the packets of the half minute in which the deaths are found, and those of the time after it.
	count := func(mode Mode) (early, late int) {
		simulate(t, func(c *cluster) {
			c.configure = func(p *program) { p.conf.RetransmitMult, p.conf.EnableCompression, p.conf.Ping = 4, false, nil }
			vanished := map[string]bool{}
			for _, p := range c.form(times(12, mode)...)[8:] {
				vanished[addressAt(p.host)] = true
				c.kill(p)
			}
			began := time.Now()
			c.setLoss(func(_, to string, packet []byte) bool {
				switch {
				case !vanished[to] || packet == nil:
				case time.Since(began) < 30*time.Second:
					early++
				default:
					late++
				}
				return false
			})
			time.Sleep(3 * time.Minute)
			c.setLoss(nil)
		})
		t.Logf("%s: %d early and %d late packets", mode, early, late)
		return early, late
	}
	original, _ := count(plain)
	// Each protocol sends about as many as the original to find the deaths; the limit is twice that. Later, hearsay
	// tries once in each of the 150 seconds, and one in sparseHails passes.
	for mode, protocols := range map[Mode]int{Both: 2, Alone: 1} {
		if early, late := count(mode); early > 2*protocols*original || late > 100 {
			t.Errorf("%s sends too many", mode)
		}
	}
}
