package membership

import (
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/state"
)

// claimState sends a delta of the owner's state that the owner did not write.
func (c *cluster) claimState(to, liar, owner *testNode, delta state.Delta) {
	delta.Owner, delta.Generation = owner.key, uint64(owner.Generation())
	env := &hearsayv1.Envelope{Sender: liar.key, Generation: liar.nonce, State: make([]hearsayv1.StateDelta, 1)}
	encodeState(&env.State[0], &delta)
	to.Handle(c.now, Inbound{Source: liar.at, Network: "udp", Version: 1, Envelope: env})
	c.step(to)
}

// written returns a change with a version.
func written(ch state.Change, version uint64) state.Change {
	ch.Version = version
	return ch
}

// falseStates are deltas that one datagram can carry. The owner has written version 1 to 3.
var falseStates = map[string]state.Delta{
	"erased by a greater GC version":      {To: 1000, GCVersion: 1000, LatestVersion: 1000},
	"erased by tombstones":                {From: 3, To: 5, LatestVersion: 5, Changes: []state.Change{written(without(1, ""), 4), written(without(2, "x"), 5)}},
	"changed above the latest version":    {From: 3, To: 4, LatestVersion: 4, Changes: []state.Change{written(field(1, "", "false"), 4)}},
	"changed at the latest version":       {From: 3, To: 3, LatestVersion: 3, Changes: []state.Change{written(field(2, "y", "false"), 3)}},
	"changed at an older version":         {From: 3, To: 3, LatestVersion: 3, Changes: []state.Change{written(field(1, "", "false"), 1)}},
	"a false field under a known version": {From: 3, To: 3, LatestVersion: 3, Changes: []state.Change{written(field(9, "", "false"), 2)}},
}

// A member sends false state of another one. The owner publishes its state again.
func TestOwnerReplacesFalseState(t *testing.T) {
	for name, delta := range falseStates {
		for _, receivers := range []int{1, 7} {
			t.Run(name, func(t *testing.T) {
				c := formed(t, 3400, 8, nil)
				owner, liar := c.nodes[7], c.nodes[6]
				c.write(owner, field(1, "", "a"), field(2, "x", "b"), field(2, "y", "c"))
				c.stateWithin(50*time.Millisecond, "the state is everywhere")
				c.run(3*time.Second, nil)
				for _, n := range c.nodes[:receivers] {
					c.claimState(n, liar, owner, delta)
				}
				if c.sameState() {
					t.Error("no node has accepted the false state")
				}
				took := c.stateWithin(300*time.Millisecond, "the owner's state is everywhere")
				t.Logf("took %v", took)
				for _, n := range c.nodes {
					if got := value(n, owner.cfg.ID, 1, "") + value(n, owner.cfg.ID, 2, "x") + value(n, owner.cfg.ID, 2, "y") + value(n, owner.cfg.ID, 9, ""); got != "abc" {
						t.Errorf("%s has %q", n.cfg.ID, got)
					}
				}
				c.check()
			})
		}
	}
}
