package membership

import (
	"cmp"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
)

// leaveInquiry asks a member that has returned about those that have not. Behind a split, they may have left or been removed.
// No comparison shows that, because it covers only live members. As dead ones, they would count against this node's majority.
//
// Only the members just before it on the ring ask, and gossip what they learn.
type leaveInquiry struct {
	base
	sync *reconciler
	// witness is the next member on the ring that has returned. It gets further requests, from dueAt on.
	witness  uint64
	requests int
	dueAt    Instant
}

// noteReturn begins an inquiry. It waits for a period, in which the rest of that side returns. Members of this node's side
// also refute verdicts then, but the view has not shown those.
func (q *leaveInquiry) noteReturn(e *records.Entry) {
	if q.view.status(e.ID()) != StatusDead || !q.peers.isDirect(e) {
		return
	}
	if q.requests == 0 || q.isBeforeWitness(e) {
		q.witness, q.requests, q.dueAt = e.Key(), refutationQueries, q.afterPeriods(1)
	}
}

func (q *leaveInquiry) isBeforeWitness(e *records.Entry) bool {
	return e.Key()-q.key < q.witness-q.key && q.peers.isDirect(e)
}

// isFinding reports whether a changed record says that a member which is shown as dead has left.
func (q *leaveInquiry) isFinding(e *records.Entry) bool {
	return e.Verdict() == hearsayv1.VerdictRemoved && q.view.status(e.ID()) == StatusDead
}

// step sends the request of a period. If there are too many dead members for it, the latest come first.
func (q *leaveInquiry) step() {
	if q.requests == 0 || q.now < q.dueAt {
		return
	}
	q.requests--
	dead := slices.DeleteFunc(slices.Clone(q.table.Gone()), func(e *records.Entry) bool { return e.Verdict() != hearsayv1.VerdictDead })
	to, ok := q.peers.routeTo(q.witness)
	if !ok || len(dead) == 0 || countFunc(q.table.Peers(), q.isBeforeWitness) >= deadSenders {
		return
	}
	slices.SortStableFunc(dead, func(a, b *records.Entry) int { return cmp.Compare(b.VerdictChangedAt(), a.VerdictChangedAt()) })
	keys := make([]uint64, len(dead))
	for i, e := range dead {
		keys[i] = e.Key()
	}
	q.sync.requestRecordsAt(to, keys, q.questions.tokenFor(q.now, to.address))
}
