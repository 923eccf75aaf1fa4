package hooks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// simulate returns a cluster whose nodes have a label n and a hook. handler returns the program of a process.
func simulate(t *testing.T, options sim.Options, entry settings.Hook, handler func(*sim.Node) func(input) error) *sim.Cluster {
	options.Config = func(int) hearsay.Config { return hearsay.Config{Labels: map[string]string{"n": "0"}} }
	options.Main = func(n *sim.Node) error {
		handle := handler(n)
		NewSet(t.Context(), n, func(_ context.Context, _ program.Program, job program.Job) (program.Result, error) {
			return program.Result{}, handle(decode(t, job))
		}).Replace([]Hook{newHook(t, entry)})
		return nil
	}
	c, err := sim.New(options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestSimulatedChangedLabelStartsSixteenHandlersWithinHalfASecond(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		started := map[string]bool{}
		c := simulate(t, sim.Options{Nodes: 16, Seed: seed}, settings.Hook{Changes: []string{"labels"}}, func(n *sim.Node) func(input) error {
			return func(in input) error {
				if len(in.Changes) > 0 {
					started[n.ID()] = true
				}
				return nil
			}
		})
		if err := c.Run(10 * time.Second); err != nil {
			t.Fatal(err)
		}
		for _, n := range c.Nodes()[:5] {
			clear(started)
			if err := errors.Join(n.Metadata().SetLabelsEntry("n", "1"), c.Until(func() bool { return len(started) == 16 }, 500*time.Millisecond), c.Run(2*time.Second)); err != nil {
				t.Fatalf("%d handlers have started: %v", len(started), err)
			}
		}
	})
}

// A program keeps a table from the changes alone. It is slow, and often fails. The table must equal the members of each
// input, and in the end those of the node.
func TestSimulatedChangesLeadToTheMembersUnderFaults(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		describe := func(m members.Member) string { return fmt.Sprint(m.Generation, m.Labels, m.Health) }
		tableOf := func(all []members.Member) map[string]string {
			table := map[string]string{}
			for _, m := range all {
				table[m.ID] = describe(m)
			}
			return table
		}
		tables, mayFail := map[string]map[string]string{}, true
		c := simulate(t, sim.Options{Nodes: 6, Seed: seed}, settings.Hook{Members: []string{"available"}}, func(n *sim.Node) func(input) error {
			return func(in input) error {
				_ = n.WaitSignal(n.Context(time.Duration(1+n.Rand().IntN(3000))*time.Millisecond), nil)
				if n.Err() != nil || mayFail && n.Rand().IntN(3) == 0 {
					return errors.New("failed")
				}
				if in.IsStart {
					tables[n.ID()] = tableOf(in.Members)
				}
				table := tables[n.ID()]
				for _, c := range in.Changes {
					if table[c.Member.ID] = describe(c.Member); c.Has("left") || c.Has("died") {
						delete(table, c.Member.ID)
					}
				}
				if want := tableOf(in.Members); !maps.Equal(table, want) {
					t.Errorf("%s: the changes %+v lead to\n%v, want\n%v", n.ID(), in.Changes, table, want)
				}
				return nil
			}
		})
		write := func(n *sim.Node, d time.Duration) {
			if n.Running() {
				_ = n.Metadata().SetLabelsEntry("n", strconv.Itoa(int(d%3)))
				_ = n.SetHealth(hearsay.Health(d % 4))
			}
		}
		c.Disturb(5*time.Minute, (*sim.Node).CrashFor, (*sim.Node).CutOff, write, write)
		c.Disturb(5*time.Minute, write)
		err := errors.Join(c.Run(5*time.Minute), c.Until(func() bool { return c.Agreed() }, 10*time.Minute))
		mayFail = false
		if err := errors.Join(err, c.Run(maxPause+10*time.Second)); err != nil {
			t.Fatal(err)
		}
		for _, n := range c.Nodes() {
			var available []members.Member
			for m := range n.Members() {
				if metadata, _ := n.Metadata().Of(m.ID); m.Available() {
					available = append(available, members.Describe(m, metadata))
				}
			}
			if want := tableOf(available); !maps.Equal(tables[n.ID()], want) {
				t.Errorf("the program of %s has\n%v, want\n%v", n.ID(), tables[n.ID()], want)
			}
		}
	})
}

func TestDelayedHandlerFollowsTheHealthOfAService(t *testing.T) {
	sim.Seeds(t, 1, func(t *testing.T, seed uint64) {
		var runs []string
		c, err := sim.New(sim.Options{Nodes: 1, Seed: seed, Main: func(n *sim.Node) error {
			set := NewSet(t.Context(), n, func(_ context.Context, _ program.Program, job program.Job) (program.Result, error) {
				runs = append(runs, fmt.Sprint(job.Variables["EVENT"], ":", len(decode(t, job).Members)))
				return program.Result{}, nil
			})
			set.DelayStart(func(context.Context) { _ = n.WaitSignal(n.Context(15*time.Second), nil) })
			set.Replace([]Hook{newHook(t, settings.Hook{Members: []string{"service=web"}})})
			return n.UpdateServices(map[string]string{"web": "80"})
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		for _, health := range []hearsay.Health{hearsay.HealthUnhealthy, hearsay.HealthHealthy, hearsay.HealthDegraded, hearsay.HealthUnhealthy} {
			if err := errors.Join(c.Nodes()[0].SetServiceHealth("web", health), c.Run(10*time.Second)); err != nil {
				t.Fatal(err)
			}
		}
		if got, want := fmt.Sprint(runs), "[start:1 health:1 left services health:0]"; got != want {
			t.Errorf("the runs are %s, want %s", got, want)
		}
	})
}
