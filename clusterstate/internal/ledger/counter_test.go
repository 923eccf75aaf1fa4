package ledger

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// counting is a ledger with the model of one counter: the amount of each addition that it has seen, and those that are removed.
type counting struct {
	*Ledger
	added   map[int]int64
	removed map[int]int64
}

func (c *counting) take(other *counting) {
	c.merge(other.Everything(), other.ID())
	maps.Copy(c.added, other.added)
	maps.Copy(c.removed, other.removed)
}

func (c *counting) check(t *testing.T, seed uint64, step int) {
	var got, want int64
	exists := false
	Amounts(c.Snapshot().Get(counter, ""), func(_ *Entry, amount int64) { got, exists = got+amount, true })
	for id, amount := range c.added {
		want += amount - c.removed[id]
	}
	if got != want || exists != (len(c.added) > len(c.removed)) {
		t.Fatalf("seed %d, step %d: the counter is %d, %v; want %d", seed, step, got, exists, want)
	}
}

// Resets meet chains of inheritances here far more often than in the checker.
func TestResetsFollowInheritedParts(t *testing.T) {
	testenv.Slow(t)
	for run := range uint64(*runs) {
		seed := testenv.Seed(run)
		random := rand.New(rand.NewPCG(seed, 2))
		var members [4]*counting
		for i := range members {
			members[i] = &counting{New(random.Uint64, 1<<30), map[int]int64{}, map[int]int64{}}
		}
		for step := range 300 {
			order := random.Perm(len(members))
			m, other := members[order[0]], members[order[1]]
			switch dice := random.IntN(40); {
			case dice < 18:
				m.added[step] = random.Int64()
				write(t, m.Ledger, Op{Kind: Add, Field: counter, Amount: m.added[step]})
			case dice < 19+int(seed%5):
				maps.Copy(m.removed, m.added)
				write(t, m.Ledger, Op{Kind: Remove, Field: counter})
			case dice < 27:
				m.take(other)
			case dice < 31:
				m.FoldResets(0)
			case dice < 39:
				m.take(other)
				m.Inherit(0, other.ID(), other.Head(other.ID()), false)
				other.Renew()
			default:
				forgetWhenCalm(members[:])
			}
			m.check(t, seed, step)
		}
	}
}

func forgetWhenCalm(members []*counting) {
	for _, m := range members {
		for _, other := range members {
			m.take(other)
		}
	}
	for _, m := range members {
		m.CompactSubtotals(0)
		m.Delete(m.Snapshot().UnusedResets(func(uint64) bool { return true }))
	}
}
