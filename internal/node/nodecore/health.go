package nodecore

import (
	"context"
	"fmt"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
)

// WholeMember stands for the member where the name of a service is expected.
const WholeMember = ""

var healthSlot = state.Slot{Type: state.TypeID("hearsay.v1.Metadata"), Field: uint32(hearsayv1.MetadataFieldHealth)}

// healthSources has what was reported about the member or a service. The node publishes the worse value, so that neither
// source undoes the other.
type healthSources struct{ application, operator membership.Health }

func (s healthSources) worst() membership.Health { return max(s.application, s.operator) }

func firstHealthSources(services map[string]membership.Health) map[string]healthSources {
	sources := make(map[string]healthSources)
	for name, health := range services {
		sources[name] = healthSources{application: health}
	}
	return sources
}

// SetHealth is that of hearsay.AnyNode.
func (m *Machine) SetHealth(health membership.Health) error {
	return m.changeHealth(WholeMember, func(s *healthSources) { s.application = validHealth(health) })
}

// SetServiceHealth is that of hearsay.Node.
func (m *Machine) SetServiceHealth(service string, health membership.Health) error {
	if err := records.CheckServiceName(service); err != nil {
		return fmt.Errorf("hearsay: the health has not changed: %w", err)
	}
	return m.changeHealth(service, func(s *healthSources) { s.application = validHealth(health) })
}

// SetOperatorHealth sets the health that the admin API was given for a service, or for WholeMember.
func (m *Machine) SetOperatorHealth(service string, health membership.Health) error {
	return m.changeHealth(service, func(s *healthSources) { s.operator = validHealth(health) })
}

// OverrideHealth is SetOperatorHealth for a member without an agent. A good health that ends no drain replaces that of the
// application: a program can start unhealthy, and wait for an operator.
func (m *Machine) OverrideHealth(health membership.Health) error {
	return m.changeHealth(WholeMember, func(s *healthSources) {
		if max(health, s.operator) <= membership.HealthHealthy {
			*s = healthSources{application: health}
		} else {
			s.operator = validHealth(health)
		}
	})
}

// drains returns what an operator has made unhealthy.
func (m *Machine) drains() (member bool, services map[string]bool) {
	services = make(map[string]bool)
	for name, sources := range m.health {
		if name != WholeMember && sources.operator == membership.HealthUnhealthy {
			services[name] = true
		}
	}
	return m.health[WholeMember].operator == membership.HealthUnhealthy, services
}

func (m *Machine) changeHealth(service string, edit func(*healthSources)) error {
	return m.driver.Do(context.Background(), func(now membership.Instant) error {
		sources := m.healthSourcesOf(service)
		edit(&sources)
		if err := m.publishHealth(now, service, sources.worst()); err != nil {
			return fmt.Errorf("hearsay: the health has not changed: %w", errortext.Cause(err))
		}
		m.health[service] = sources
		if sources == (healthSources{}) {
			delete(m.health, service)
		}
		return nil
	})
}

func (m *Machine) healthSourcesOf(service string) healthSources {
	sources := m.health[service]
	if service == WholeMember && sources.operator == membership.HealthUnreported { // the replica has written the first one
		sources.application = m.publishedHealth()
	}
	return sources
}

func (m *Machine) publishedHealth() membership.Health {
	published, _ := m.Coordinator.OwnState().Get(healthSlot)
	return healthIn(published)
}

func (m *Machine) publishHealth(now membership.Instant, service string, health membership.Health) error {
	if service == WholeMember {
		return m.write(now, []state.Change{healthChange(health)})
	}
	return m.Coordinator.SetServiceHealth(now, service, health)
}

// writeForApplication writes the changes of a replica. A health among them is that of the application.
func (m *Machine) writeForApplication(now membership.Instant, changes []state.Change) error {
	sources := m.health[WholeMember]
	i := slices.IndexFunc(changes, func(ch state.Change) bool { return ch.Slot == healthSlot })
	if i < 0 || sources.operator == membership.HealthUnreported {
		return m.write(now, changes)
	}
	sources.application = healthIn(changes[i])
	changes = slices.Clone(changes)
	changes[i] = healthChange(sources.worst())
	err := m.write(now, changes)
	if err == nil {
		m.health[WholeMember] = sources
	}
	return err
}

// healthChange returns what the replica of the metadata writes for a health.
func healthChange(health membership.Health) state.Change {
	metadata := hearsayv1.Metadata{Health: hearsayv1.NodeHealth(health)}
	return state.Change{Slot: healthSlot, Value: metadata.AppendTo(nil), Deleted: health == membership.HealthUnreported, Priority: state.PriorityHigh}
}

func healthIn(ch state.Change) membership.Health {
	var metadata hearsayv1.Metadata
	_ = metadata.Unmarshal(ch.Value) // this node has encoded it
	return validHealth(membership.Health(metadata.Health))
}

func validHealth(health membership.Health) membership.Health {
	if health > membership.HealthUnhealthy {
		return membership.HealthUnreported
	}
	return health
}
