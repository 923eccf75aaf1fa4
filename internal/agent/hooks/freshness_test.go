package hooks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// balancer records the runs of the hooks of the first node. The other nodes are web servers.
type balancer struct {
	*sim.Node
	set *Set
	// runs has for each program the event, the freshness in the variable and in the input, and the number of members.
	runs map[string][]string
	// changes has the kinds of changes for each program and member, as in "alert n1".
	changes map[string][]string
}

func simulateBalancer(t *testing.T, seed uint64, servers int, hooks []Hook) (*sim.Cluster, *balancer) {
	b := &balancer{runs: map[string][]string{}, changes: map[string][]string{}}
	record := func(_ context.Context, p program.Program, job program.Job) (program.Result, error) {
		in := decode(t, job)
		run := fmt.Sprintf("%s %s %v %d", job.Variables["EVENT"], job.Variables["FRESHNESS"], in.Freshness, len(in.Members))
		b.runs[p.String()] = append(b.runs[p.String()], run)
		for _, c := range in.Changes {
			key := p.String() + " " + c.Member.ID
			b.changes[key] = append(b.changes[key], c.Kinds...)
		}
		return program.Result{}, nil
	}
	c, err := sim.New(sim.Options{
		Nodes: servers + 1, Seed: seed,
		Config: func(i int) hearsay.Config {
			if i == 0 {
				return hearsay.Config{}
			}
			return hearsay.Config{Roles: []string{"web"}}
		},
		Main: func(n *sim.Node) error {
			if len(n.Metadata().Own().Roles) == 0 {
				b.Node, b.set = n, NewSet(t.Context(), n, record)
				b.set.Replace(hooks)
			}
			return nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	if err := c.Run(time.Minute); err != nil {
		t.Fatal(err)
	}
	clear(b.runs)
	clear(b.changes)
	return c, b
}

func (b *balancer) requireRuns(t *testing.T, name string, want ...string) {
	t.Helper()
	if !slices.Equal(b.runs[name], want) {
		t.Errorf("%s has the runs %q, want %q", name, b.runs[name], want)
	}
}

func (b *balancer) forget(t *testing.T, id string) {
	machine := nodecore.Of(b.Node)
	wasDead := machine.Coordinator.Forget(0, id) // its clock never goes back
	if !wasDead {
		t.Fatalf("%s is not dead", id)
	}
}

func webHook(t *testing.T, name string, changes ...string) Hook {
	return newHook(t, settings.Hook{Program: name, Changes: changes, Members: []string{"role=web", "available"}})
}

func TestSimulatedHandlersKeepTheirMembersWithoutGossip(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		for _, servers := range []int{1, 3, 12} {
			hooks := []Hook{webHook(t, "update"), webHook(t, "alert", "died")}
			c, b := simulateBalancer(t, seed, servers, hooks)
			b.CutOff(2 * time.Minute)
			err := c.Run(time.Minute)
			b.set.Replace(append(hooks, webHook(t, "reloaded")))
			if err := errors.Join(err, c.Run(3*time.Minute)); err != nil {
				t.Fatal(err)
			}
			stale, current := fmt.Sprint(" stale stale ", servers), fmt.Sprint(" current current ", servers)
			b.requireRuns(t, "update", "freshness"+stale, "freshness"+current)
			b.requireRuns(t, "reloaded", "start"+stale, "freshness"+current)
			b.requireRuns(t, "alert", "died"+stale)
		}
	})
}

func TestSimulatedFirstRunAfterARestartHasAllMembers(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		for _, servers := range []int{2, 19} {
			c, b := simulateBalancer(t, seed, servers, []Hook{webHook(t, "update")})
			b.CrashFor(time.Minute)
			if err := c.Run(2 * time.Minute); err != nil {
				t.Fatal(err)
			}
			b.requireRuns(t, "update", fmt.Sprint("start current current ", servers))
		}
	})
}

func TestSimulatedHandlersGetEachDeathOnceWhenMostHostsLosePower(t *testing.T) {
	testenv.Slow(t)
	for _, size := range []struct{ lost, all int }{{1, 2}, {2, 3}, {3, 5}, {5, 8}} {
		for _, end := range []string{"forget", "return"} {
			t.Run(fmt.Sprint(size.lost, " of ", size.all, ", ", end), func(t *testing.T) {
				sim.Seeds(t, 3, func(t *testing.T, seed uint64) { testPowerCut(t, seed, size.lost, size.all-1, end) })
			})
		}
	}
}

