package membership

import (
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// A dead and a live member keep probing an address that the node no longer publishes.
func TestProbesAtAnotherAddressProveNoEndpoints(t *testing.T) {
	c := formed(t, 5801, 5, nil)
	c.crash(c.nodes[4])
	c.run(time.Minute, nil)
	n := c.startAt(5, addressOf(901), addressOf(900))
	n.RememberDead(c.now, c.nodes[0].Dead(c.now))
	c.within(time.Minute, "the check has failed", func() bool { return n.Reach().Unreached })
	for i := range uint32(30) {
		from := c.nodes[3+i%2]
		c.ask(n, from.at, hearsayv1.Envelope{Sender: from.key, Generation: from.nonce, Probe: n.key, Sequence: 1 + i})
		if !n.Reach().Unreached {
			t.Fatalf("probe %d counts as a proof", i)
		}
		c.run(period, nil)
	}
}
