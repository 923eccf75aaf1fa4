package clusterstate_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/testschema/gen/before"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// The schema after has further fields in the state, and the field reasons in a value. Members are upgraded one by one, rolled
// back, and upgraded again. Between two steps all of them write, and old ones change the values of new ones.
func TestUpgradeOfASchemaAndItsRollbackLoseNothing(t *testing.T) {
	testenv.Slow(t)
	for name, config := range map[string]clusterstate.Config{"in memory": {}, "with files": {File: "control.db"}} {
		t.Run(name, func(t *testing.T) {
			sim.Seeds(t, 2, func(t *testing.T, seed uint64) { testSchemaChange(simulateControls(t, seed, 3, config)) })
		})
	}
}

func testSchemaChange(c *controls) {
	isNew := map[*sim.Node]bool{}
	flags, labels, reasons, ends := map[string]bool{}, map[string]string{}, map[string][]string{}, map[string]int64{}
	end := c.Nodes()[0].Now().Add(24 * time.Hour).Unix()
	write := func(n *sim.Node) {
		end++
		key, until := fmt.Sprint(end), &wire.Timestamp{Seconds: end}
		flags[key], ends[key] = true, end
		if isNew[n] {
			control := c.of(n)
			labels[key], reasons[key] = n.ID(), []string{n.ID()}
			c.check(control.Flags.Set(key, true), control.Signups.Add(1), control.Labels.Set(key, n.ID()), control.Bans.Set(key, banUntil(until.Time(), n.ID())))
			return
		}
		control := before.NewControlState(c.stores[n])
		for key, ban := range control.Bans.All() {
			ban.Until, ends[key] = until, end
			c.check(control.Bans.Set(key, ban))
		}
		c.check(control.Flags.Set(key, true), control.Signups.Add(1), control.Bans.Set(key, &before.Ban{Until: until}))
	}
	for _, upgrades := range []bool{true, false, true} {
		for _, n := range c.Nodes() {
			for _, writer := range c.Nodes() {
				write(writer)
			}
			n.Go(func() {
				mustWrite(c.t, c.stores[n].Close(n.Context(time.Minute)), n.LeaveAndWait(n.Context(time.Minute)))
			})
			c.check(c.Until(func() bool { return !n.Running() }, 3*time.Minute))
			isNew[n] = upgrades
			n.Start()
			c.check(c.Until(func() bool { return c.stores[n].IsLoaded() }, time.Minute))
		}
	}
	c.settle()
	for _, n := range c.Nodes() {
		control := c.of(n)
		if !maps.Equal(maps.Collect(control.Flags.All()), flags) || !maps.Equal(maps.Collect(control.Labels.All()), labels) || control.Signups.Get() != int64(len(flags)) {
			c.t.Errorf("%v has %v, %v and %d", n, maps.Collect(control.Flags.All()), maps.Collect(control.Labels.All()), control.Signups.Get())
		}
		for key, end := range ends {
			if ban, ok := control.Bans.Get(key); !ok || ban.Until.Seconds != end || !slices.Equal(ban.Reasons, reasons[key]) {
				c.t.Errorf("%v: ban %s is %+v, want the end %d and the reasons %q", n, key, ban, end, reasons[key])
			}
		}
	}
}
