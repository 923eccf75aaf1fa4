package membership

import (
	"cmp"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
)

// leaveInquiry asks a member that has returned about those that have not. Behind a split, they may have left or been removed.
// No comparison shows that, because it covers only live members. As dead ones, they would count against this node's majority.
//
// Only the members just before it on the ring ask, and gossip what they learn. A process that has started behind the split needs
// no request: it gets the dead from deadRelay, and corrects them.
type leaveInquiry struct {
	base
	sync    *reconciler
	updates *broadcaster
	// witness is the next member on the ring that has returned. It is asked from dueAt on.
	witness uint64
	dueAt   Instant
	// unasked has the keys that are left of the present round. rounds more follow, because datagrams get lost.
	unasked []uint64
	rounds  int
	// findings wait for their repetition, the oldest first.
	findings []leaveFinding
}

type leaveFinding struct {
	key      uint64
	repeatAt Instant
}

// noteReturn begins an inquiry. It waits for a period, in which the rest of that side returns. Members of this node's side
// also refute verdicts then, but the view has not shown those.
func (q *leaveInquiry) noteReturn(e *records.Entry) {
	if q.view.status(e.ID()) != StatusDead || !q.peers.isDirect(e) {
		return
	}
	if !q.isOn() || q.isBeforeWitness(e) {
		q.witness, q.dueAt = e.Key(), q.afterPeriods(1)
		q.unasked, q.rounds = nil, refutationQueries
	}
}

func (q *leaveInquiry) isOn() bool { return q.rounds > 0 || len(q.unasked) > 0 }

func (q *leaveInquiry) isBeforeWitness(e *records.Entry) bool {
	return e.Key()-q.key < q.witness-q.key && q.peers.isDirect(e)
}

// isRemovalOfDead reports whether a changed record says that a member which is shown as dead has left.
func (q *leaveInquiry) isRemovalOfDead(e *records.Entry) bool {
	return e.Verdict() == hearsayv1.VerdictRemoved && q.view.status(e.ID()) == StatusDead
}

// noteRecord handles a changed record.
func (q *leaveInquiry) noteRecord(e *records.Entry) {
	if q.isRemovalOfDead(e) && len(q.findings) < len(q.table.Gone()) {
		q.findings = append(q.findings, leaveFinding{e.Key(), q.afterPeriods(1)})
	}
}

// repeatFindings gossips each finding once more, and too few at a time for a burst. While a split heals, gossip skips the members
// that have yet to refute the other side's verdicts.
func (q *leaveInquiry) repeatFindings() {
	for range burstSize / 2 {
		if len(q.findings) == 0 || q.now < q.findings[0].repeatAt {
			return
		}
		q.updates.broadcast(sendqueue.ID{Subject: q.findings[0].key}, 0, false)
		q.findings = q.findings[1:]
	}
}

// step sends the repetitions and the request of a period.
func (q *leaveInquiry) step() {
	q.repeatFindings()
	if !q.isOn() || q.now < q.dueAt {
		return
	}
	if len(q.unasked) == 0 {
		q.unasked, q.rounds = q.latestDeadFirst(), q.rounds-1
	}
	to, ok := q.peers.routeTo(q.witness)
	if !ok || len(q.unasked) == 0 || countFunc(q.table.Peers(), q.isBeforeWitness) >= deadSenders {
		q.unasked = nil
		return
	}
	asked := q.sync.requestRecordsAt(to, q.nextPage(to), q.questions.tokenFor(q.now, to.address))
	q.unasked = q.unasked[asked:]
}

func (q *leaveInquiry) latestDeadFirst() []uint64 {
	dead := slices.DeleteFunc(slices.Clone(q.table.Gone()), func(e *records.Entry) bool { return e.Verdict() != hearsayv1.VerdictDead })
	slices.SortStableFunc(dead, func(a, b *records.Entry) int { return cmp.Compare(b.VerdictChangedAt(), a.VerdictChangedAt()) })
	keys := make([]uint64, len(dead))
	for i, e := range dead {
		keys[i] = e.Key()
	}
	return keys
}

// nextPage returns the first unasked keys, at least one. Their records fill half of an answer: no record is split between
// datagrams, and those of the witness may have grown.
func (q *leaveInquiry) nextPage(to destination) []uint64 {
	room := q.cfg.AnswerDatagrams * (q.bulkBytes(to) - headerBytes) / 2
	for i, key := range q.unasked {
		if e := q.table.Lookup(key); e != nil {
			room -= new(e.Record()).Size()
		}
		if room < 0 {
			return q.unasked[:max(i, 1)]
		}
	}
	return q.unasked
}
