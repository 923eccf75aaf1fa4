package sim_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func manyServices(count int) map[string]string {
	services := map[string]string{}
	for i := range count {
		services[fmt.Sprintf("billing-backend-%03d", i)] = fmt.Sprint(8000 + i)
	}
	return services
}

func machineOf(n *sim.Node) *nodecore.Machine {
	return nodecore.Of(n)
}

func succeed(t *testing.T, results ...error) {
	t.Helper()
	if err := errors.Join(results...); err != nil {
		t.Fatal(err)
	}
}

func TestUnhealthyServiceLeavesTheOthersAvailable(t *testing.T) {
	c := start(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Config: func(int) hearsay.Config {
		return hearsay.Config{Services: map[string]string{"web": "80", "db": "81"}}
	}})
	n, other := c.Nodes()[1], c.Nodes()[2]
	var inRoster string
	other.Go(func() {
		rosters, _ := hearsay.Rosters(other.Context(time.Hour), other, other.Metadata())
		for roster := range rosters {
			m, _ := roster.Get(n.ID())
			inRoster = fmt.Sprint(portsOf(m.Member), m.ServiceHealth)
		}
	})
	for _, step := range []struct {
		health hearsay.Health
		want   string
	}{
		{hearsay.HealthUnhealthy, "db=81 map[web:unhealthy]"},
		{hearsay.HealthDegraded, "db=81 web=80 map[web:degraded]"},
		{hearsay.HealthHealthy, "db=81 web=80 map[web:healthy]"},
		{hearsay.HealthUnreported, "db=81 web=80 map[]"},
	} {
		succeed(t, n.SetServiceHealth("web", step.health))
		awaitShown(t, c, n, func(m hearsay.Member) bool {
			return m.Available() && fmt.Sprint(portsOf(m), m.ServiceHealth) == step.want && inRoster == step.want
		})
	}
	if n.SetServiceHealth("", hearsay.HealthUnhealthy) == nil {
		t.Error("a service without a name has got a health")
	}
}

// The list takes several datagrams, and is replaced while it travels.
func TestNodeThatJoinsHasAllServicesInItsFirstRoster(t *testing.T) {
	testenv.Slow(t)
	const count, failed = 300, "billing-backend-000"
	checked := 0
	c := start(t, sim.Options{
		Nodes: 4, Seed: testenv.Seed(1), Link: sim.Link{Latency: 5 * time.Millisecond, Loss: 0.15},
		Config: func(i int) hearsay.Config {
			if i != 1 {
				return hearsay.Config{Observer: i == 3}
			}
			return hearsay.Config{Services: manyServices(count), ServiceHealth: map[string]hearsay.Health{failed: hearsay.HealthUnhealthy}}
		},
	})
	host := c.Nodes()[1]
	awaitShown(t, c, host, hearsay.Member.Available)
	host.Go(func() {
		for i := 0; host.SetServiceHealth("billing-backend-001", hearsay.HealthHealthy+hearsay.Health(i%2)) == nil; i++ {
			_ = host.WaitSignal(host.Context(100*time.Millisecond), nil)
		}
	})
	for round := range 30 {
		n := c.Nodes()[2+round%2]
		n.Crash()
		n.Start()
		n.Go(func() {
			rosters, _ := hearsay.Rosters(n.Context(time.Hour), n, n.Metadata())
			for roster := range rosters {
				m, _ := roster.Get(host.ID())
				if _, isOffered := m.Service(failed); isOffered || len(m.Services) != count-1 {
					t.Errorf("round %d: %v has %d services; the failed one: %v", round, n, len(m.Services), isOffered)
				}
				checked++
				return
			}
		})
		succeed(t, c.Until(func() bool { return checked > round }, 5*time.Minute))
	}
}

