package nodecore

import "github.com/hearsay-gossip/hearsay/internal/locks"

// SetQuorum makes the node's group known to packages that must not link Raft.
func (m *Machine) SetQuorum(group locks.Group) { m.quorum.Store(&group) }

// Quorum returns the node's group, or nil before quorum.Start.
func (m *Machine) Quorum() locks.Group {
	if group := m.quorum.Load(); group != nil {
		return *group
	}
	return nil
}
