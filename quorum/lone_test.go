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
		if !w.isNoneHeld() || w.running()[0].runtime.Machine.IsLone() {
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

func TestClientFindsTheOnlyVoterThatHasLostItsDisk(t *testing.T) {
	for _, down := range []time.Duration{time.Second, 3 * time.Second, 9 * time.Second, time.Minute} {
		t.Run(fmt.Sprint(down), func(t *testing.T) {
			sim.Seeds(t, testenv.Size(1, 4), func(t *testing.T, seed uint64) {
				w := newWorld(t, setup{nodes: 1, seed: seed, config: onlyFirstVotes})
				voter := w.Nodes()[0]
				loseStateFile := voter.BackUpStateFile()
				w.run(2 * time.Second)
				for i := range 1 + seed%3 {
					w.Add(fmt.Sprint("client", i))
				}
				w.run(6*time.Second + w.upTo(time.Second))
				group := w.processes[voter].id()
				if seed%2 == 0 {
					voter.Crash()
				} else {
					w.stop(voter)
				}
				loseStateFile()
				clear(diskOf(voter).Files)
				w.run(down + w.upTo(time.Second))
				voter.Start()
				w.run(10 * time.Second)
				if w.processes[voter].id() != group {
					t.Errorf("the voter has founded a second group\n%s", w.describe())
				}
			})
		})
	}
}
