package placementtest_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/placementtest"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

// The last member loses its shards, and gets them back. OneHolder compares the tokens.
func TestTokenRisesWhenAMemberReturns(t *testing.T) {
	testenv.Slow(t)
	const away = 20 * time.Second
	for name, fault := range map[string]func(*sim.Node, time.Duration){
		"sleep": (*sim.Node).Sleep, "pause": (*sim.Node).Pause, "cut": (*sim.Node).CutOff, "crash": (*sim.Node).CrashFor,
		"sleep in a cut": func(n *sim.Node, d time.Duration) { n.CutOff(d); n.Sleep(time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			sim.Seeds(t, 1, func(t *testing.T, seed uint64) {
				h := startHolders(t, 3, seed)
				h.Node("n0").ShiftClock(time.Hour)
				n, shard := h.Node("n2"), 0
				for h.holder(shard) != n {
					shard++
				}
				fault(n, away)
				h.await(away, func() bool { return h.holder(shard) != nil && h.holder(shard) != n })
				h.await(away+time.Minute, func() bool { return h.areAllHeld() && h.holder(shard) == n })
			})
		})
	}
}

// A single member restarts with a clock that is behind. Its quorum has no file with the last token.
func TestOneHolderFindsATokenThatFalls(t *testing.T) {
	var rule placementtest.OneHolder
	shift := time.Hour
	c, err := sim.New(sim.Options{Nodes: 1, Seed: testenv.Seed(1), Main: func(n *sim.Node) error {
		n.ShiftClock(shift)
		group, err := quorum.Start(n, quorum.Config{Expect: 1, Ephemeral: true})
		if err != nil {
			return err
		}
		shards, err := placement.Start(n, placement.Config{Shards: 1, Quorum: group})
		if err != nil {
			return err
		}
		rule.Add(n, shards)
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.Always("one holder", rule.Check)
	c.At(20*time.Second, func() { shift = -time.Hour; c.Node("n0").Restart() })
	if err := c.Run(time.Minute); err == nil || !strings.Contains(err.Error(), "with the token") {
		t.Errorf("got %v", err)
	}
}
