package check

import (
	"cmp"
	"fmt"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// rank is the position of a record in the order in which records replace each
// other. The generation decides first. Within a generation, the verdict, the owner
// part and the state version advance independently.
type rank struct {
	generation   uint64
	incarnation  uint32
	verdict      hearsayv1.Verdict
	version      uint32
	owner        string
	stateVersion uint64
}

func rankOfEntry(e *records.Entry, owners interner) rank {
	return rank{
		generation: uint64(e.Generation()), incarnation: uint32(e.Incarnation()), verdict: e.Verdict(),
		version: e.Version(), owner: owners.string(e.Owner()), stateVersion: e.StateVersion(),
	}
}

func rankOfRecord(r *hearsayv1.NodeRecord) rank {
	return rank{
		generation: r.Generation, incarnation: r.Incarnation, verdict: r.Verdict,
		version: r.Version, owner: string(r.Owner), stateVersion: r.StateVersion,
	}
}

// covers reports whether r is at least as new as o in every respect.
func (r rank) covers(o rank) bool {
	if r.generation != o.generation {
		return r.generation > o.generation
	}
	return r.compareVerdicts(o) >= 0 && r.compareOwners(o) >= 0 && r.stateVersion >= o.stateVersion
}

// outranked returns the last incarnation that a record outranks: a verdict includes
// the next 8 refutations.
func (r rank) outranked() uint64 {
	if r.verdict != hearsayv1.VerdictNone {
		return uint64(r.incarnation) + 8
	}
	return uint64(r.incarnation)
}

// compareVerdicts compares verdicts of one generation. Removed is final, and then
// the incarnation decides.
func (r rank) compareVerdicts(o rank) int {
	removed := func(v hearsayv1.Verdict) int {
		if v == hearsayv1.VerdictRemoved {
			return 1
		}
		return 0
	}
	return cmp.Or(
		cmp.Compare(removed(r.verdict), removed(o.verdict)),
		cmp.Compare(r.outranked(), o.outranked()),
		cmp.Compare(r.verdict, o.verdict),
	)
}

// compareOwners compares owner parts of one generation.
func (r rank) compareOwners(o rank) int {
	return cmp.Or(cmp.Compare(r.version, o.version), cmp.Compare(r.owner, o.owner))
}

// String returns all fields, for the text of a failure.
func (r rank) String() string {
	return fmt.Sprintf("(generation %x, incarnation %d, verdict %v, version %d, owner %x, state %d)",
		r.generation, r.incarnation, r.verdict, r.version, r.owner, r.stateVersion)
}
