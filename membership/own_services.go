package membership

import (
	"fmt"
	"maps"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/state"
)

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
	// Other members rely on the features that the node has announced.
	cfg.keepsFeatures = ownerPartOf(&c.cfg, c.own.status()).Features != 0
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

// RecordedServices returns the sorted names of the services that have room in the node's record, for
// Config.RecordedServices of its next process. Callers must not change the slice.
func (c *Coordinator) RecordedServices() []string { return c.cfg.RecordedServices }

// chooseRecordedServices updates RecordedServices. Health plays no part, so a service finds its room when it recovers.
func (c *Config) chooseRecordedServices() {
	c.RecordedServices = records.FitServices(c.ID, bareOwnerPart(c, hearsayv1.NodeStatusUp), c.Services, c.RecordedServices,
		c.StartsUnhealthy || c.keepsFeatures)
}

// isWithdrawn reports whether the record omits a service although it has room. So members that read no service list
// do not route to it either.
func (c *Config) isWithdrawn(s hearsayv1.Service) bool {
	return c.ServiceHealth[s.Name] == HealthUnhealthy
}

// serviceList returns the value of records.ServiceListSlot, and whether it says more than the record.
func (c *Config) serviceList() (value []byte, isNeeded bool) {
	list := hearsayv1.ServiceList{Services: records.EncodeServices(c.Services)}
	isNeeded = len(c.RecordedServices) < len(list.Services)
	for i := range list.Services {
		s := &list.Services[i]
		s.Health = hearsayv1.NodeHealth(c.ServiceHealth[s.Name])
		isNeeded = isNeeded || s.Health != hearsayv1.NodeHealthUnspecified
	}
	return list.AppendTo(nil), isNeeded
}

// publishServiceList writes the service list of a configuration if it is needed. A list then stays while there are
// services: its removal could overtake the record, and uncover an outdated one.
func (c *Coordinator) publishServiceList(cfg *Config) error {
	value, isNeeded := cfg.serviceList()
	if _, isPublished := c.state.own.Get(records.ServiceListSlot); !isNeeded && !isPublished {
		return nil
	}
	return c.writeOwn([]state.Change{{Slot: records.ServiceListSlot, Value: value, Deleted: len(value) == 0, Priority: state.PriorityHigh}})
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
		return fmt.Errorf("membership: Config.StateBudget: the services alone take %d bytes, but the budget is %d: raise it", size, c.StateBudget)
	}
	return nil
}
