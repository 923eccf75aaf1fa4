package quorum

import (
	"fmt"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// onlyFirstVotes makes all added nodes clients.
func onlyFirstVotes(n *sim.Node) Config {
	if n.Index() == 0 {
		return Config{Expect: 1}
	}
	return Config{}
}

func TestLoneMemberWaitsOnlyAfterACrash(t *testing.T) {
	for _, ttl := range []time.Duration{0, 20 * time.Second} {
		w := newWorld(t, setup{nodes: 1, seed: testenv.Seed(1), ttl: func() time.Duration { return ttl }})
		n := w.Nodes()[0]
		w.until("the start", n.Running, time.Second)
		w.until("the first grants", w.isAllHeld, time.Second)
		w.stop(n)
		n.Start()
		w.until("the grants after a clean stop", w.isAllHeld, time.Second)
		n.Crash()
		n.Start()
		w.run(max(ttl, 4*time.Second))
		if w.holders[job].isHeld {
			t.Errorf("TTL %v: the lock is granted within the lease of the crashed process", ttl)
		}
		w.until("the grants after a crash", w.isAllHeld, repairLimit)
	}
}

func TestMemberThatMayHaveOthersIsNotLone(t *testing.T) {
	wantWait := func(w *world) {
		w.t.Helper()
		w.run(4 * time.Second)
		if !w.isNoneHeld() || w.running()[0].runtime.Host.IsLone() {
			w.t.Errorf("the member has not waited\n%s", w.describe())
		}
	}
	wantWait(newWorld(t, setup{nodes: 1, seed: testenv.Seed(1), isMemory: true}))
	wantWait(newWorld(t, setup{nodes: 1, seed: testenv.Seed(1), config: expecting(3)}))

	w := readyWorld(t, setup{nodes: 1, seed: testenv.Seed(1), config: onlyFirstVotes})
	voter, client := w.Nodes()[0], w.Add("client")
	w.run(3 * time.Second)
	w.stop(client)
	w.run(10 * time.Second)
	w.stop(voter)
	voter.Start()
	wantWait(w)
}

func TestOthersFindTheSeedlessMemberThatHasLostItsDisk(t *testing.T) {
	testenv.Slow(t)
	for name, loss := range map[string]diskLoss{
		"one client":       {others: 1},
		"clients":          {others: 3},
		"one candidate":    {others: 1, expect: 1},
		"voters":           {others: 2, expect: 3},
		"restarted voters": {others: 2, expect: 3, restartsOthers: true},
	} {
		for _, loss.down = range []time.Duration{0, 2 * time.Second, 5 * time.Second, 30 * time.Second} {
			for _, loss.isCrash = range []bool{true, false} {
				t.Run(fmt.Sprint(name, "/", loss.down, "/crash=", loss.isCrash), func(t *testing.T) {
					sim.Seeds(t, 1, loss.check)
				})
			}
		}
	}
	t.Run("hours", func(t *testing.T) {
		diskLoss{others: 1, down: 2 * time.Hour}.check(t, testenv.Seed(1))
	})
}

// diskLoss is a cluster whose first member, without seeds and with Expect 1, returns with an empty disk.
type diskLoss struct {
	// others is the number of further members.
	others int
	// expect is their Config.Expect.
	expect int
	// restartsOthers restarts them while the first member is down.
	restartsOthers bool
	// isCrash ends the first member without a leave.
	isCrash bool
	// down is the least time until it starts again.
	down time.Duration
}

func (d diskLoss) check(t *testing.T, seed uint64) {
	w := newWorld(t, setup{nodes: 1, seed: seed, config: func(n *sim.Node) Config {
		if n.Index() == 0 {
			return Config{Expect: 1}
		}
		return Config{Expect: d.expect}
	}})
	first := w.Nodes()[0]
	loseStateFile := first.BackUpStateFile()
	w.run(2 * time.Second)
	for i := range d.others {
		w.Add(fmt.Sprint("other", i))
	}
	w.run(15*time.Second + w.upTo(time.Second))
	group := w.processes[first].id()
	if d.isCrash {
		first.Crash()
	} else {
		w.stop(first)
	}
	loseStateFile()
	clear(diskOf(first).Files)
	if d.restartsOthers {
		for _, n := range w.Nodes()[1:] {
			n.Crash()
			n.Start()
		}
	}
	w.run(d.down + w.upTo(2*time.Second))
	first.Start()
	w.run(10 * time.Second)
	if w.processes[first].id() != group {
		t.Errorf("the member is not in its former group\n%s", w.describe())
	}
}
