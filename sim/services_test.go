package sim_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// portsOf returns the services of a member with their ports.
func portsOf(m hearsay.Member) (text string) {
	for _, s := range m.Services {
		text += fmt.Sprintf("%s=%d ", s.Name, s.Address.Port())
	}
	return text
}

// awaitShown waits until all running nodes show a member in some way.
func awaitShown(t *testing.T, c *sim.Cluster, n *sim.Node, isRight func(hearsay.Member) bool) {
	t.Helper()
	differs := func(other *sim.Node) bool { m, _ := other.View().Get(n.ID()); return other.Running() && !isRight(m) }
	if err := c.Until(func() bool { return !slices.ContainsFunc(c.Nodes(), differs) }, 5*time.Minute); err != nil {
		t.Fatal(err)
	}
}

func TestServicesChangeWhileANodeRuns(t *testing.T) {
	c := start(t, sim.Options{Nodes: 4, Seed: testenv.Seed(1), Config: func(i int) hearsay.Config {
		if i == 3 {
			return hearsay.Config{Observer: true}
		}
		return hearsay.Config{Services: map[string]string{"http": "80", "old": "81"}}
	}})
	n, other, observer := c.Nodes()[1], c.Nodes()[2], c.Nodes()[3]
	awaitShown(t, c, n, hearsay.Member.Available)
	var inRoster, inEvent string
	other.Go(func() {
		rosters, _ := hearsay.Rosters(other.Context(time.Hour), other, other.Metadata())
		for roster := range rosters {
			if m, _ := roster.Get(n.ID()); slices.Contains(roster.Changed(), n.ID()) {
				inRoster = portsOf(m.Member)
			}
		}
	})
	other.Go(func() {
		for event := range other.Events(other.Context(time.Hour), 0) {
			update, _ := event.(hearsay.TopologyUpdated)
			for _, m := range update.Changed {
				if m.ID == n.ID() {
					inEvent = portsOf(m)
				}
			}
		}
	})
	generation := n.Generation()
	if err := n.UpdateServices(map[string]string{"grpc": ":90", "old": ""}); err != nil {
		t.Fatal(err)
	}
	for want, changes := range map[string]map[string]string{
		"cannot reach a":         {"http": "", "a": "no port"},
		"can have 1000 services": manyServices(1000),
	} {
		if err := n.UpdateServices(changes); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", changes, err, want)
		}
	}
	const want = "grpc=90 http=80 "
	awaitShown(t, c, n, func(m hearsay.Member) bool {
		return portsOf(m) == want && m.Generation == generation && inRoster == want && inEvent == want
	})
	if err := observer.UpdateServices(map[string]string{"a": "1"}); !errors.Is(err, hearsay.ErrObserver) {
		t.Errorf("an observer: %v", err)
	}
	n.Crash()
	if err := n.UpdateServices(nil); !errors.Is(err, hearsay.ErrClosed) {
		t.Errorf("after a crash: %v", err)
	}
	n.Start()
	awaitShown(t, c, n, func(m hearsay.Member) bool { return portsOf(m) == "http=80 old=81 " })
}

// The record and the state of a member travel separately, so with losses the record often arrives first.
func TestNodeThatStartsUnhealthyIsNeverShownAsAvailable(t *testing.T) {
	isHealthy := false
	c := start(t, sim.Options{
		Nodes: 12, Seed: testenv.Seed(1), Link: sim.Link{Latency: time.Millisecond, Loss: 0.2}, StartSpread: 5 * time.Second,
		Config: func(int) hearsay.Config { return hearsay.Config{Health: hearsay.HealthUnhealthy} },
		Main: func(n *sim.Node) error {
			n.Go(func() {
				for view := range n.Views(n.Context(time.Hour)) {
					for m := range view.Members() {
						if m.Available() && !isHealthy {
							t.Errorf("%v shows %s as available", n, m.ID)
							return
						}
					}
				}
			})
			return nil
		},
	})
	for _, n := range c.Nodes() {
		awaitShown(t, c, n, func(m hearsay.Member) bool { return m.Status == hearsay.StatusUp })
	}
	isHealthy = true
	for i, health := range []hearsay.Health{hearsay.HealthHealthy, hearsay.HealthUnreported} {
		if err := c.Nodes()[i].SetHealth(health); err != nil {
			t.Fatal(err)
		}
		awaitShown(t, c, c.Nodes()[i], func(m hearsay.Member) bool { return m.Available() && m.Health == health })
	}
}
