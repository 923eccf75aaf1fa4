package membership

import (
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// Each answer to a poll can have the verdict against the node, which ends the poll.
func TestVerdictsCauseOnePollPerGossipInterval(t *testing.T) {
	c := formed(t, 1, 6, nil)
	n := c.nodes[1]
	n.WatchContact()
	c.run(5*time.Second, nil)
	probes := 0
	c.spy = func(_ *testNode, out Outbound, _ int) {
		if out.Envelope.Probe != 0 {
			probes++
		}
	}
	verdict := n.table.Self().Record()
	verdict.Verdict = hearsayv1.VerdictDead
	for range 20 {
		c.hearsay(n, c.nodes[2], verdict)
	}
	if probes < 5 || probes > 5+inquired {
		t.Errorf("%d probes for 5 members", probes)
	}
}
