package nodecore

import (
	"context"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/clustertime"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/membership"
)

// This file connects the node's one clock of package clustertime to its calls.

// clusterClock is safe for concurrent use.
type clusterClock struct {
	*clustertime.Clock
	// start lets the clock poll.
	start sync.Once
}

// SetClocks gives the machine the clocks of its process, and lets it respond to the polls of other members. It must come after
// SetScheduler, and before the loop runs.
func (m *Machine) SetClocks(clocks func() (membership.Instant, time.Time)) {
	m.clock.Clock = clustertime.New(clustertime.Config{
		Scheduler:     m.scheduler,
		ProbeInterval: m.ProbeInterval(),
		Clocks:        clocks,
		View:          func() *membership.View { return m.view.Load().view },
		Ask:           m.askClock,
		Checkup:       m.wallClocks,
	})
	if !m.cfg.Observer {
		m.Methods.HandleBuiltIn(clustertime.Method, m.clock.HandlePoll)
	}
}

// Clock implements nodeapi.Host.
func (m *Machine) Clock() *clustertime.Clock {
	m.clock.start.Do(func() { m.scheduler.Go(m.clock.Run) })
	return m.clock.Clock
}

// Now is that of hearsay.Node.
func (m *Machine) Now() time.Time { return m.clock.Latest() }

func (m *Machine) askClock(ctx context.Context, id string, question []byte) ([]byte, error) {
	answers, err := m.Call(ctx, clustertime.Method, question, func(*membership.View) []string { return []string{id} })
	if len(answers) == 0 {
		return nil, err
	}
	return answers[0].Response, answers[0].Err
}

// wallClocks is clustertime.Config.Checkup. It returns no clocks if ctx or the node ends first.
func (m *Machine) wallClocks(ctx context.Context) (clocks map[string]time.Time, took time.Duration) {
	started, err := m.runCheckup(ctx)
	if err == nil {
		err = m.driver.Do(context.Background(), func(now membership.Instant) error {
			took = now.Sub(started.startedAt)
			return nil
		})
	}
	if err != nil {
		return nil, 0
	}
	clocks = map[string]time.Time{}
	for _, answer := range started.checkup.Answers {
		clock, ok := diagnosis.ClockOf(answer.Report)
		if ok {
			clocks[answer.ID] = clock
		}
	}
	return clocks, took
}
