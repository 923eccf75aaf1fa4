package placement_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// startServers returns a cluster whose members hold all shards. Members that are added later have no placement, unless their
// ID begins with n.
func startServers(t *testing.T, count int) *holders {
	t.Helper()
	h := &holders{t: t, shards: map[string]*placement.Shards{}, last: make([]holder, 4)}
	var err error
	h.Cluster, err = sim.New(sim.Options{Nodes: count, Seed: testenv.Seed(1), Main: func(n *sim.Node) (err error) {
		if strings.HasPrefix(n.ID(), "n") {
			h.shards[n.ID()], err = placement.Start(n, placement.Config{Shards: len(h.last)})
		}
		return err
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	h.Always("one holder", h.check)
	h.await(time.Minute, "start", h.areAllHeld)
	return h
}

func (h *holders) addWorkers(count int) (workers []*sim.Node) {
	for range count {
		workers = append(workers, h.Add(fmt.Sprint("job", len(h.Nodes()))))
	}
	h.run(20 * time.Second)
	return workers
}

func TestDeadWorkersStopNoShard(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct{ servers, rounds, atOnce int }{{3, 5, 1}, {2, 4, 1}, {1, 3, 1}, {3, 1, 6}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			h := startServers(t, c.servers)
			if c.servers > c.atOnce {
				h.Always("no gap", func() error {
					if !h.areAllHeld() {
						return fmt.Errorf("%d shards are held", h.held())
					}
					return nil
				})
			}
			for range c.rounds {
				for _, worker := range h.addWorkers(c.atOnce) {
					worker.Crash()
				}
			}
			h.run(time.Minute)
			h.await(time.Second, "after the deaths", h.areAllHeld)
		})
	}
}

func TestServersRestartBesideDeadWorkers(t *testing.T) {
	h := startServers(t, 3)
	for _, worker := range h.addWorkers(4) {
		worker.Crash()
	}
	for _, server := range h.Nodes()[:3] {
		h.run(30 * time.Second)
		server.Restart()
		h.await(30*time.Second, "after a restart", h.areAllHeld)
	}
}

// The member has opened the placement before the split, but asks for a shard only behind it.
func TestWorkersVoteForAMemberThatHasNotHeldYet(t *testing.T) {
	h := startServers(t, 3)
	side := h.addWorkers(4)
	shards, err := placement.Start(side[0], placement.Config{Shards: len(h.last)})
	if err != nil {
		t.Fatal(err)
	}
	h.run(3 * time.Second)
	h.Split(side)
	h.run(time.Minute)
	h.shards[side[0].ID()] = shards
	h.await(time.Minute, "the larger side", func() bool { return h.held(side[0].ID()) == len(h.last) })
}
