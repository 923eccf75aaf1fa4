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
		newMonotonic(),
		&ownerParts{contents: make(map[authorship]string)},
		Digests{},
		newDelivered(),
		accused,
		&deaths{accusations: accused},
		&evidence{accusations: accused},
		OwnRecord{},
		&datagrams{},
		newEventOrder(),
		&views{},
		Bounds{},
		NoFalseDeath{},
		&hosts{},
		Observers{},
		Quarantine{},
		&convergence{},
		newWrites(),
		newHandledOnce(),
	}
}
