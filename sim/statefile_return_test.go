package sim_test

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestRestartDoesNotBringBackTheDeathsOfAHealedPartition(t *testing.T) {
	c, err := sim.New(sim.Options{
		Nodes: 5, Seed: testenv.Seed(1), Converged: true,
		Config: func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	n := c.Nodes()[4]
	c.At(time.Second, func() { c.Split(c.Nodes()[3:]) })
	c.At(25*time.Second, c.Heal)
	c.At(55*time.Second, func() { // before the periodic save
		n.CutOff(time.Second)
		n.Restart()
	})
	c.At(55500*time.Millisecond, func() {
		for m := range n.View().Dead() {
			t.Errorf("%s is dead", m.ID)
		}
	})
	if err := c.Run(time.Minute); err != nil {
		t.Fatal(err)
	}
}
