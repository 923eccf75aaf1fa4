package records

import (
	"fmt"
	"slices"
	"strings"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// Snapshot is the table of a converged cluster. Many tables can start from one snapshot and
// share most of its memory. It is immutable.
type Snapshot struct {
	// table has no node of its own. Its indexes are shared, so their seed is not secret.
	table *Table
}

// NewSnapshot returns the snapshot of the live members of a cluster, one record each. It keeps
// only the strings of the records. An error, which unwraps to ErrRefused, names the invalid
// record.
func NewSnapshot(cluster string, records []hearsayv1.NodeRecord) (*Snapshot, error) {
	t := newTable(TableConfig{Cluster: cluster, MaxMembers: len(records)}.withDefaults())
	sorted := slices.SortedFunc(slices.Values(records), func(a, b hearsayv1.NodeRecord) int { return strings.Compare(a.ID, b.ID) })
	for i := range sorted {
		e, outcome, err := t.Merge(0, &sorted[i])
		switch {
		case err != nil:
			return nil, fmt.Errorf("%w: record of %q", err, sorted[i].ID)
		case e.id != sorted[i].ID:
			return nil, fmt.Errorf("%w: %q and %q", ErrKeyCollision, e.id, sorted[i].ID)
		case !outcome.Has(Changed) || !e.Live():
			return nil, fmt.Errorf("%w: record of %q is not live or a duplicate", ErrRefused, e.id)
		}
	}
	t.byID.isShared, t.byKey.isShared, t.byAge.isShared, t.digest.isShared = true, true, true, true
	return &Snapshot{t}, nil
}

// Profiles returns the members' profiles, sorted by node ID.
func (s *Snapshot) Profiles() []*Profile {
	profiles := make([]*Profile, len(s.table.peers))
	for i, e := range s.table.peers {
		profiles[i] = e.profile
	}
	return profiles
}

// Restore fills an empty table with the members of a snapshot, which count as heard. It returns
// an error if the snapshot belongs to another cluster, or has no record of the table's own node.
func (t *Table) Restore(now Instant, s *Snapshot) error {
	own := s.table.LookupID(t.cfg.Self)
	if own == nil || t.seed != s.table.seed {
		return fmt.Errorf("%w: no record of %q in cluster %q", ErrRefused, t.cfg.Self, t.cfg.Cluster)
	}
	t.entries = make([]*[entryBatch]Entry, len(s.table.entries))
	for i, batch := range s.table.entries {
		entries := *batch
		t.entries[i] = &entries
	}
	t.freeNumbers, t.version = slices.Clone(s.table.freeNumbers), s.table.version
	t.byID, t.byKey, t.byAge, t.digest = s.table.byID, s.table.byKey, s.table.byAge, s.table.digest
	t.self = t.entryAt(own.number)
	t.peers = make([]*Entry, 0, len(s.table.peers))
	for _, e := range s.table.peers {
		e = t.entryAt(e.number)
		e.verdictChangedAt, e.index, e.isHeard = now, -1, true
		if e != t.self {
			e.index = int32(len(t.peers))
			t.peers = append(t.peers, e)
		}
	}
	t.heardCount, t.distrustsUnheard = len(t.peers), true
	return nil
}
