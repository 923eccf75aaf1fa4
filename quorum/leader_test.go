package quorum

import (
	"flag"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// These tests build the worst case for each rule of the lease. The world finds a second holder.

// waitingWorlds runs a test with some seeds, in worlds where a follower leads the job and all others wait for it.
func waitingWorlds(t *testing.T, test func(w *world, leader, holder *sim.Node)) {
	sim.Seeds(t, *samples, func(t *testing.T, seed uint64) {
		w := readyWorld(t, setup{nodes: 5, seed: seed})
		for w.holders[job].process == w.leader() {
			w.leader().tenure.set.Drop(0)
			w.run(time.Second)
		}
		test(w, w.leader().node, w.holders[job].process.node)
		w.run(15 * time.Second)
		if !w.holders[job].isHeld {
			t.Errorf("nobody leads\n%s", w.describe())
		}
	})
}

func TestExpiryWaitsForASlowClock(t *testing.T) {
	testenv.Slow(t)
	waitingWorlds(t, func(w *world, leader, holder *sim.Node) {
		leader.SetClockRate(1.1)
		holder.SetClockRate(0.9)
		holder.Every(10*time.Millisecond, func() { holder.ShiftClock(-time.Millisecond) })
		holder.CutOff(time.Minute)
	})
}

func TestNewLeaderWaitsForTheLeasesOfTheOldOne(t *testing.T) {
	testenv.Slow(t)
	waitingWorlds(t, func(w *world, leader, holder *sim.Node) { w.Split([]*sim.Node{leader, holder}) })
}

func TestLeaderThatWakesAsDeposedGivesNoLease(t *testing.T) {
	testenv.Slow(t)
	waitingWorlds(t, func(w *world, leader, holder *sim.Node) {
		w.Split([]*sim.Node{leader, holder})
		leader.Sleep(10 * time.Second)
		holder.Sleep(10 * time.Second)
	})
}

func TestSessionIsRefusedWhileItsExpiryIsOnItsWay(t *testing.T) {
	testenv.Slow(t)
	waitingWorlds(t, func(w *world, leader, holder *sim.Node) {
		each(w.Nodes(), func(n *sim.Node) { diskOf(n).SyncTime = 2 * time.Second })
		p := w.processes[holder]
		w.until("an answer", func() bool { return p.session.attempts == 0 }, time.Second)
		p.do(func() { p.session.attempts, p.session.renewAt = 1, never })
		w.until("the expiry", func() bool { return w.processes[leader].replica.leader.expiring[p.session.key] }, repairLimit)
		p.do(func() { p.session.renewAt = 0 })
		if w.run(time.Second); p.remaining() > 0 {
			w.t.Error("the session has got a lease")
		}
	})
}

func TestLeasesOfDifferentLengthsAreRespected(t *testing.T) {
	testenv.Slow(t)
	s := setup{nodes: 4, config: func(n *sim.Node) Config { return Config{Expect: 3 * min(n.Index(), 1)} }}
	s.interval = func(n *sim.Node) time.Duration {
		return []time.Duration{10 * time.Second, 100 * time.Millisecond}[min(n.Index(), 1)]
	}
	scenario(t, s, func(w *world) {
		w.until("a lock of the slow member", func() bool { return w.holders[0].process.node.Index() == 0 }, repairLimit)
		w.Node("n0").CutOff(time.Hour)
		w.leader().node.Restart()
		w.until("the takeover", func() bool { return w.holders[0].process.node.Index() != 0 }, time.Minute)
	})
}

func TestRenewalsAreRelayedAroundABlockedLink(t *testing.T) {
	testenv.Slow(t)
	waitingWorlds(t, func(w *world, leader, holder *sim.Node) {
		w.Cut(leader, holder)
		w.Cut(holder, leader)
		if gap := w.timeWithoutLease(20 * time.Second); gap > 0 {
			w.t.Errorf("a member had no lease for %v", gap)
		}
	})
}

var members = flag.Int("members", 12, "the size of the cluster in TestIdleGroupIsCheap")

func TestIdleGroupIsCheap(t *testing.T) {
	testenv.Slow(t)
	const candidates, idle = 9, 20 * time.Second
	w := newWorld(t, setup{nodes: *members, shards: 4096, config: func(n *sim.Node) Config {
		if n.Index() < candidates {
			return Config{Expect: candidates}
		}
		return Config{}
	}})
	w.run(30 * time.Second)
	all, leader := w.running(), w.leader()
	sent, writes, held := map[*process]uint64{}, map[*process]uint64{}, 0
	for _, p := range all {
		_, sent[p] = p.node.Sent()
		writes[p], held = p.disk.writes-p.disk.saved.Beat, held+p.holdings.count
	}
	w.run(idle)
	most := map[string]uint64{}
	for _, p := range all {
		role := "client"
		if p == leader {
			role = "leader"
		} else if leader.replica.isVoter(p.candidateID()) {
			role = "voter"
		}
		_, total := p.node.Sent()
		most[role] = max(most[role], (total-sent[p])/uint64(idle/time.Second))
		if p.disk.writes-p.disk.saved.Beat != writes[p] || p.reporter.leasesLost > 0 {
			t.Errorf("%v has written more than beats to its file, or has lost its lease", p.node)
		}
	}
	t.Logf("bytes per second, with gossip: %v", most)
	if held != w.shards+1 || most["client"] > 300 || most["voter"] > 700 || most["leader"] > uint64(3000+67**members) {
		t.Errorf("that is too much for %d locks", held)
	}
}

func TestRunsRepeat(t *testing.T) {
	testenv.Slow(t)
	hash := func() string {
		tr := newTrial(t, testenv.Seed(1))
		tr.disturb(false)
		tr.repair()
		return tr.Hash()
	}
	if first, second := hash(), hash(); first != second {
		t.Error("two runs with one seed differ")
	}
}

func TestLeasesShortenAfterASlowLeaderHasGone(t *testing.T) {
	interval := 3 * time.Second
	w := readyWorld(t, setup{nodes: 3, interval: func(*sim.Node) time.Duration { return interval }})
	interval, slow := time.Second, w.leader().node
	for _, n := range append(w.others(slow), slow) {
		w.stop(n)
		n.Start()
		w.run(3 * time.Second)
	}
	w.run(20 * time.Second)
	w.forgetGaps()
	w.others(slow)[0].Crash()
	if w.run(20 * time.Second); w.longestGap() > 8*time.Second {
		t.Errorf("the takeover took %v", w.longestGap())
	}
}
