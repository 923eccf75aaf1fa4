package nodecore

import (
	"log/slog"
	"net/netip"
	"slices"

	"github.com/hearsay-gossip/hearsay/membership"
)

// AddressUnreachable is the event hearsay.AddressUnreachable.
type AddressUnreachable struct {
	// Advertised has the addresses that the node advertises.
	Advertised []membership.Endpoint
	// Observed is the address from which members receive the node's messages. It is the zero value
	// if none has answered yet.
	Observed netip.AddrPort
	// SharedWith is the ID of another member that advertises the same address, or empty.
	SharedWith string
	// Recovered reports whether the addresses are right again.
	Recovered bool
}

// GossipEvent implements membership.Event.
func (AddressUnreachable) GossipEvent() {}

// AddressProblem returns the last AddressUnreachable, until the node has recovered from it.
func (m *Machine) AddressProblem() (problem AddressUnreachable, ok bool) {
	if p := m.unreachable.Load(); p != nil {
		return *p, true
	}
	return AddressUnreachable{}, false
}

// Advertised returns the first address that the node advertises, or the zero value for an observer. Only the loop calls it.
func (m *Machine) Advertised() netip.AddrPort {
	endpoints := m.cfg.Endpoints
	if m.Addresses != nil {
		endpoints = m.Addresses.Endpoints()
	}
	if m.cfg.Observer || len(endpoints) == 0 {
		return netip.AddrPort{}
	}
	return endpoints[0].Address
}

// learnAddress advertises another address if there is a reason, and reports when no address works.
func (m *Machine) learnAddress(now membership.Instant) {
	reach, before := m.Coordinator.Reach(), m.Addresses.Endpoints()
	if m.Addresses.Step(now, reach) {
		after := m.Addresses.Endpoints()
		if err := m.Coordinator.SetEndpoints(now, after); err != nil {
			m.driver.Log(slog.LevelWarn, "new address not advertised", "advertised", before, "new", after, "error", err)
			return
		}
		m.driver.Log(slog.LevelInfo, "advertised address changed", "old", before, "new", after)
	}
	known := m.unreachable.Load()
	if m.Addresses.Stuck() == (known != nil) {
		return
	}
	event := AddressUnreachable{Advertised: slices.Clone(m.Addresses.Endpoints()), Observed: m.Addresses.Observed(reach), Recovered: known != nil}
	if event.Recovered {
		m.unreachable.Store(nil)
	} else {
		event.SharedWith = m.Coordinator.View().SharesAddress(membership.Member{ID: m.cfg.ID, Endpoints: event.Advertised})
		m.unreachable.Store(&event)
	}
	m.driver.Publish(event)
}
