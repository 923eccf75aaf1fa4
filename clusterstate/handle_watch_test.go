package clusterstate_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/clusterstate/clusterstatetest"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/testschema/gen/after"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// controls is a simulated cluster with the handles of each node.
type controls struct {
	*sim.Cluster
	t      *testing.T
	stores map[*sim.Node]*clusterstate.Store
}

func simulateControls(t *testing.T, seed uint64, nodes int, config clusterstate.Config) *controls {
	c := &controls{t: t, stores: map[*sim.Node]*clusterstate.Store{}}
	var err error
	c.Cluster, err = sim.New(sim.Options{Nodes: nodes, Seed: seed, Main: func(n *sim.Node) (err error) {
		c.stores[n], err = clusterstatetest.Open(n, config)
		return err
	}})
	c.check(err)
	t.Cleanup(c.Close)
	c.settle()
	return c
}

func (c *controls) of(n *sim.Node) *after.ControlState { return after.NewControlState(c.stores[n]) }

func (c *controls) check(errs ...error) {
	c.t.Helper()
	if err := errors.Join(errs...); err != nil {
		c.t.Fatal(err)
	}
}

func (c *controls) settle() {
	c.t.Helper()
	c.check(c.Until(func() bool { return c.Agreed() && clusterstatetest.Equal(c.Cluster)() }, 10*time.Minute))
}

// expectAfter runs for a time, and compares and empties a log.
func (c *controls) expectAfter(d time.Duration, log *[]string, want ...string) {
	c.t.Helper()
	if c.check(c.Run(d)); !slices.Equal(*log, want) {
		c.t.Fatalf("the watch has yielded %q, want %q", *log, want)
	}
	*log = nil
}

func TestWatchYieldsStateChangesAndExpiries(t *testing.T) {
	c := simulateControls(t, testenv.Seed(1), 1, clusterstate.Config{})
	n := c.Nodes()[0]
	bans := c.of(n).Bans
	var log []string
	n.Go(func() {
		for batch := range bans.Batches(t.Context(), func(key string) bool { return strings.HasPrefix(key, "a") }) {
			var text string
			for _, change := range batch {
				text += map[bool]string{false: "+", true: "-"}[change.Removed] + change.Key
			}
			log = append(log, text)
		}
	})
	const instant = 2 * time.Millisecond // an expiry is rounded up
	c.expectAfter(instant, &log, "")
	soon, late := banUntil(n.Now().Add(2500*time.Millisecond)), banUntil(n.Now().Add(time.Hour))
	c.check(c.of(n).Update(func(tx *after.ControlState) error {
		return errors.Join(tx.Bans.Set("a3", &after.Ban{}), tx.Bans.Set("a2", late), tx.Bans.Set("a1", soon), tx.Bans.Set("b", soon), tx.Bans.Set("a0", banUntil(time.Unix(0, 0))))
	}))
	c.expectAfter(instant, &log, "+a1+a2+a3")
	c.check(bans.Set("a2", late), bans.Remove("a4"), c.of(n).Signups.Add(1))
	c.expectAfter(2500*time.Millisecond-2*instant, &log)
	c.expectAfter(2*instant, &log, "-a1")
	n.ShiftClock(2 * time.Hour)
	c.expectAfter(time.Second+instant, &log, "-a2")
	n.ShiftClock(-2 * time.Hour)
	c.expectAfter(time.Second+instant, &log, "+a2")
	c.check(bans.Remove("a1"), bans.Remove("a3"))
	c.expectAfter(instant, &log, "-a3")
}

func TestSlowWatchSkipsToTheLatest(t *testing.T) {
	c := simulateControls(t, testenv.Seed(1), 1, clusterstate.Config{})
	n := c.Nodes()[0]
	control := c.of(n)
	var levels, sums []string
	n.Go(func() {
		for level, ok := range control.Level.Changes(t.Context()) {
			levels = append(levels, fmt.Sprint(int(level), ok))
			_ = n.WaitSignal(n.Context(time.Second), nil)
		}
	})
	n.Go(func() {
		for sum := range control.Signups.Changes(t.Context()) {
			sums = append(sums, fmt.Sprint(sum))
		}
	})
	c.expectAfter(time.Millisecond, &levels, "0 false")
	for _, i := range []int{0, 2, 0} {
		c.check(control.Level.Set(after.Level(i)), control.Signups.Add(int64(i)), c.Run(time.Millisecond))
	}
	c.expectAfter(time.Second, &levels, "0 true")
	c.check(control.Level.Remove(), control.Signups.Remove())
	c.expectAfter(time.Second, &levels, "0 false")
	c.expectAfter(time.Second, &sums, "0", "2", "0")
}

// runWithoutJump runs until a node's cluster time has passed evenly for d. That time jumps when the node has compared its clock.
func (c *controls) runWithoutJump(n *sim.Node, d time.Duration) {
	for clock := nodeapi.Of(n).Host.Clock(); ; {
		before := clock.Now().Earliest
		c.check(c.Run(d))
		if clock.Now().Earliest.Sub(before) == d {
			return
		}
	}
}

