package clusterstate_test

import (
	"maps"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// forOneWrongClock runs a test on three members with files. The clock of n1 has jumped, or has been wrong since its start.
func forOneWrongClock(t *testing.T, test func(t *testing.T, c *controls)) {
	for _, shift := range []time.Duration{-2 * time.Hour, 2 * time.Hour} {
		t.Run("jump of "+shift.String(), func(t *testing.T) {
			c := simulateControls(t, testenv.Seed(1), 3, clusterstate.Config{File: "state.db"})
			c.Node("n1").ShiftClock(shift)
			test(t, c)
		})
		t.Run("start with "+shift.String(), func(t *testing.T) {
			c := simulateControls(t, testenv.Seed(1), 3, clusterstate.Config{File: "state.db"})
			n, isLoaded := c.Node("n1"), false
			n.ShiftClock(shift)
			n.Restart()
			c.check(c.Run(0))
			n.Go(func() { isLoaded = c.stores[n].WaitLoaded(n.Context(time.Minute)) == nil })
			c.check(c.Until(func() bool { return isLoaded }, time.Minute))
			test(t, c)
		})
	}
}

func TestOneWrongClockNeitherEndsNorProlongsABan(t *testing.T) {
	forOneWrongClock(t, func(t *testing.T, c *controls) {
		for _, n := range c.Nodes() {
			c.check(c.of(n).Bans.Set(n.ID(), banUntil(n.Now().Add(time.Minute))))
		}
		expect := func(after time.Duration, bans int) {
			c.check(c.Run(after))
			for _, n := range c.Nodes() {
				if got := len(maps.Collect(c.of(n).Bans.All())); got != bans {
					t.Errorf("at %v, %v has %d bans, want %d", c.Now(), n, got, bans)
				}
			}
		}
		expect(58*time.Second, 3)
		expect(4*time.Second, 0)
	})
}

func TestLastWriteWinsDespiteOneWrongClock(t *testing.T) {
	forOneWrongClock(t, func(t *testing.T, c *controls) {
		right, wrong := c.Node("n0"), c.Node("n1")
		write := func(n *sim.Node, key, value string) { c.check(c.of(n).Labels.Set(key, value)) }
		wrong.CutOff(time.Minute)
		write(right, "a", "first")
		write(wrong, "b", "first")
		c.check(c.Run(30 * time.Second))
		write(wrong, "a", "last")
		write(right, "b", "last")
		c.check(c.Run(time.Minute))
		c.settle()
		for _, key := range []string{"a", "b"} {
			if got, _ := c.of(right).Labels.Get(key); got != "last" {
				t.Errorf("%s is %q", key, got)
			}
		}
	})
}

func TestTiedClocksEndNoBanEarly(t *testing.T) {
	for _, shift := range []time.Duration{-2 * time.Hour, 2 * time.Hour} {
		t.Run(shift.String(), func(t *testing.T) {
			c := simulateControls(t, testenv.Seed(1), 2, clusterstate.Config{File: "state.db"})
			right, wrong := c.Node("n0"), c.Node("n1")
			wrong.ShiftClock(shift)
			right.Restart()
			wrong.Restart()
			c.settle()
			for _, n := range c.Nodes() {
				c.check(c.of(n).Bans.Set(n.ID(), banUntil(n.Now().Add(time.Hour))))
			}
			expectBans := func() {
				t.Helper()
				c.check(c.Run(3 * time.Minute))
				for _, n := range c.Nodes() {
					if bans := maps.Collect(c.of(n).Bans.All()); len(bans) != 2 {
						t.Errorf("at %v, %v has the bans %v", c.Now(), n, bans)
					}
				}
			}
			expectBans()
			wrong.ShiftClock(-shift) // that ends the tie
			expectBans()
		})
	}
}
