package nodecore

import (
	"context"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/membership"
)

// A process is quiet until it opens its first publisher of a topic. Every node says so in its record, even if it does not link
// package topic, so that subscribers need not warn of missed messages when it crashes.

func (m *Machine) startQuiet() { private.Of(m.Coordinator).StartQuiet() }

// EndQuiet announces that this process publishes. It waits for the loop, but not for other members.
func (m *Machine) EndQuiet() error {
	return m.driver.Do(context.Background(), func(now membership.Instant) error {
		private.Of(m.Coordinator).EndQuiet(now)
		return nil
	})
}

// IsQuiet reports whether a view shows a member as quiet. Any goroutine may call it.
func (m *Machine) IsQuiet(view *membership.View, id string) bool {
	return private.Of(m.Coordinator).IsQuiet(view, id)
}