func testPowerCut(t *testing.T, seed uint64, losses, servers int, end string) {
	hooks := []Hook{webHook(t, "alert", "died"), webHook(t, "list", "joined", "left", "died")}
	c, b := simulateBalancer(t, seed, servers, hooks)
	lost := c.Nodes()[1 : 1+losses]
	run := func() {
		if err := c.Run(40 * time.Second); err != nil {
			t.Fatal(err)
		}
	}
	wantChanges := func(name string, want ...string) {
		t.Helper()
		for _, n := range lost {
			got := b.changes[name+" "+n.ID()]
			if !slices.Equal(got, want) {
				t.Fatalf("%s has got %q for %v, want %q", name, got, n, want)
			}
		}
	}
	wantList := func(suffix string) {
		t.Helper()
		runs := b.runs["list"]
		if !strings.HasSuffix(runs[len(runs)-1], suffix) {
			t.Fatalf("the runs are %q, want %q in the end", runs, suffix)
		}
	}

	for _, n := range lost {
		n.Crash()
	}
	run()
	wantChanges("alert", "died")
	wantList(fmt.Sprint("stale stale ", servers))
	alerts := slices.Clone(b.runs["alert"])
	b.set.Replace(append(hooks, webHook(t, "reloaded", "died")))
	run()

	for _, n := range lost {
		if end == "return" {
			n.Start()
		} else {
			b.forget(t, n.ID())
		}
		run()
	}
	b.requireRuns(t, "alert", alerts...)
	wantChanges("reloaded", "died")
	if end == "forget" {
		wantChanges("list", "died")
		wantList(fmt.Sprint(" ", servers-losses))
		return
	}
	wantChanges("list", "died", "joined")
	wantList(fmt.Sprint(" ", servers))
	for _, n := range lost {
		n.Crash()
	}
	run()
	wantChanges("alert", "died", "died")
}

// The isolated hosts learn at the heal that they were declared dead, and step out for a moment.
func TestSimulatedHealOfIsolatedHostsCausesNoDeaths(t *testing.T) {
	testenv.Slow(t)
	for _, size := range []struct{ isolated, all int }{{1, 2}, {1, 3}, {2, 3}, {2, 5}, {3, 5}, {5, 8}} {
		t.Run(fmt.Sprint(size.isolated, " of ", size.all), func(t *testing.T) {
			sim.Seeds(t, 5, func(t *testing.T, seed uint64) { testHeal(t, seed, size.isolated, size.all) })
		})
	}
}

func testHeal(t *testing.T, seed uint64, isolated, all int) {
	hooks := []Hook{webHook(t, "alert", "died", "joined"), webHook(t, "failover")}
	isHealed := false
	// dead has the members that are dead for a handler, as in "n1 for alert at n0".
	dead := map[string]bool{}
	start := func(n *sim.Node) error {
		record := func(_ context.Context, p program.Program, job program.Job) (program.Result, error) {
			in := decode(t, job)
			for _, c := range in.Changes {
				key := fmt.Sprintf("%s for %v at %s", c.Member.ID, p, n.ID())
				switch {
				case c.Has("joined"):
					delete(dead, key)
				case isHealed:
					t.Errorf("the heal causes %q of %s, in a %v view", c.Kinds, key, in.Freshness)
				case c.Has("died"):
					dead[key] = true
				}
			}
			return program.Result{}, nil
		}
		NewSet(t.Context(), n, record).Replace(hooks)
		return nil
	}
	web := func(int) hearsay.Config { return hearsay.Config{Roles: []string{"web"}} }
	c, err := sim.New(sim.Options{Nodes: all, Seed: seed, Config: web, Main: start})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	const phase = 25 * time.Second
	run := func() {
		if err := c.Run(phase); err != nil {
			t.Fatal(err)
		}
	}

	run()
	for _, n := range c.Nodes()[:isolated] {
		n.CutOff(phase)
	}
	run()
	if len(dead) == 0 {
		t.Fatal("no handler has got a death")
	}
	isHealed = true
	run()
	if len(dead) > 0 {
		t.Errorf("these have not joined again: %v", dead)
	}
}
