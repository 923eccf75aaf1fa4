package membership

import (
	"flag"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// lateSignBound is an upper bound for the probability that a member of the smaller side
// still has the majority Contact.Lag after a random split of n members.
//
// A member notices a split in time if one of its own probes fails, or if its side suspects more than a sixteenth of the cluster.
// So it misses the split only if both of these happen:
//   - Its next two probes stay on its side, each with the probability p = (side-1) / (n-1).
//   - The next probes of the others on its side go to at most n/16 different members of the larger side. Call that probability F.
//
// The bound is side * p² * F. It ignores later probes, so it is very pessimistic for large minorities. Use F = 1 between distant
// zones, where suspicions arrive too late, and above 32 members over QUIC or TCP if some do not use the lease, as these suspect later.
// On an overlay, the random probe goes to one of about ten peers, and may reach the successor again: p² becomes p * (0.1 + 0.9p).
func lateSignBound(n, side int) float64 {
	stays := float64(side-1) / float64(n-1)
	// suspects[k] is the probability that the probes so far have found k different members of the other side.
	suspects := make([]float64, n/suspectShare+1)
	suspects[0] = 1
	for range side - 1 {
		isNew := func(k int) float64 { return float64(n-side-k) / float64(n-1) }
		for k := len(suspects) - 1; k >= 0; k-- {
			if suspects[k] *= 1 - isNew(k); k > 0 {
				suspects[k] += suspects[k-1] * isNew(k-1)
			}
		}
	}
	few := 0.0
	for _, p := range suspects {
		few += p
	}
	return float64(side) * stays * stays * few
}

// lateSignBoundWithPartners allows for a random probe that goes to the successor again, as one of few partners.
func lateSignBoundWithPartners(n, side int) float64 {
	const again = 1.0 / (2 * overlayRings)
	stays := float64(side-1) / float64(n-1)
	return lateSignBound(n, side) / stays * (again + (1-again)*stays)
}

// splitKind is a kind of cluster, with its bound.
type splitKind struct {
	name  string
	form  func(t *testing.T, seed uint64, n int) *cluster
	bound func(n, side int) float64
}

var (
	amongAll      = splitKind{"among all", leased, lateSignBound}
	amongPartners = splitKind{"among partners", leasedWithPartners, lateSignBoundWithPartners}
)

func leasedWithPartners(t *testing.T, seed uint64, n int) *cluster {
	return formedWithPartners(t, seed, n).withLeases()
}

// countLateSigns splits clusters of n members. It returns how often the smaller side has the majority after Contact.Lag,
// and after the earliest takeover.
func countLateSigns(t *testing.T, kind splitKind, n, runs int, side func(*cluster) []*testNode) (afterLag, afterTakeover int) {
	for run := range uint64(runs) {
		c := kind.form(t, 100_000*uint64(n)+run, n)
		c.run(time.Duration(c.rng.Int64N(int64(4*period))), nil)
		smaller := side(c)
		c.isolate(smaller...)
		hasMajority := func() bool {
			return slices.ContainsFunc(smaller, func(n *testNode) bool { return c.contact(n).Majority })
		}
		if c.run(lagPeriods*period, nil); hasMajority() {
			afterLag++
			if c.run(deathLagPeriods*period, nil); hasMajority() {
				afterTakeover++
			}
		}
	}
	return afterLag, afterTakeover
}

// mostEvents returns a number of events that runs with a probability exceed less than once in a million times.
func mostEvents(runs int, probability float64) int {
	mean := float64(runs) * probability
	return int(mean + 5*math.Sqrt(mean) + 4)
}

// Of two members behind a split, one needs the other as its successor, and as the target of its random probe. With the
// first of these given, the bound is the chance of the second. The real value is about two thirds of it.
func TestLateSignOfASplitIsAsLikelyAsDerived(t *testing.T) {
	testenv.Long(t)
	const n, runs = 16, 400
	late, _ := countLateSigns(t, amongAll, n, runs, func(c *cluster) []*testNode {
		first := c.nodes[c.rng.IntN(n)]
		next := slices.IndexFunc(c.nodes, func(other *testNode) bool { return other.key == first.peers.successorKeys()[0] })
		return []*testNode{first, c.nodes[next]}
	})
	bound := lateSignBound(n, 2) / (2.0 / (n - 1)) // that many pairs are neighbours
	t.Logf("%d of %d, and the bound is %.1f", late, runs, bound*runs)
	if late > mostEvents(runs, bound) || float64(late) < bound*runs/10 {
		t.Error("the bound is too low, or more than ten times too high")
	}
}

var allSplits = flag.Bool("all-splits", false, "simulate all splits of lateSignRows, and not a twentieth")

// lateSignRows has the bounds in percent. To compare them with simulated splits, run:
//
//	TEST_LONG=1 go test ./membership -run RandomSplits -v -all-splits
var lateSignRows = []struct {
	kind          splitKind
	n, side, runs int
	bound         string
}{
	{amongAll, 5, 2, 4000, "3.1"},
	{amongAll, 15, 7, 1000, "0.8"},
	{amongAll, 16, 2, 2000, "0.89"},
	{amongAll, 16, 8, 1000, "11"},
	{amongAll, 33, 3, 500, "1.2"},
	{amongPartners, 34, 3, 500, "2.8"},
	{amongPartners, 34, 8, 500, "0.57"},
}

func TestBoundsForALateSignOfASplit(t *testing.T) {
	for _, row := range lateSignRows {
		if got := fmt.Sprintf("%.2g", 100*row.kind.bound(row.n, row.side)); got != row.bound {
			t.Errorf("%d of %d members: %s %%, want %s %%", row.side, row.n, got, row.bound)
		}
	}
}

func TestRandomSplitsStayBelowTheBound(t *testing.T) {
	testenv.Long(t)
	for _, row := range lateSignRows {
		t.Run(fmt.Sprint(row.side, " of ", row.n, " ", row.kind.name), func(t *testing.T) {
			if !*allSplits {
				row.runs /= 20
			}
			late, later := countLateSigns(t, row.kind, row.n, row.runs, func(c *cluster) []*testNode {
				nodes := slices.Clone(c.nodes)
				c.rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
				if 2*row.side == row.n && slices.Contains(nodes[:row.side], c.nodes[0]) {
					return nodes[row.side:] // the half with the smallest ID is the larger one
				}
				return nodes[:row.side]
			})
			t.Logf("of %d splits, %d after 3 periods, %d after 4", row.runs, late, later)
			if late > mostEvents(row.runs, row.kind.bound(row.n, row.side)) {
				t.Error("that is above the bound")
			}
		})
	}
}
