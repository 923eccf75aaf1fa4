package placementtest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/placementtest"
	"github.com/hearsay-gossip/hearsay/sim"
)

// skewed is a node whose wall clock is ahead.
type skewed struct {
	*sim.Node
	ahead time.Duration
}

func (n skewed) Now() time.Time { return n.Node.Now().Add(n.ahead) }

// startSkewed starts a cluster in which n0 has a clock that is ahead, and runs it until all shards are held.
func startSkewed(t *testing.T, nodes int, seed uint64, ahead time.Duration) *holders {
	return openHolders(t, nodes, seed, func(n *sim.Node) hearsay.AnyNode {
		if n.Index() == 0 {
			return skewed{n, ahead}
		}
		return n
	})
}

// The last member loses its shards, and gets them back. Of two members, only n0 continues alone. OneHolder compares
// the tokens.
func TestTokenRisesWhenAMemberReturns(t *testing.T) {
	testenv.Slow(t)
	const away = 20 * time.Second
	for name, fault := range map[string]func(*sim.Node, time.Duration){
		"sleep": (*sim.Node).Sleep, "pause": (*sim.Node).Pause, "cut": (*sim.Node).CutOff, "crash": (*sim.Node).CrashFor,
		"sleep in a cut": func(n *sim.Node, d time.Duration) { n.CutOff(d); n.Sleep(time.Second) },
	} {
		for _, c := range []struct {
			nodes int
			ahead time.Duration
		}{{2, 0}, {2, time.Hour}, {3, time.Hour}} {
			t.Run(fmt.Sprintf("%s, %d nodes, %v ahead", name, c.nodes, c.ahead), func(t *testing.T) {
				sim.Seeds(t, 1, func(t *testing.T, seed uint64) {
					h := startSkewed(t, c.nodes, seed, c.ahead)
					n, shard := h.Nodes()[c.nodes-1], 0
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
}

// A single member restarts with a clock that is behind. No other member has its last token.
func TestOneHolderFindsATokenThatFalls(t *testing.T) {
	var rule placementtest.OneHolder
	ahead := time.Hour
	c, err := sim.New(sim.Options{Nodes: 1, Seed: testenv.Seed(1), Main: func(n *sim.Node) error {
		shards, err := placement.Start(skewed{n, ahead}, placement.Config{Shards: 1})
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
	c.At(20*time.Second, func() { ahead = 0; c.Node("n0").Restart() })
	if err := c.Run(time.Minute); err == nil || !strings.Contains(err.Error(), "with the token") {
		t.Errorf("got %v", err)
	}
}
