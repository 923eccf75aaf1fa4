package membership

import (
	"fmt"
	"net/netip"
	"strconv"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/state"
)

// bustle keeps a cluster changing. Members write a counter, and with changesRecords also put it into their zone.
type bustle struct {
	c              *cluster
	members        []*testNode
	gap            time.Duration
	changesRecords bool
	count          int
}

var counterSlot = state.Slot{Type: 7, Field: 1}

func (b *bustle) change(n *testNode) {
	b.count++
	text := fmt.Sprintf("%08d", b.count)
	err := n.WriteState(b.c.now, []state.Change{{Slot: counterSlot, Value: []byte(text)}})
	if b.changesRecords && err == nil {
		err = n.SetZone(b.c.now, text)
	}
	if err != nil {
		b.c.t.Fatal(err)
	}
	b.c.step(n)
}

// run changes a member after each gap. It reports whether done has become true within the limit.
func (b *bustle) run(limit time.Duration, done func() bool) bool {
	for end := b.c.now.Add(limit); b.c.now < end; {
		if n := b.members[b.c.rng.IntN(len(b.members))]; !n.down {
			b.change(n)
		}
		if b.c.run(b.gap, done) {
			return true
		}
	}
	return false
}

// await begins a wait at a node, and returns the condition of its end.
func (c *cluster) await(n *testNode) func() bool {
	n.events = nil
	n.AwaitConverged(c.now, true)
	c.step(n)
	waits := n.stats.ConvergenceWaits.Count
	return func() bool { return n.stats.ConvergenceWaits.Count > waits }
}

// counterAt returns the counter of a member as a node holds it.
func (n *testNode) counterAt(id string) int {
	if held := n.StateOf(id); held != nil {
		for ch := range held.All() {
			count, _ := strconv.Atoi(string(ch.Value))
			return count
		}
	}
	return 0
}

// checklistTime is for a cluster without loss. Each stage has a round for each 32 members, a view follows the table
// after two gossip intervals at most, and a member that has missed an update fetches it.
func checklistTime(members int, hop time.Duration) time.Duration {
	return time.Duration(exactIntervals+2*(members/minDigestProbes+1)+4)*gossipInterval + 2*fetchTime + 16*hop
}

func TestConvergenceIsReportedWhileTheClusterKeepsChanging(t *testing.T) {
	testenv.Slow(t)
	for i, row := range []struct {
		members                    int
		latency                    time.Duration
		loss                       float64
		changesRecords, isObserver bool
		configure                  func(*Config)
	}{
		{members: 2, latency: 10 * time.Millisecond},
		{members: 8, latency: 10 * time.Millisecond, changesRecords: true},
		{members: 8, latency: 10 * time.Millisecond, isObserver: true},
		{members: 8, latency: hopTime / 2, loss: 0.1, changesRecords: true},
		{members: 24, latency: 10 * time.Millisecond, configure: smallAnswers},
	} {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			c := formed(t, 490+uint64(i), row.members, row.configure)
			b, n := bustle{c: c, members: c.nodes, gap: 10 * time.Millisecond, changesRecords: row.changesRecords}, c.nodes[0]
			if row.isObserver {
				n = c.observer(100, addressOf(0))
			}
			c.latency, c.loss = row.latency, row.loss
			b.run(period, nil)
			before := map[*testNode]int{}
			for _, m := range b.members {
				b.change(m)
				before[m] = b.count
			}
			limit, began := checklistTime(row.members, 2*c.latency), c.now
			if row.loss > 0 || row.isObserver {
				limit += 2 * repairTime
			}
			if !b.run(limit, c.await(n)) {
				t.Fatalf("no event within %v", limit)
			}
			t.Log(c.now.Sub(began))
			for _, at := range c.nodes {
				for m, count := range before {
					shown, _ := at.View().Get(m.cfg.ID)
					if zone, _ := strconv.Atoi(shown.Zone); at.counterAt(m.cfg.ID) < count || row.changesRecords && zone < count {
						t.Errorf("%s has %d of %s in the zone %q, want %d", at.cfg.ID, at.counterAt(m.cfg.ID), m.cfg.ID, shown.Zone, count)
					}
				}
			}
		})
	}
}