// Watchers that apply all changes have what All has, and equal runs are equal.
func TestWatchersFollowRandomHistories(t *testing.T) {
	testenv.Slow(t)
	run := func(t *testing.T, seed uint64) (log []string) {
		c := simulateControls(t, seed, 3, clusterstate.Config{})
		watched := map[*sim.Node]map[string]int64{}
		for _, n := range c.Nodes() {
			watched[n] = map[string]int64{}
			n.Go(func() {
				for change := range c.of(n).Bans.Changes(t.Context()) {
					log = append(log, fmt.Sprint(c.Now(), n, change.Key, change.Removed))
					if _, has := watched[n][change.Key]; change.Removed && !has {
						t.Errorf("%v: %s was removed twice", n, change.Key)
					} else if delete(watched[n], change.Key); !change.Removed {
						watched[n][change.Key] = change.Value.Until.Time().UnixMilli()
					}
				}
			})
		}
		for range 100 {
			n, key := c.Nodes()[c.Rand().IntN(3)], fmt.Sprint(c.Rand().IntN(4))
			switch c.Rand().IntN(10) {
			case 0:
				c.check(c.of(n).Bans.Remove(key))
			case 1:
				n.ShiftClock(time.Duration(c.Rand().IntN(20)-10) * time.Second)
			case 2:
				n.CutOff(4 * time.Second)
			default:
				c.check(c.of(n).Bans.Set(key, banUntil(n.Now().Add(time.Duration(c.Rand().IntN(15_000))*time.Millisecond))))
			}
			c.runWithoutJump(n, 1001*time.Millisecond)
			// A watch wakes less than a millisecond after an expiry.
			c.check(c.Until(func() bool {
				present := map[string]int64{}
				for key, ban := range c.of(n).Bans.All() {
					present[key] = ban.Until.Time().UnixMilli()
				}
				return maps.Equal(present, watched[n])
			}, 2*time.Millisecond))
		}
		return log
	}
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		if !slices.Equal(run(t, seed), run(t, seed)) {
			t.Error("two runs differ")
		}
	})
}

var watchEnds = map[string]func(context.CancelFunc, *clusterstate.Store, hearsay.AnyNode) error{
	"context": func(cancel context.CancelFunc, _ *clusterstate.Store, _ hearsay.AnyNode) error { cancel(); return nil },
	"store": func(_ context.CancelFunc, store *clusterstate.Store, _ hearsay.AnyNode) error {
		return store.Close(context.Background())
	},
	"node": func(_ context.CancelFunc, _ *clusterstate.Store, node hearsay.AnyNode) error {
		return node.LeaveAndWait(context.Background())
	},
}

// watchUntilTheEnd starts a watch without and one with an expiry. Each sends to the result when it ends.
func watchUntilTheEnd(ctx context.Context, t *testing.T, node hearsay.AnyNode, store *clusterstate.Store) chan struct{} {
	control, ended := after.NewControlState(store), make(chan struct{}, 2)
	mustWrite(t, control.Bans.Set("a", banUntil(node.Now().Add(time.Hour))))
	node.Go(func() { control.Signups.Changes(ctx)(func(int64) bool { return true }); ended <- struct{}{} })
	node.Go(func() { _ = slices.Collect(control.Bans.Changes(ctx)); ended <- struct{}{} })
	return ended
}

func TestWatchesEnd(t *testing.T) {
	for name, end := range watchEnds {
		t.Run(name+" of a simulated node", func(t *testing.T) {
			c := simulateControls(t, testenv.Seed(1), 1, clusterstate.Config{})
			n, hasEnded := c.Nodes()[0], false
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			ended := watchUntilTheEnd(ctx, t, n, c.stores[n])
			if c.check(c.Run(2500 * time.Millisecond)); len(ended) > 0 {
				t.Fatal("a watch has ended early")
			}
			n.Go(func() { mustWrite(t, end(cancel, c.stores[n], n)); hasEnded = true })
			if c.check(c.Until(func() bool { return hasEnded }, time.Minute)); len(ended) < 2 {
				t.Error("a watch goes on")
			}
		})
		t.Run(name+" of a real node", func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				network, err := memory.NewNetwork(memory.NetworkConfig{})
				mustWrite(t, err)
				node, err := hearsay.Start(t.Context(), hearsay.Config{Cluster: "test", NodeID: "a", Transport: memory.Config{Network: network}})
				if err != nil {
					t.Fatal(err)
				}
				defer node.Close()
				store, err := clusterstate.Open(node, clusterstate.Config{})
				mustWrite(t, err, store.WaitLoaded(t.Context()))
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				ended := watchUntilTheEnd(ctx, t, node, store)
				if time.Sleep(2500 * time.Millisecond); len(ended) > 0 {
					t.Fatal("a watch has ended early")
				}
				mustWrite(t, end(cancel, store, node))
				if synctest.Wait(); len(ended) < 2 {
					t.Error("a watch goes on")
				}
			})
		})
	}
}

// An update may wait. If it has begun before the state was loaded, it has decided by a part of it.
func TestUpdateThatBeginsBeforeTheStateIsLoadedFails(t *testing.T) {
	c := simulateControls(t, testenv.Seed(1), 2, clusterstate.Config{})
	n := c.Nodes()[1]
	n.Restart()
	var err error
	n.Go(func() {
		err = c.of(n).Update(func(tx *after.ControlState) error {
			return errors.Join(c.stores[n].WaitLoaded(t.Context()), tx.Flags.Set("a", true))
		})
	})
	if c.check(c.Run(time.Minute)); !errors.Is(err, clusterstate.ErrNotLoaded) || !c.stores[n].IsLoaded() {
		t.Errorf("the error is %v", err)
	}
}
