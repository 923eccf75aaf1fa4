package eventlog

import (
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/membership"
)

const (
	// unhealthyGrace is the time for which a member can be unhealthy without a warning. A planned stop takes less.
	unhealthyGrace = time.Minute
	// unhealthyCheck is the time between two looks at such members, and so between two warnings.
	unhealthyCheck = 10 * time.Second
)

// unhealthyLog warns once of members that have become unhealthy, and neither recover nor leave.
type unhealthyLog struct {
	node Node

	mu sync.Mutex
	// since has the members without a warning so far. timer runs while there are any.
	since map[string]time.Time
	timer *time.Timer
}

// note records a member whose health has changed.
func (u *unhealthyLog) note(m membership.Member) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if m.Health != membership.HealthUnhealthy {
		return
	}
	if u.timer == nil {
		u.since, u.timer = make(map[string]time.Time), time.AfterFunc(unhealthyCheck, u.check)
	}
	u.since[m.ID] = time.Now()
}

func (u *unhealthyLog) check() {
	u.mu.Lock()
	defer u.mu.Unlock()
	var lasting []string
	for id, since := range u.since {
		m, _ := u.node.View().Get(id)
		switch {
		case m.Health != membership.HealthUnhealthy || m.Status != membership.StatusUp && m.Status != membership.StatusSuspect:
			delete(u.since, id)
		case time.Since(since) >= unhealthyGrace:
			delete(u.since, id)
			lasting = append(lasting, id)
		}
	}
	slices.Sort(lasting)
	if len(lasting) > 0 {
		u.node.Logger.Warn("members stay unhealthy, and get no work; check their services", "members", diagnosis.List(lasting), "for", unhealthyGrace.String())
	}
	if len(u.since) == 0 {
		u.timer = nil
		return
	}
	u.timer.Reset(unhealthyCheck)
}

func (u *unhealthyLog) stop() {
	u.mu.Lock()
	defer u.mu.Unlock()
	clear(u.since)
	if u.timer != nil {
		u.timer.Stop()
	}
}
