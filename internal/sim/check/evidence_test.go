package check

import (
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
)

// unanswered is the rule for nodes that seem to receive no answer.
type unanswered struct{ *evidence }

func (unanswered) Received(*sim.Cluster, *sim.Node, transport.Inbound) error { return nil }

func TestVerdictWithoutAnswersBreaksRule(t *testing.T) {
	for breaks, rule := range map[bool]any{false: &evidence{}, true: unanswered{&evidence{}}} {
		c, err := sim.New(sim.Options{Nodes: 5, Seed: testenv.Seed(1), Checkers: only("evidence", rule)})
		if err != nil {
			t.Fatal(err)
		}
		c.At(10*time.Second, sim.Fault{Name: "block", Apply: func(c *sim.Cluster) error { c.Nodes()[1].Block(); return nil }})
		err = c.Run(30 * time.Second)
		if breaks != (err != nil) || breaks && !strings.Contains(err.Error(), "with answers in only 0 periods") {
			t.Errorf("%T: got %v", rule, err)
		}
	}
}
