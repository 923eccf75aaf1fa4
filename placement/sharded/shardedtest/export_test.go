package shardedtest

import (
	"context"
	"errors"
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
	unserved, err := r.simulateLosses(d, losses)
	summary, verdict := r.history.Check()
	summary.UnservedKeys = unserved
	if err = errors.Join(verdict, err); err != nil {
		err = r.describe(err)
	}
	return summary, stepOuts, err
}

func (r *run) simulateLosses(d time.Duration, losses []Loss) (unserved int, err error) {
	if err := r.open(); err != nil {
		return 0, err
	}
	defer r.cluster.Close()
	defer r.referee.endExcuses()
	if err := r.cluster.Until(r.referee.isRestored, finalTime); err != nil {
		return 0, err
	}
	r.load.start()
	for _, loss := range losses {
		h := r.referee.accounts[r.shardOf(r.Keys[0])].owners[0]
		r.note("%v loses %+v for %v", h.member.Node, loss, d)
		r.cluster.SetLink(nil, h.member.Node, sim.Link{Latency: r.link.Latency, Loss: loss.In})
		r.cluster.SetLink(h.member.Node, nil, sim.Link{Latency: r.link.Latency, Loss: loss.Out})
		h.badLinksUntil = r.now() + d
		if err := r.cluster.Run(d); err != nil {
			return 0, err
		}
		r.cluster.Heal()
		if err := r.cluster.Until(r.referee.isRestored, 2*time.Minute+finalTime); err != nil { // with the longest return delay
			return 0, err
		}
	}
	return r.load.finish()
}

// HistoryOf returns a history with the time of a simulation.
func HistoryOf(c *sim.Cluster) *History { return &History{clock: c.Now} }
