package membership

import (
	"cmp"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
)

// leaveInquiry finds out, after a partition has healed, which of the members that still seem dead have in fact left or were removed
// on the other side. Anti-entropy does not show that, because it compares only live members. The difference matters because dead
// members count against a majority, and removed members do not.
//
// When a dead member returns, the inquiry asks it (the informant) for its records of all members that are dead here. So that not
// everyone asks, members are ordered on a ring by their keys (the hashes of their IDs). Only the informant's nearest predecessors
// ask, and they gossip the removals that they learn of.
//
// A process that has started on the other side is not asked. It is sent the dead members as any new node is (deadRelay), and
// answers outdated records with its newer ones.
type leaveInquiry struct {
	base
	// sync sends the requests for records.
	sync *reconciler
	// updates gossips the removals.
	updates *broadcaster
	// informant is the key of the returned member that follows this node most closely on the ring.
	informant uint64
	// dueAt is the earliest time at which the informant is asked.
	dueAt Instant
	// unasked has the keys of the dead members that the current round has not asked about yet.
	unasked []uint64
	// rounds is the number of rounds still to begin. Each asks about all dead members again, because datagrams get lost.
	rounds int
	// removals wait to be gossiped a second time, oldest first.
	removals []lateRemoval
}

// lateRemoval is the removal of a member that this node had shown as dead.
type lateRemoval struct {
	key uint64
	// repeatAt is when its record is gossiped again.
	repeatAt Instant
}

// noteReturn is called when a member has refuted its death. It begins an inquiry after one probe interval, in which the rest of the
// other side returns. Members of this node's own side refute deaths too, which the other side had declared. They are ignored here,
// because this node's view has never shown them as dead.
func (q *leaveInquiry) noteReturn(e *records.Entry) {
	// A member can be asked only if it shares a transport with this node (isDirect).
	if q.view.status(e.ID()) != StatusDead || !q.peers.isDirect(e) {
		return
	}
	if !q.isOn() || q.isBeforeInformant(e) {
		q.informant = e.Key()
		q.dueAt = q.afterPeriods(1)
		q.unasked = nil
		// refutationQueries is the usual number of attempts for records that must not be missed.
		q.rounds = refutationQueries
	}
}

func (q *leaveInquiry) isOn() bool { return q.rounds > 0 || len(q.unasked) > 0 }

// isBeforeInformant reports whether a member lies between this node and the informant on the ring, and shares a transport with this
// node. Unsigned subtraction gives the distance along the ring.
func (q *leaveInquiry) isBeforeInformant(e *records.Entry) bool {
	return e.Key()-q.key < q.informant-q.key && q.peers.isDirect(e)
}

// isRemovalOfDead reports whether a changed record removes a member that the view still shows as dead.
func (q *leaveInquiry) isRemovalOfDead(e *records.Entry) bool {
	return e.Verdict() == hearsayv1.VerdictRemoved && q.view.status(e.ID()) == StatusDead
}

// noteRecord is called for each changed record. The Coordinator gossips the removal of a dead member; noteRecord schedules the repeat.
func (q *leaveInquiry) noteRecord(e *records.Entry) {
	if q.isRemovalOfDead(e) && len(q.removals) < len(q.table.Gone()) {
		q.removals = append(q.removals, lateRemoval{e.Key(), q.afterPeriods(1)})
	}
}

// repeatRemovals gossips each removal once more. The first time may have missed some members: gossip skips a member until it has
// refuted the death that the other side declared. One call queues at most half of burstSize, the queue length from which the
// broadcaster sends each update less often.
func (q *leaveInquiry) repeatRemovals() {
	for range burstSize / 2 {
		if len(q.removals) == 0 || q.now < q.removals[0].repeatAt {
			return
		}
		q.updates.broadcast(sendqueue.ID{Subject: q.removals[0].key}, 0, false)
		q.removals = q.removals[1:]
	}
}

// step is called in each probe interval. It repeats removals, and sends at most one request to the informant.
func (q *leaveInquiry) step() {
	q.repeatRemovals()
	if !q.isOn() || q.now < q.dueAt {
		return
	}
	if len(q.unasked) == 0 {
		q.unasked = q.latestDeadFirst()
		q.rounds--
	}
	to, ok := q.peers.routeTo(q.informant)
	if !ok || len(q.unasked) == 0 || countFunc(q.table.Peers(), q.isBeforeInformant) >= deadSenders {
		q.unasked = nil // skip the round: there is nobody or nothing to ask, or enough members are nearer to the informant
		return
	}
	asked := q.sync.requestRecordsAt(to, q.nextPage(to), q.questions.tokenFor(q.now, to.address))
	q.unasked = q.unasked[asked:]
}

// latestDeadFirst returns the keys of the dead members, beginning with the most recent death.
func (q *leaveInquiry) latestDeadFirst() []uint64 {
	dead := slices.DeleteFunc(slices.Clone(q.table.Gone()), func(e *records.Entry) bool { return e.Verdict() != hearsayv1.VerdictDead })
	slices.SortStableFunc(dead, func(a, b *records.Entry) int { return cmp.Compare(b.VerdictChangedAt(), a.VerdictChangedAt()) })
	keys := make([]uint64, len(dead))
	for i, e := range dead {
		keys[i] = e.Key()
	}
	return keys
}

// nextPage returns the keys for the next request, at least one. Their records fill only half of the largest answer, as a margin:
// datagrams are not filled to the last byte, and the informant's records may be longer than this node's.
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
