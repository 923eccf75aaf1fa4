package nodecore

import (
	"log/slog"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/membership"
)

// waitLimit measures for how long the view has waited for members.
type waitLimit struct {
	isWaiting bool
	since     membership.Instant
}

// limitWait lets the view become current when it has been pending, or has lacked members, for Config.StartAloneAfter.
func (m *Machine) limitWait(now membership.Instant) {
	if m.cfg.StartAloneAfter == 0 || m.cfg.Observer || m.leaving.isBegun {
		return
	}
	w, c := &m.waitLimit, m.Coordinator
	isPending := c.View().Freshness == membership.FreshnessPending
	switch {
	case !isPending && !private.Of(c).LacksMembers():
		w.isWaiting = false
	case !w.isWaiting:
		w.isWaiting, w.since = true, now
	case now.Sub(w.since) >= m.cfg.StartAloneAfter:
		w.isWaiting = false
		m.logEndOfWait(c.Condition(now).Lacked)
		private.Of(c).StopWaiting(now)
	}
}

func (m *Machine) logEndOfWait(lacked []string) {
	if len(lacked) > 0 {
		m.driver.Log(slog.LevelWarn, "members have not answered in time, continuing without them",
			"members", diagnosis.List(lacked), "start_alone_after", m.cfg.StartAloneAfter)
	}
}
