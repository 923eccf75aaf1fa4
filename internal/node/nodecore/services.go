package nodecore

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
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

// findHiddenServices returns a finding if a member reads only the node's record, and that lacks services.
func (m *Machine) findHiddenServices() []diagnosis.Finding {
	recorded := m.Coordinator.RecordedServices()
	if len(recorded) == len(m.services) {
		return nil
	}
	earlier := m.Coordinator.Table().PeerWithout(records.FeatureWorker | records.FeatureContender) // these came in the same release
	if earlier == "" {
		return nil
	}
	hidden := slices.DeleteFunc(slices.Sorted(maps.Keys(m.services)), func(name string) bool { return slices.Contains(recorded, name) })
	return []diagnosis.Finding{diagnosis.OfHiddenServices(m.cfg.ID, earlier, hidden)}
}
