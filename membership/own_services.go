package membership

import (
	"fmt"
	"maps"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/state"
)

// This file publishes the node's services, which are named addresses of the application, and reads the services of other members.
// They travel in two places:
//
//   - The member's record has as many services as fit into its limited size: the recorded services.
//   - The service list is an entry of the member's replicated state (records.ServiceListSlot) with all services and their health.
//     A node publishes it only if the record cannot say everything. Views then use the list instead of the record.

// UpdateServices sets services of the node, as in Config.Services, and removes those with an empty address. Its other
// services stay. An error has changed nothing.
func (c *Coordinator) UpdateServices(now Instant, changes map[string]string) error {
	if c.cfg.Observer && len(changes) > 0 {
		return ErrObserver
	}
	cfg := c.cfg
	cfg.Services = make(map[string]string)
	maps.Copy(cfg.Services, c.cfg.Services)
	maps.Copy(cfg.Services, changes)
	maps.DeleteFunc(cfg.Services, func(_, address string) bool { return address == "" })
	if maps.Equal(cfg.Services, c.cfg.Services) && c.stage != stageStopped {
		return nil
	}
	return c.reconfigure(now, cfg)
}

// SetServiceHealth changes an entry of Config.ServiceHealth. An error has changed nothing.
func (c *Coordinator) SetServiceHealth(now Instant, service string, health Health) error {
	if c.cfg.Observer {
		return ErrObserver
	}
	if c.cfg.ServiceHealth[service] == health && c.stage != stageStopped {
		return nil
	}
	cfg := c.cfg
	cfg.ServiceHealth = make(map[string]Health)
	maps.Copy(cfg.ServiceHealth, c.cfg.ServiceHealth)
	cfg.ServiceHealth[service] = health
	if health == HealthUnreported {
		delete(cfg.ServiceHealth, service)
	}
	return c.reconfigure(now, cfg)
}

// chooseRecordedServices sets recordedServices to the services that fit into the record, preferring the ones that it has already.
// An unhealthy service keeps its room, so that it can be listed again when it recovers.
func (c *Config) chooseRecordedServices() {
	c.recordedServices = records.FitServices(c.ID, bareOwnerPart(c, hearsayv1.NodeStatusUp), c.Services, c.recordedServices)
}

// isWithdrawn reports whether a recorded service is left out of the record because it is unhealthy. That stops requests from
// members that have not received the service list yet.
func (c *Config) isWithdrawn(s hearsayv1.Service) bool {
	return c.ServiceHealth[s.Name] == HealthUnhealthy
}

// serviceList returns the value of records.ServiceListSlot, and whether it says more than the record.
func (c *Config) serviceList() (value []byte, isNeeded bool) {
	list := hearsayv1.ServiceList{Services: records.EncodeServices(c.Services)}
	isNeeded = len(c.recordedServices) < len(list.Services)
	for i := range list.Services {
		s := &list.Services[i]
		s.Health = hearsayv1.NodeHealth(c.ServiceHealth[s.Name])
		if s.Health != hearsayv1.NodeHealthUnspecified {
			isNeeded = true
		}
	}
	return list.AppendTo(nil), isNeeded
}

// publishServiceList writes the service list of a configuration if it is needed. Once published, the list is kept up to date as
// long as there are services. Its deletion could reach a member before the new record, and that member would then show the
// services of an outdated record.
func (c *Coordinator) publishServiceList(cfg *Config) error {
	value, isNeeded := cfg.serviceList()
	if _, isPublished := c.state.own.Get(records.ServiceListSlot); !isNeeded && !isPublished {
		return nil
	}
	change := state.Change{Slot: records.ServiceListSlot, Value: value, Deleted: len(value) == 0, Priority: state.PriorityHigh}
	return c.writeOwn([]state.Change{change})
}

// validateServices reports each problem of Services and ServiceHealth.
func (c *Config) validateServices(report func(field, format string, args ...any)) {
	if len(c.Services) > records.MaxServices {
		report("Services", "a node can have %d services, not %d: publish fewer, or run a second node", records.MaxServices, len(c.Services))
	}
	for _, service := range slices.Sorted(maps.Keys(c.Services)) {
		if _, err := records.EncodeService(service, c.Services[service]); err != nil {
			report("Services", "%w", err)
		}
	}
	for _, service := range slices.Sorted(maps.Keys(c.ServiceHealth)) {
		if err := records.CheckServiceName(service); err != nil {
			report("ServiceHealth", "%w", err)
		} else if health := c.ServiceHealth[service]; health > HealthUnhealthy {
			report("ServiceHealth", "%s has the health %d: use one of the constants", service, health)
		}
	}
}

// validateServiceListSize returns an error if the service list alone exceeds the budget of the node's state.
func (c Config) validateServiceListSize() error {
	c.chooseRecordedServices()
	value, isNeeded := c.serviceList()
	if size := len(value) + state.SlotOverhead; isNeeded && size > c.StateBudget {
		return fmt.Errorf("membership: %w",
			setting.Errorf("{StateBudget}: the services alone take %d bytes, but the budget is %d: raise it", size, c.StateBudget))
	}
	return nil
}

// serviceList is the decoded service list of a member. It is immutable once a view has it.
type serviceList struct {
	// offered has the services that are not unhealthy, sorted by name.
	offered []Service
	// health has the reported health of services by name, including the unhealthy ones. It is nil if there is no report.
	health map[string]Health
}

// serviceListOf returns the service list of a member, or nil if this node has no valid one.
func serviceListOf(e *records.Entry) *serviceList {
	value, ok := encodedServiceList(e)
	var decoded hearsayv1.ServiceList
	if !ok || len(e.Endpoints()) == 0 || decoded.Unmarshal(value) != nil {
		return nil
	}
	list, last := &serviceList{}, ""
	for i := range decoded.Services {
		service, isValid := records.DecodeService(&decoded.Services[i], e.Endpoints()[0].Address.Addr())
		// A valid list is sorted by name, so the comparison with last drops duplicates and misplaced entries.
		if isValid && service.Name > last && len(service.Name) <= records.MaxServiceNameBytes {
			list.add(service, healthOf(decoded.Services[i].Health))
			last = service.Name
		}
	}
	return list
}

// encodedServiceList returns the service list in a member's state, and whether this node has one.
func encodedServiceList(e *records.Entry) (value []byte, ok bool) {
	if e.State() == nil {
		return nil, false
	}
	slot, ok := e.State().Get(records.ServiceListSlot)
	return slot.Value, ok
}

// add adds a decoded service to a list that is being built.
func (l *serviceList) add(service Service, health Health) {
	if health != HealthUnhealthy {
		l.offered = append(l.offered, service)
	}
	if health == HealthUnreported {
		return
	}
	if l.health == nil {
		l.health = make(map[string]Health)
	}
	l.health[service.Name] = health
}

// withServices returns the member with a service list, which may be nil.
func (m viewMember) withServices(list *serviceList) viewMember {
	if list != nil {
		status := *m.viewStatus
		status.services = list
		m.viewStatus = &status
	}
	return m
}

// awaitsServiceList reports whether the record of a live member announces a service list that has not arrived here. State
// that this node has refused for lack of memory does not count. A list that it has stopped requesting does, because the
// next comparison of tables requests it again.
func (s *stateRelay) awaitsServiceList() bool {
	return slices.ContainsFunc(s.table.Peers(), func(e *records.Entry) bool {
		if !e.HasStateGap() || s.hasRefused(e) {
			return false
		}
		_, has := encodedServiceList(e)
		return !has && s.table.HasFeature(e, records.FeatureMoreServices)
	})
}
