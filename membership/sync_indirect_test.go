package membership

import (
	"net/netip"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// indirectTime is what a blocked link adds to a wait: the silence, and a turn for each helper. A member can miss every second
// round of questions.
func indirectTime(members int) time.Duration {
	return 2 * time.Duration(silentQuestions+members) * gossipInterval
}

// blockLink drops all datagrams between two addresses.
func (c *cluster) blockLink(a, b netip.AddrPort) {
	c.cut = func(from, to netip.AddrPort) bool { return from == a && to == b || from == b && to == a }
}

func TestWaitEndsAcrossABlockedLink(t *testing.T) {
	// Each case returns the node that waits. It cannot ask node 1.
	both := func(c *cluster) *testNode {
		c.blockLink(addressOf(0), addressOf(1))
		return c.nodes[0]
	}
	oneWay := func(source, target int) func(*cluster) *testNode {
		return func(c *cluster) *testNode {
			c.cut = func(from, to netip.AddrPort) bool { return from == addressOf(source) && to == addressOf(target) }
			return c.nodes[0]
		}
	}
	with := func(configure func(*Config)) func(*testing.T, uint64, int) *cluster {
		return func(t *testing.T, seed uint64, members int) *cluster { return formed(t, seed, members, configure) }
	}
	for _, row := range []struct {
		name    string
		members int
		form    func(t *testing.T, seed uint64, members int) *cluster
		block   func(*cluster) *testNode
	}{
		{"both ways", 3, with(nil), both},
		{"questions", 4, with(nil), oneWay(0, 1)},
		{"answers", 4, with(nil), oneWay(1, 0)},
		{"small datagrams", 24, with(smallAnswers), both},
		{"overlay", 24, partnered, both},
		{"since the join", 4, with(nil), func(c *cluster) *testNode {
			c.blockLink(addressOf(4), addressOf(1))
			return c.start(c.config(4), addressOf(0))
		}},
		{"observer", 4, with(nil), func(c *cluster) *testNode {
			c.blockLink(addressOf(100), addressOf(1))
			return c.observer(100, addressOf(0))
		}},
		{"all helpers but one pass nothing on", 8, with(nil), func(c *cluster) *testNode {
			c.alter = func(to netip.AddrPort, env *hearsayv1.Envelope) {
				if env.ProbeRequest != nil && to != addressOf(6) {
					env.ProbeRequest.Checklist = nil
				}
			}
			return both(c)
		}},
	} {
		for name, gap := range map[string]time.Duration{"quiet": 0, "changing": 50 * time.Millisecond} {
			t.Run(row.name+"/"+name, func(t *testing.T) {
				c := row.form(t, 510, row.members)
				b, far := bustle{c: c, members: c.nodes, gap: gap}, c.nodes[1]
				n := row.block(c)
				c.run(2*period, nil)
				run := c.run
				if gap > 0 {
					run = b.run
					c.latency = 20 * time.Millisecond
				}
				b.change(c.nodes[0])
				b.change(far)
				limit, began := indirectTime(row.members)+checklistTime(row.members, 4*c.latency), c.now
				if !run(limit, c.await(n)) {
					t.Fatalf("no event within %v: waits for %v", limit, n.Condition(c.now).Unconfirmed)
				}
				t.Log(c.now.Sub(began))
				if far.counterAt(c.nodes[0].cfg.ID) < 1 || n.counterAt(far.cfg.ID) < 2 || !c.everywhere(far.cfg.ID, StatusUp) {
					t.Error("want both changes on the other side of the link, and a member that is up")
				}
			})
		}
	}
}

func TestHelperConfirmsNothingThatTheMemberLacks(t *testing.T) {
	for _, lacks := range []string{"the change", "the view"} {
		for _, isChanging := range []bool{false, true} {
			c := formed(t, 511, 4, nil)
			n, far, b := c.nodes[0], c.nodes[1], bustle{c: c, members: c.nodes[3:], gap: 50 * time.Millisecond}
			c.blockLink(n.at, far.at)
			run, limit := c.run, indirectTime(4)+checklistTime(4, hopTime)
			if isChanging {
				run = b.run
			}
			if lacks == "the view" {
				if err := far.Quarantine(c.now, QuarantineTarget{ID: n.cfg.ID}, limit+period); err != nil {
					t.Fatal(err)
				}
				c.step(far)
			} else {
				c.alter = func(to netip.AddrPort, env *hearsayv1.Envelope) {
					for i := range env.State {
						if to == far.at && env.State[i].Owner == n.key {
							env.State[i].Owner = 1
						}
					}
				}
			}
			b.change(n)
			done := c.await(n)
			if run(limit, done) {
				t.Fatalf("changing %v: an event although the member lacks %s", isChanging, lacks)
			}
			c.alter = nil
			if !run(repairTime+limit, done) {
				t.Errorf("changing %v: no event after the member has got %s", isChanging, lacks)
			}
		}
	}
}

func TestLongWaitAsksNoHelperWhileMembersRespond(t *testing.T) {
	c := formed(t, 512, 4, nil)
	if err := c.nodes[1].Quarantine(c.now, QuarantineTarget{ID: c.nodes[2].cfg.ID}, time.Hour); err != nil {
		t.Fatal(err)
	}
	c.step(c.nodes[1])
	c.spy = func(_ *testNode, out Outbound, _ int) {
		if request := out.Envelope.ProbeRequest; request != nil && request.Checklist != nil {
			t.Fatal("a question goes through a helper")
		}
	}
	if c.run(2*indirectTime(4), c.await(c.nodes[0])) {
		t.Error("an event during the quarantine")
	}
}

func TestHelperSendsAnUnprovenAddressNoMoreThanItsRequest(t *testing.T) {
	for padding, want := range map[int]int{0: 0, indirectAnswerBytes: 1} {
		c := formed(t, 513, 2, nil)
		request := &hearsayv1.Envelope{Sender: 1, Flags: uint32(hearsayv1.EnvelopeFlagNoRecord), ProbeRequest: &hearsayv1.ProbeRequest{
			Target: c.nodes[1].key, Sequence: 1, TimeoutMicros: 1e6, Checklist: &hearsayv1.Checklist{Padding: make([]byte, padding)},
		}}
		c.alter = func(_ netip.AddrPort, env *hearsayv1.Envelope) {
			if env.ChecklistReply != nil {
				env.ChecklistReply.EqualBuckets = make([]byte, 500)
			}
		}
		var replies, bytes int
		c.spy = func(_ *testNode, out Outbound, size int) {
			if out.Target == addressOf(100) {
				replies++
				bytes += size
			}
		}
		c.nodes[0].Handle(c.now, Inbound{Source: addressOf(100), Network: c.nodes[0].cfg.Endpoints[0].Network, Envelope: request})
		c.step(c.nodes[0])
		c.run(2*period, nil)
		if replies != want || bytes > request.Size() {
			t.Errorf("a request of %d bytes gets %d replies with %d bytes", request.Size(), replies, bytes)
		}
	}
}
