package check

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/sim"
)

// monotonic: an older record never replaces a newer record, even after the node has
// forgotten the newer record. Only an observer can drop a record without a trace.
type monotonic struct {
	tables  perProcess[tableRanks]
	members memberIndex
	owners  interner
}

// tableRanks has the last known ranks of a table's records, by member.
type tableRanks struct {
	version, forgets uint64
	ranks            []rank
}

func newMonotonic() *monotonic {
	return &monotonic{members: make(memberIndex), owners: make(interner)}
}

// Node implements sim.NodeChecker.
func (m *monotonic) Node(_ *sim.Cluster, n *sim.Node) error {
	table, last := n.Coordinator().Table(), m.tables.of(n)
	if table.Version() < last.version {
		return fmt.Errorf("the version of the table decreased from %d to %d", last.version, table.Version())
	}
	if n.Observer() && table.ForgottenCount() != last.forgets {
		last.forgets = table.ForgottenCount()
		for id := range m.members {
			if table.KnownGeneration(id) == 0 {
				*element(m.members, &last.ranks, id) = rank{}
			}
		}
	}
	for e := range table.ChangedSince(last.version) {
		now, before := rankOfEntry(e, m.owners), element(m.members, &last.ranks, e.ID())
		if !now.covers(*before) {
			return fmt.Errorf("the record of %s changed from %v to the older %v", e.ID(), *before, now)
		}
		*before = now
	}
	last.version = table.Version()
	return nil
}