// The member with the change, or the one that lacks it, is the waiting node or another one.
func TestChecklistWaitsForAMemberThatLacksAChange(t *testing.T) {
	testenv.Slow(t)
	for _, pair := range [][2]int{{0, 1}, {1, 0}, {1, 2}} {
		c := formed(t, 500, 6, nil)
		b := bustle{c: c, members: c.nodes[3:], gap: 20 * time.Millisecond}
		writer, deprived := c.nodes[pair[0]], c.nodes[pair[1]]
		c.alter = func(to netip.AddrPort, env *hearsayv1.Envelope) {
			for i := range env.State {
				if to == deprived.at && env.State[i].Owner == writer.key {
					env.State[i].Owner = 1
				}
			}
		}
		b.change(writer)
		count, done := b.count, c.await(c.nodes[0])
		if b.run(15*period, done) {
			t.Fatalf("%v: an event without the change", pair)
		}
		c.alter = nil
		if !b.run(period+checklistTime(6, hopTime), done) || deprived.counterAt(writer.cfg.ID) != count {
			t.Fatalf("%v: event %v, and the change is %d", pair, done(), deprived.counterAt(writer.cfg.ID))
		}
	}
}

func TestChecklistWaitsForTheViewOfAMember(t *testing.T) {
	for _, late := range []int{0, 1} {
		c := formed(t, 501, 6, nil)
		b := bustle{c: c, members: c.nodes[3:], gap: 20 * time.Millisecond}
		c.nodes[late].views.refreshAt = c.now.Add(5 * period)
		if err := c.nodes[2].WriteState(c.now, []state.Change{healthChange(HealthDegraded)}); err != nil {
			t.Fatal(err)
		}
		c.step(c.nodes[2])
		if !b.run(5*period+checklistTime(6, hopTime), c.await(c.nodes[0])) {
			t.Fatal("no event")
		}
		if m, _ := c.nodes[late].View().Get(c.nodes[2].cfg.ID); m.Health != HealthDegraded {
			t.Errorf("node %d shows %v", late, m.Health)
		}
	}
}

func TestChecklistWaitsForARestartThatTheNodeLearnsOfLate(t *testing.T) {
	c := formed(t, 508, 6, nil)
	n, b := c.nodes[2], bustle{c: c, members: c.nodes[3:6], gap: 20 * time.Millisecond}
	successor := c.restart(c.nodes[1])
	done := c.await(n)
	n.checklist.begin() // with the generation that has ended
	c.within(period, "joined", successor.Joined)
	successor.views.refreshAt = c.now.Add(5 * period)
	if err := n.SetZone(c.now, "late"); err != nil {
		t.Fatal(err)
	}
	c.step(n)
	if !b.run(5*period+checklistTime(6, hopTime), done) {
		t.Fatal("no event")
	}
	if m, _ := successor.View().Get(n.cfg.ID); m.Zone != "late" {
		t.Errorf("the new process shows the zone %q", m.Zone)
	}
}

func TestChecklistWaitsWhileAQuarantineHidesAMember(t *testing.T) {
	c := formed(t, 502, 6, nil)
	b := bustle{c: c, members: c.nodes[3:], gap: 20 * time.Millisecond}
	if err := c.nodes[1].Quarantine(c.now, QuarantineTarget{ID: c.nodes[2].cfg.ID}, 10*period); err != nil {
		t.Fatal(err)
	}
	c.step(c.nodes[1])
	done := c.await(c.nodes[0])
	if b.run(9*period, done) {
		t.Fatal("an event during the quarantine")
	}
	if !b.run(period+checklistTime(6, hopTime), done) {
		t.Error("no event after the quarantine")
	}
}

func TestChecklistWaitsUntilAllShowACrash(t *testing.T) {
	c := formed(t, 503, 6, nil)
	b := bustle{c: c, members: c.nodes, gap: 20 * time.Millisecond}
	c.crash(c.nodes[5])
	if !b.run(detectTime+checklistTime(6, hopTime), c.await(c.nodes[0])) || !c.everywhere(c.nodes[5].cfg.ID, StatusDead) {
		t.Errorf("events %+v, and the view is\n%v", c.nodes[0].converged(), c.nodes[1].View())
	}
}

