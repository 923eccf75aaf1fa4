package shardedtest

import (
	"context"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/sim"
)

// Loss has the shares of the packets that a member loses in each direction.
type Loss struct{ In, Out float64 }

// RunLossy is Run with other faults: for each loss, the link of the first owner of the busiest key is lossy for a time.
// stepOuts counts the absences that members have attributed to their link.
func RunLossy(options Options, d time.Duration, losses ...Loss) (summary Summary, stepOuts int, err error) {
	r := newRun(options)
	r.size, r.hasAccidents = max(r.size, 3), true
	r.Start = func(m *Member) (Client, error) {
		m.Node.Go(func() {
			for e := range m.Node.Events(context.Background(), 0) {
				if returned, ok := e.(hearsay.Returned); ok && returned.Reason == hearsay.AbsencePacketLoss {
					stepOuts++
				}
			}
		})
		return options.Start(m)
	}
	summary, err = r.check(func() {
		if len(losses) > 0 {
			r.faults.loseShares(r.referee.owners[r.shardOf(r.Keys[0])][0].member, d, losses[0])
			losses = losses[1:]
		}
	})
	return summary, stepOuts, err
}

func (f *faults) loseShares(m *Member, d time.Duration, loss Loss) {
	f.note("%v loses %+v for %v", m.Node, loss, d)
	f.referee.noteHarm(m.host, disturbed)
	f.cluster.SetLink(nil, m.Node, sim.Link{Latency: f.link.Latency, Loss: loss.In})
	f.cluster.SetLink(m.Node, nil, sim.Link{Latency: f.link.Latency, Loss: loss.Out})
	f.later(d, f.cluster.Heal)
}

// HistoryOf returns a history with the time of a simulation.
func HistoryOf(c *sim.Cluster) *History { return &History{clock: c.Now} }
