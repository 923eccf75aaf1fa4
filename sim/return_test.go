package sim_test

import (
	"errors"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// The service of a member must learn that others may have taken over its work, whatever the cause was.
func TestMemberSeesItsDeathBeforeOthersSeeItsReturn(t *testing.T) {
	testenv.Slow(t)
	const away = 25 * time.Second
	for name, fault := range map[string]func(c *sim.Cluster, n *sim.Node){
		"pause":   func(_ *sim.Cluster, n *sim.Node) { n.Pause(away) },
		"sleep":   func(_ *sim.Cluster, n *sim.Node) { n.Sleep(away) },
		"cut":     func(_ *sim.Cluster, n *sim.Node) { n.CutOff(away) },
		"one way": func(_ *sim.Cluster, n *sim.Node) { n.CutOffOneWay(away) },
		"blocked": func(c *sim.Cluster, n *sim.Node) { n.Block(); c.At(c.Now()+away, n.Unblock) },
		"split":   func(c *sim.Cluster, _ *sim.Node) { c.Split(c.Nodes()[:2]); c.At(c.Now()+away, c.Heal) },
	} {
		t.Run(name, func(t *testing.T) {
			sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
				c := startHosts(t, sim.Options{Nodes: 5, Seed: seed})
				n, out := c.Nodes()[0], time.Duration(0)
				onEvent(n, func(e hearsay.Event) {
					if returned, ok := e.(hearsay.Returned); ok {
						out = returned.Out
					}
				})
				isDead := func() bool {
					m, _ := c.Nodes()[4].View().Get(n.ID())
					return m.Status == hearsay.StatusDead
				}
				fault(c, n)
				if err := errors.Join(c.Until(isDead, away), c.Until(func() bool { return !isDead() }, 2*time.Minute)); err != nil {
					t.Fatal(err)
				}
				if out < away/2 {
					t.Errorf("the member believes that it was out for %v", out)
				}
			})
		})
	}
}

func TestReturningMemberSendsFewDatagrams(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 8, func(t *testing.T, seed uint64) {
		c := startHosts(t, sim.Options{Nodes: 6, Seed: seed})
		run(t, c, 5*time.Second)
		c.Split(c.Nodes()[:2])
		run(t, c, 18*time.Second)
		c.Heal()
		before, _ := c.Sent()
		c.Always("few datagrams", func() error {
			if now, _ := c.Sent(); now-before > 2000 {
				return errors.New("more than 2,000")
			}
			return nil
		})
		run(t, c, 10*time.Second)
	})
}