// An observer shows a death two periods after the verdict has changed its table.
func TestResultOfAChecklistOmitsAMemberThatHasCrashedBefore(t *testing.T) {
	c := formed(t, 507, 4, nil)
	o := c.observer(100, addressOf(0))
	c.within(exchangeTime, "the observer sees all members", func() bool { return o.sees(c.nodes[0]) })
	c.crash(c.nodes[3])
	done := c.await(o)
	c.run(period, nil)
	if ids := o.Condition(c.now).Unconfirmed; len(ids) != 1 || ids[0] != c.nodes[3].cfg.ID {
		t.Errorf("waits for %q", ids)
	}
	c.within(detectTime+pollTime+pendingTime+checklistTime(4, hopTime), "the event", done)
	if events := o.converged(); events[0].Members != 3 {
		t.Errorf("events %+v", events)
	}
}

// A member leaves in each gossip interval, so no view is ever equal to its table.
func TestConvergenceIsReportedWhileMembersLeaveAndStart(t *testing.T) {
	c := formed(t, 504, 24, nil)
	n, queue := c.nodes[0], append([]*testNode(nil), c.nodes[1:]...)
	replaceOne := func(done func() bool) bool {
		c.leaveAll(queue[:1])
		queue = append(queue[1:], c.start(c.config(len(c.nodes)), addressOf(0)))
		return c.run(gossipInterval*3/4, done)
	}
	replaceOne(nil)
	replaceOne(nil)
	for done, end := c.await(n), c.now.Add(checklistTime(24, hopTime)); !replaceOne(done); {
		if c.now > end {
			t.Fatal("no event")
		}
	}
}

func TestChecklistOfALargeClusterTakesFewDatagramsForEachMember(t *testing.T) {
	c := newCluster(t, 505)
	m := newMultitude(c, 1000)
	n := c.start(c.config(0), m.address(0))
	c.within(downloadTime(m.size, 2*hopTime), "joined", n.Joined)
	c.run(period, nil)
	done, before, turn := c.await(n), n.sent, 0
	c.within(10*period, "the event", func() bool {
		if turn++; turn%50 == 0 { // the node hears of few of these writes
			m.write(1 + c.rng.IntN(m.size-1))
			if err := n.WriteState(c.now, []state.Change{{Slot: counterSlot, Value: []byte(strconv.Itoa(turn))}}); err != nil {
				t.Fatal(err)
			}
		}
		return done()
	})
	if sent := n.sent - before; sent > 10*m.size {
		t.Errorf("%d datagrams", sent)
	}
}

// Their acks have only the digest, which is equal now and then.
func TestReleasedMembersConfirmWithTheirDigests(t *testing.T) {
	c := formed(t, 506, 8, nil)
	c.alter = func(_ netip.AddrPort, env *hearsayv1.Envelope) { env.Checklist = nil }
	b, n := bustle{c: c, members: c.nodes, gap: gossipInterval * 2 / 3}, c.nodes[0]
	b.run(period, nil)
	done := c.await(n)
	n.checklist.beginAt = c.now
	n.agreement.pauseAll(true)
	if !b.run(20*period, done) {
		t.Error("no event")
	}
}

func TestAnswerToAChecklistIsNoLongerThanTheQuestion(t *testing.T) {
	largest := hearsayv1.Envelope{Sender: 1, Generation: 1, Incarnation: 1, Digest: 1, Flags: 127, Ack: 1, ChecklistReply: &hearsayv1.ChecklistReply{
		EqualBuckets: make([]byte, 32), Reached: 1, Changes: 1 << 62, ShownChanges: 1 << 62,
		Own: &hearsayv1.MemberVersion{Key: 1, Generation: 1, Incarnation: 1 << 31, Verdict: hearsayv1.VerdictRemoved, Version: 1 << 31, ContiguousVersion: 1 << 63},
	}}
	if largest.Size() > minChecklistBytes {
		t.Errorf("%d bytes", largest.Size())
	}
	const changes = 1<<42 - 1
	reply := largest.ChecklistReply
	reply.Changes, reply.ShownChanges, reply.ShownApartFromQuarantines = changes, changes, changes
	largest.Flags |= uint32(hearsayv1.EnvelopeFlagOnlyQuarantines)
	if largest.Size() > minChecklistBytes {
		t.Errorf("%d bytes with a quarantine", largest.Size())
	}
}
