package hooks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/sim"
)

// balancer records the runs of the hooks of the first node. The other nodes are web servers.
type balancer struct {
	*sim.Node
	set *Set
	// runs has for each program the event, the freshness in the variable and in the input, and the number of members.
	runs map[string][]string
}

func simulateBalancer(t *testing.T, seed uint64, servers int, hooks []Hook) (*sim.Cluster, *balancer) {
	b := &balancer{runs: map[string][]string{}}
	record := func(_ context.Context, p program.Program, job program.Job) (program.Result, error) {
		in := decode(t, job)
		run := fmt.Sprintf("%s %s %v %d", job.Variables["EVENT"], job.Variables["FRESHNESS"], in.Freshness, len(in.Members))
		b.runs[p.String()] = append(b.runs[p.String()], run)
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
	return c, b
}

func (b *balancer) requireRuns(t *testing.T, name string, want ...string) {
	t.Helper()
	if !slices.Equal(b.runs[name], want) {
		t.Errorf("%s has the runs %q, want %q", name, b.runs[name], want)
	}
}

func webHook(t *testing.T, name string, changes ...string) Hook {
	return newHook(t, settings.Hook{Program: name, Changes: changes, Members: []string{"role=web", "available"}})
}

func TestSimulatedHandlersKeepTheirMembersWithoutGossip(t *testing.T) {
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
			b.requireRuns(t, "alert")
		}
	})
}

func TestSimulatedFirstRunAfterARestartHasAllMembers(t *testing.T) {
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