func TestServicesKeepTheirRoomInTheRecord(t *testing.T) {
	const first = "the-first-service-has-a-long-name"
	services := manyServices(100)
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1), Config: func(int) hearsay.Config {
		all := maps.Clone(services)
		all[first] = "80"
		return hearsay.Config{Services: all}
	}})
	n := c.Nodes()[1]
	expect := func(when string, count int, want bool) {
		t.Helper()
		awaitShown(t, c, n, func(m hearsay.Member) bool {
			return m.Available() && m.Generation == n.Generation() && len(m.Services) == count
		})
		record := machineOf(n).Coordinator.Table().Self().Services()
		if slices.ContainsFunc(record, func(s hearsay.Service) bool { return s.Name == first }) != want {
			t.Errorf("%s, the record has %v", when, record)
		}
	}
	expect("at the start", 101, false)
	for name := range services {
		services[name] = ""
	}
	succeed(t, n.UpdateServices(services), n.SetServiceHealth(first, hearsay.HealthUnhealthy))
	expect("while it is unhealthy", 0, false)
	succeed(t, n.UpdateServices(manyServices(100)), n.SetServiceHealth(first, hearsay.HealthHealthy))
	expect("with shorter names", 101, true)
}

func TestNodeHasAThousandServices(t *testing.T) {
	for _, form := range []string{"%d", "%064d"} {
		services := map[string]string{}
		for i := range 1000 {
			services[fmt.Sprintf(form, i)] = "1"
		}
		c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1), Config: func(int) hearsay.Config { return hearsay.Config{Services: services} }})
		awaitShown(t, c, c.Nodes()[1], func(m hearsay.Member) bool { return len(m.Services) == 1000 })
	}
}

func TestApplicationAndOperatorDoNotUndoEachOther(t *testing.T) {
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1), Config: func(int) hearsay.Config {
		return hearsay.Config{Services: map[string]string{"web": "80"}, Health: hearsay.HealthDegraded}
	}})
	n := c.Nodes()[1]
	awaitShown(t, c, n, hearsay.Member.Available)
	operate := machineOf(n).SetOperatorHealth
	expect := func(want string, results ...error) {
		t.Helper()
		succeed(t, results...)
		awaitShown(t, c, n, func(m hearsay.Member) bool { return fmt.Sprint(m.Health, m.ServiceHealth["web"]) == want })
	}
	expect("unhealthy unreported", operate("", hearsay.HealthUnhealthy))
	expect("degraded unreported", operate("", hearsay.HealthUnreported))
	expect("unhealthy unreported", operate("", hearsay.HealthUnhealthy), n.SetHealth(hearsay.HealthHealthy))
	expect("healthy unreported", operate("", hearsay.HealthUnreported))
	expect("unhealthy unreported", operate("", hearsay.HealthUnhealthy), n.Metadata().SetHealth(0))
	expect("unreported unreported", operate("", hearsay.HealthUnreported))
	expect("unhealthy unreported", operate("", hearsay.HealthUnhealthy), n.SetHealth(hearsay.HealthUnhealthy), operate("", hearsay.HealthHealthy))
	expect("unhealthy unhealthy", operate("web", hearsay.HealthUnhealthy), n.SetServiceHealth("web", hearsay.HealthDegraded))
	expect("unhealthy degraded", operate("web", hearsay.HealthHealthy))
}

func TestServiceWithoutAnAvailableMemberIsAFinding(t *testing.T) {
	c := start(t, sim.Options{Nodes: 4, Seed: testenv.Seed(1), Config: func(i int) hearsay.Config {
		return hearsay.Config{Services: []map[string]string{nil, nil, {"web": "80", "db": "81"}, {"web": "80"}}[i]}
	}})
	n, both, web := c.Nodes()[0], c.Nodes()[2], c.Nodes()[3]
	awaitShown(t, c, web, hearsay.Member.Available)
	expect := func(want string, results ...error) {
		t.Helper()
		succeed(t, results...)
		var got string
		if c.Until(func() bool {
			got = ""
			findings, _ := n.Findings()
			for _, f := range findings {
				if f.Kind == "service_unavailable" {
					got += fmt.Sprint(strings.TrimPrefix(f.Problem, "no available member offers the service "), len(f.Nodes))
				}
			}
			return got == want
		}, time.Minute) != nil {
			t.Fatalf("the services and their numbers of members are %q, want %q", got, want)
		}
	}
	expect("db1", both.SetHealth(hearsay.HealthUnhealthy))
	expect("db1web2", web.SetServiceHealth("web", hearsay.HealthUnhealthy))
	expect("", both.SetHealth(hearsay.HealthDegraded))
	both.Crash()
	awaitShown(t, c, both, func(m hearsay.Member) bool { return m.Status == hearsay.StatusDead })
	expect("db1web2")
}
