package nodetest_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestLargeClusterLogsDrainsTogether(t *testing.T) {
	testenv.Slow(t)
	withPatients(t, 40, func(p *patients) {
		after(10 * time.Second)
		for _, n := range p.nodes[10:] {
			if err := n.SetHealth(hearsay.HealthUnhealthy); err != nil {
				p.Fatal(err)
			}
		}
		after(75 * time.Second)
		log := p.finalLog()
		// The changes arrive within less than the time between two warnings.
		warnings := strings.Count(log, "level=WARN")
		if strings.Contains(log, "member health changed") || strings.Count(log, `level=INFO msg="members changed" node=n0 unhealthy="n`) != 1 ||
			warnings < 1 || warnings > 2 || strings.Count(log, `level=WARN msg="members stay unhealthy`) != warnings ||
			!strings.Contains(log, "and 22 more") {
			p.Errorf("the log is\n%s", log)
		}
	})
}

// n0 is on the smaller side, so that it has few live members when the others return.
func TestLargeClusterLogsASplitInFewLines(t *testing.T) {
	testenv.Long(t)
	withPatients(t, 60, func(p *patients) {
		after(10 * time.Second)
		p.split(10)
		after(30 * time.Second)
		p.network.Heal()
		after(time.Minute)
		log := p.finalLog()
		// Each of 50 members has at least three changes.
		if lines := strings.Count(log, "\n"); lines > 100 || !strings.Contains(log, "accusers=") || !strings.Contains(log, ` dead="n`) {
			p.Errorf("the log has %d lines:\n%s", lines, log)
		}
	})
}
