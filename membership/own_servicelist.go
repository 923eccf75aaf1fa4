package membership

import (
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// serviceList is a decoded records.ServiceListSlot. In views, it replaces the services of the record. It is immutable.
type serviceList struct {
	// offered omits the unhealthy services.
	offered []Service
	health  map[string]Health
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
		if isValid && service.Name > last && len(service.Name) <= records.MaxServiceNameBytes {
			list.add(service, healthOf(decoded.Services[i].Health))
			last = service.Name
		}
	}
	return list
}

func encodedServiceList(e *records.Entry) (value []byte, ok bool) {
	if e.State() == nil {
		return nil, false
	}
	slot, ok := e.State().Get(records.ServiceListSlot)
	return slot.Value, ok
}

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

// awaitsServiceList reports whether a live member has services that this node lacks and has room for. That includes a list
// for which it has stopped asking: the next comparison of tables asks again.
func (s *stateRelay) awaitsServiceList() bool {
	return slices.ContainsFunc(s.table.Peers(), func(e *records.Entry) bool {
		if !e.HasStateGap() || s.hasRefused(e) {
			return false
		}
		_, has := encodedServiceList(e)
		return !has && s.table.HasFeature(e, records.FeatureMoreServices)
	})
}
