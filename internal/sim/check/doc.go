// Package check has the rules that must hold in every run of package sim. They
// follow the description of the protocol and do not use its code, so that one
// mistake cannot hide another.
package check

import (
	"github.com/hearsay-gossip/hearsay/internal/sim"
)

// All returns every rule, new for one run.
func All() []sim.Checker {
	accused := newAccusations()
	return []sim.Checker{
		{Name: "monotonic records", Rule: newMonotonic()},
		{Name: "owner parts", Rule: &ownerParts{contents: make(map[authorship]string)}},
		{Name: "digests", Rule: Digests{}},
		{Name: "delivered records", Rule: newDelivered()},
		{Name: "accusations", Rule: accused},
		{Name: "no death without an accusation", Rule: &deaths{accusations: accused}},
		{Name: "no verdict without answers", Rule: &evidence{accusations: accused}},
		{Name: "own record", Rule: OwnRecord{}},
		{Name: "datagrams", Rule: &datagrams{}},
		{Name: "event order", Rule: newEventOrder()},
		{Name: "views from events", Rule: &views{}},
		{Name: "bounds", Rule: Bounds{}},
		{Name: "no false death", Rule: NoFalseDeath{}},
		{Name: "hosts", Rule: &hosts{}},
		{Name: "observers", Rule: Observers{}},
		{Name: "quarantine", Rule: Quarantine{}},
		{Name: "convergence", Rule: &convergence{}},
		{Name: "replicated state", Rule: newWrites()},
		{Name: "calls", Rule: newHandledOnce()},
	}
}
