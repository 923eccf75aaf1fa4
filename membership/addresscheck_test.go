package membership

import (
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// The dead member receives nothing, so it keeps probing an address that the node no longer publishes.
func TestProbesOfADeadMemberProveNoEndpoints(t *testing.T) {
	c := formed(t, 5801, 5, nil)
	deaf := c.nodes[4]
	c.crash(deaf)
	c.run(time.Minute, nil)
	n := c.startAt(5, addressOf(901), addressOf(900))
	n.RememberDead(c.now, c.nodes[0].Dead(c.now))
	c.within(time.Minute, "the check has failed", func() bool { return n.Reach().Unreached })
	for i := range uint32(30) {
		c.ask(n, deaf.at, hearsayv1.Envelope{Sender: deaf.key, Generation: deaf.nonce, Probe: n.key, Sequence: 1 + i})
		if !n.Reach().Unreached {
			t.Fatalf("probe %d counts as a proof", i)
		}
		c.run(period, nil)
	}
}
