package nodecore

import (
	"context"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/membership"
)

// A process is quiet until it opens its first publisher of a topic. Every node says so in its record, even if it does not link
// package topic, so that subscribers need not warn of missed messages when it crashes.
//
// A process that is cut off cannot announce its first publisher. So it also tells the next process, through the state file.
// That one does not start quiet, which makes subscribers warn of what its predecessor may have lost.

func (m *Machine) startQuiet() {
	if !m.keeper.file.HasPublisher {
		private.Of(m.Coordinator).StartQuiet()
	}
}

// passesOnPublisher returns the next StateFile.HasPublisher. A process passes on an inherited mark until it is back in its cluster.
func (m *Machine) passesOnPublisher() bool {
	if m.keeper.hasPublisher {
		return true
	}
	return m.keeper.file.HasPublisher && m.Coordinator.View().Freshness != membership.FreshnessCurrent
}

// EndQuiet announces that this process publishes. It waits for the loop, but not for other members.
func (m *Machine) EndQuiet() error {
	return m.driver.Do(context.Background(), func(now membership.Instant) error {
		private.Of(m.Coordinator).EndQuiet(now)
		m.keeper.hasPublisher = true
		m.save(false)
		return nil
	})
}

// IsQuiet reports whether a view shows a member as quiet. Any goroutine may call it.
func (m *Machine) IsQuiet(view *membership.View, id string) bool {
	return private.Of(m.Coordinator).IsQuiet(view, id)
}
