package clustertime

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/membership"
)

func TestNobodyIsAskedByTheWholeOfALargeCluster(t *testing.T) {
	for _, size := range []int{5, groupSize + 1, 2*groupSize - 1, 1025} {
		var ids []string
		for i := range size {
			ids = append(ids, fmt.Sprintf("n%04d", i))
		}
		askers := map[string]int{}
		for _, self := range ids {
			asked := choosePeers(slices.Clone(ids), self)
			if len(asked) != polledMembers || slices.Contains(asked, self) {
				t.Fatalf("of %d members, %s asks %v", size, self, asked)
			}
			for _, id := range asked {
				askers[id]++
			}
		}
		for id, count := range askers {
			if count >= 2*groupSize {
				t.Errorf("of %d members, %d ask %s", size, count, id)
			}
		}
	}
}

// inline runs each function at once, so nothing is left to wait for.
type inline struct{}

func (inline) Go(f func())                                       { f() }
func (inline) WaitSignal(context.Context, <-chan struct{}) error { return nil }
func (inline) WithTimeout(ctx context.Context, _ time.Duration) (context.Context, context.CancelFunc) {
	return context.WithCancel(ctx)
}

func TestMembersWithoutTheMethodOutvoteAClock(t *testing.T) {
	right, checkups := time.Unix(2e9, 0), 0
	c := New(Config{
		Scheduler:     inline{},
		ProbeInterval: time.Second,
		Clocks:        func() (membership.Instant, time.Time) { return 0, right.Add(time.Hour) },
		Ask:           func(context.Context, string, []byte) ([]byte, error) { return nil, methods.ErrNoHandler },
		Checkup: func(context.Context) (map[string]time.Time, time.Duration) {
			checkups++
			return map[string]time.Time{"a": right, "b": right}, 0
		},
	})
	for range 2 {
		now, setting := c.read()
		c.startPoll(newPoll(now, setting, "self"), []string{"a", "b"})
		if got := c.Now(); !got.IsChecked || got.Earliest.Sub(right).Abs() > time.Second || checkups != 1 {
			t.Errorf("after %d checkups, the time is %+v, want %v after one", checkups, got, right)
		}
	}
}
