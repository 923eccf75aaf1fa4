package nodecore

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/membership"
)

// A member that crashes or is cut off soon looks like one that has never been there. A stop that then succeeded would tell an
// operator that its volume is not needed. So a stop begins by noting who could take over each part, and the part asks later
// which of those members it has lost. Members that were dead at the beginning do not count, nor do those that stop cleanly.

// successors implements nodeapi.Successors.
type successors struct {
	m *Machine
	// hasStarted reports whether a live member has started the part in a role in which it takes over.
	hasStarted func(membership.Member) bool

	// mu protects expected. hasStarted does not run under it.
	mu sync.Mutex
	// expected has, by ID, the processes that had started the part at some time of the present stop. It is nil without a stop.
	expected map[string]membership.Generation
}

// successorSets has the successors of all parts.
type successorSets struct {
	// drainedAt is when the handovers of the last Drain have succeeded, or 0. Only the loop uses it.
	drainedAt membership.Instant

	mu  sync.Mutex
	all []*successors
}

// TrackSuccessors returns the Successors of a part, which the node keeps up to date until Close. hasStarted must not wait for the
// network, nor take a mutex that the caller of Lost holds.
func (m *Machine) TrackSuccessors(hasStarted func(membership.Member) bool) nodeapi.Successors {
	s := &successors{m: m, hasStarted: hasStarted}
	m.successors.mu.Lock()
	defer m.successors.mu.Unlock()
	m.successors.all = append(m.successors.all, s)
	return s
}

// Close ends the tracking.
func (s *successors) Close() {
	sets := &s.m.successors
	sets.mu.Lock()
	defer sets.mu.Unlock()
	sets.all = slices.DeleteFunc(sets.all, func(other *successors) bool { return other == s })
}

func (sets *successorSets) list() []*successors {
	sets.mu.Lock()
	defer sets.mu.Unlock()
	return slices.Clone(sets.all)
}

// forget ends the present stop.
func (sets *successorSets) forget() {
	for _, s := range sets.list() {
		s.mu.Lock()
		s.expected = nil
		s.mu.Unlock()
	}
}

// noteDrained notes that all parts have finished their drain.
func (m *Machine) noteDrained() {
	_ = m.driver.Do(context.Background(), func(now membership.Instant) error { // a node that has ended has no further stop
		m.successors.drainedAt = now
		return nil
	})
}

// expectSuccessors adds the members that could take over now to the successors of all parts. Long after a successful drain, as one
// for maintenance, it begins a new stop.
func (m *Machine) expectSuccessors() {
	_ = m.driver.Do(context.Background(), func(now membership.Instant) error { // as above
		sets := &m.successors
		if sets.drainedAt != 0 && now.Sub(sets.drainedAt) > m.ReturnPatience() {
			sets.forget()
		}
		sets.drainedAt = 0
		return nil
	})
	view := m.View()
	for _, s := range m.successors.list() {
		s.Expect(slices.Collect(view.Members()))
	}
}

// Expect adds those of some live members that could take over.
func (s *successors) Expect(members []membership.Member) {
	members = slices.DeleteFunc(slices.Clone(members), func(other membership.Member) bool {
		return other.ID == s.m.cfg.ID || isStopping(other) || !s.hasStarted(other)
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.expected == nil {
		s.expected = map[string]membership.Generation{}
	}
	for _, other := range members {
		s.expected[other.ID] = other.Generation
	}
}

// Lost returns the sorted IDs of the expected members that do not answer, or have crashed and not started the part again. A
// process that has closed the part is stopping, like this one.
func (s *successors) Lost() (lost []string) {
	s.mu.Lock()
	expected := maps.Clone(s.expected)
	s.mu.Unlock()
	view := s.m.View()
	for _, id := range slices.Sorted(maps.Keys(expected)) {
		other, isKnown := view.Get(id)
		switch {
		case !isKnown || isStopping(other):
			s.mu.Lock()
			delete(s.expected, id) // its health is no longer known if it goes without a word
			s.mu.Unlock()
		case other.Status == membership.StatusSuspect || other.Status == membership.StatusDead:
			lost = append(lost, id)
		case other.Generation != expected[id] && !s.hasStarted(other):
			lost = append(lost, id)
		}
	}
	return lost
}

// isStopping reports whether a member drains, leaves or has been removed.
func isStopping(member membership.Member) bool {
	isLeaving := member.Status == membership.StatusLeaving || member.Status == membership.StatusRemoved
	return isLeaving || member.Health == membership.HealthUnhealthy
}
