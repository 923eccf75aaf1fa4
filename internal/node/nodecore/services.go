package nodecore

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/membership"
)

// UpdateServices is that of hearsay.AnyNode.
func (m *Machine) UpdateServices(changes map[string]string) error {
	return m.driver.Do(context.Background(), func(now membership.Instant) error {
		if err := m.Coordinator.UpdateServices(now, changes); err != nil {
			return fmt.Errorf("hearsay: the services have not changed: %w", errortext.Cause(err))
		}
		maps.Copy(m.services, changes)
		maps.DeleteFunc(m.services, func(_, address string) bool { return address == "" })
		return nil
	})
}

// ServiceNames returns the sorted names of the node's services, whatever their health. The view has changes only later.
func (m *Machine) ServiceNames() (names []string, err error) {
	err = m.driver.Do(context.Background(), func(membership.Instant) error {
		names = slices.Sorted(maps.Keys(m.services))
		return nil
	})
	return names, err
}
