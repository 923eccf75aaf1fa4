package limiter_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/examples/limiter"
	"github.com/hearsay-gossip/hearsay/sim"
)

const limit = 1000

// simulation is a simulated cluster with a limiter on each node.
type simulation struct {
	*sim.Cluster
	limiters map[*sim.Node]*limiter.Limiter
}

// start does what the main function of a service does.
func (s *simulation) start(n *sim.Node) error {
	l, err := limiter.Start(n, limit)
	if err != nil {
		return err
	}
	s.limiters[n] = l
	return l.SetDemand(uint32(10 * (n.Index() + 1)))
}

// total returns the sum of the shares of the nodes that are running.
func (s *simulation) total(nodes []*sim.Node) float64 {
	sum := 0.0
	for _, n := range nodes {
		if n.Running() {
			sum += s.limiters[n].Share()
		}
	}
	return sum
}

// runUntilShared runs until the shares of each side add up to the limit.
func (s *simulation) runUntilShared(t *testing.T, within time.Duration, sides ...[]*sim.Node) {
	t.Helper()
	err := s.Until(func() bool {
		for _, side := range sides {
			if math.Abs(s.total(side)-limit) > 1e-6 {
				return false
			}
		}
		return true
	}, within)
	if err != nil {
		t.Fatal(err)
	}
}

// testEachSeed runs a test on five nodes with several seeds. The test starts when the
// shares add up to the limit. From then on their sum must not exceed limits*limit.
func testEachSeed(t *testing.T, limits int, test func(t *testing.T, s *simulation)) {
	sim.Seeds(t, 6, func(t *testing.T, seed uint64) {
		s := &simulation{limiters: map[*sim.Node]*limiter.Limiter{}}
		var err error
		if s.Cluster, err = sim.New(sim.Options{Nodes: 5, Seed: seed, Main: s.start}); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(s.Close)
		s.runUntilShared(t, 10*time.Second, s.Nodes())
		s.Always(fmt.Sprintf("at most %d times the limit", limits), func() error {
			if sum := s.total(s.Nodes()); sum > float64(limits)*limit+1e-6 {
				return fmt.Errorf("the shares add up to %.0f", sum)
			}
			return nil
		})
		test(t, s)
		if err := s.Check(); err != nil {
			t.Fatal(err)
		}
	})
}

func TestShareOfCrashedMemberGoesToOthers(t *testing.T) {
	testEachSeed(t, 1, func(t *testing.T, s *simulation) {
		s.Node("n4").Crash()
		s.runUntilShared(t, 15*time.Second, s.Nodes())
	})
}

func TestEachSideOfSplitUsesWholeLimit(t *testing.T) {
	testEachSeed(t, 2, func(t *testing.T, s *simulation) {
		left, right := s.Nodes()[:2], s.Nodes()[2:]
		s.Split(left, right)
		s.runUntilShared(t, 30*time.Second, left, right)
		s.Heal()
		s.runUntilShared(t, 30*time.Second, s.Nodes())
	})
}

func TestSharesAddUpToLimitAfterPauseAndPacketLoss(t *testing.T) {
	testEachSeed(t, 1, func(t *testing.T, s *simulation) {
		s.SetLink(nil, nil, sim.Link{Latency: 5 * time.Millisecond, Spread: 20 * time.Millisecond, Loss: 0.05})
		s.Node("n1").Pause(1500 * time.Millisecond)
		if err := s.Run(time.Minute); err != nil {
			t.Fatal(err)
		}
		s.runUntilShared(t, time.Second, s.Nodes())
	})
}

func TestRestartedMemberGetsItsShareAgain(t *testing.T) {
	testEachSeed(t, 2, func(t *testing.T, s *simulation) {
		before := s.limiters[s.Node("n0")]
		s.Node("n0").Restart()
		if s.limiters[s.Node("n0")] == before {
			t.Fatal("the limiter from before the restart is still in use")
		}
		s.Node("n0").CutOff(2 * time.Second)
		if err := s.Run(time.Second); err != nil || s.limiters[s.Node("n0")].Share() != 0 {
			t.Fatalf("a member has a share before it has found the others: %v", err)
		}
		s.runUntilShared(t, 15*time.Second, s.Nodes())
	})
}
