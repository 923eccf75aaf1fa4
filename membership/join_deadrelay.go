package membership

import (
	"math"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// deadRelay tells new nodes which members are dead, and lets a node keep that knowledge across its own restart.
//
// A joining node copies only the live members from another node's table. Without the relay, a dead member would be forgotten once
// all others have restarted. But it may be running on the other side of a partition, and this side could then mistake itself for
// the majority (partition_side.go).
//
// The Coordinator calls sendDead when it first sees a new member. So that not all members send the same list, they are ordered on a
// ring by their keys (the hashes of their IDs), and only the new member's predecessors send it.
//
// No member sees an observer start, so that asks for the list: as the last step of its join (fetch), and later to follow it (poll).
type deadRelay struct {
	base
	sync *reconciler

	// Only an observer uses these fields.

	// isInformed is true once a member has sent the list for the present table.
	isInformed bool
	// attempts counts the requests of fetch.
	attempts int
	// askedAt is the time of the latest request.
	askedAt Instant
}

const (
	// deadSenders is the number of predecessors that send the list. It is not acknowledged, so one sender would be too few.
	deadSenders = 3
	// maxDeadDatagrams limits the datagrams with which one sender sends the list.
	maxDeadDatagrams = 16
	// maxDeadQuestions is how often a joining observer asks for the list. With 20 % loss, all fail for one in 3,500.
	maxDeadQuestions = 8
	// maxDeadKeys limits the keys in such a request, so that it fits the smallest datagram.
	maxDeadKeys = 32
	// deadRefreshPeriods is the number of probe intervals after which an observer that knows dead members asks again. Digests cover
	// only the live ones, so nothing else tells it that one has been forgotten.
	deadRefreshPeriods = 10
)

// sendDead sends the dead members to a new member, if this node is one of its predecessors or its seed (isSeed). The seed takes
// part because a partition may keep the predecessors from reaching the new member.
func (r *deadRelay) sendDead(joining *records.Entry, isSeed bool) {
	if r.stage != stageUp || !joining.Live() || len(r.table.Gone()) == 0 {
		return
	}
	// Unsigned subtraction gives the distance along the ring.
	between := countFunc(r.table.Peers(), func(e *records.Entry) bool { return e.Key()-r.key < joining.Key()-r.key })
	if isSeed || between < deadSenders {
		r.postDead(joining, r.dead(r.now))
	}
}

// sendDeadAfterMassStart is called on a seed when a mass start over QUIC or TCP has ended. It sends the dead members to each member
// that has appeared since the given time and has talked to this node. Their predecessors have not done so, because such a mass
// start spreads new members by comparing tables, which does not trigger sendDead.
func (r *deadRelay) sendDeadAfterMassStart(since Instant) {
	dead := r.dead(r.now)
	for _, e := range r.table.Peers() {
		if e.IsHeard() && e.VerdictChangedAt() >= since {
			r.postDead(e, dead)
		}
	}
}

// postDead sends the records in dead to one member.
func (r *deadRelay) postDead(receiver *records.Entry, dead []hearsayv1.NodeRecord) {
	if to, ok := r.peers.route(receiver); ok {
		r.postBulk(to, 0, maxDeadDatagrams, len(dead), func(d *draft, i int) bool { return d.addRecord(&dead[i]) })
	}
}

// fetch asks for the list on an observer that has all live members, first at the member that has completed its table. It returns when
// it must be called again, or Never if the join may end.
func (r *deadRelay) fetch(first destination) Instant {
	if !r.cfg.Observer || r.isInformed {
		return Never
	}
	wait := max(r.cfg.GossipInterval, 2*r.tableRoundTrip)
	switch {
	case r.attempts == 0:
		r.ask(first)
	case r.now < r.askedAt.Add(wait):
		return r.askedAt.Add(wait)
	case r.attempts == maxDeadQuestions:
		return Never // poll goes on
	default:
		r.askAny()
	}
	r.attempts++
	return r.now.Add(wait)
}

// poll is called on an observer in each probe interval.
func (r *deadRelay) poll() {
	isDue := r.askedAt <= r.afterPeriods(-deadRefreshPeriods) && slices.ContainsFunc(r.table.Gone(), isDeadEntry)
	if isDue || !r.isInformed {
		r.askAny()
	}
}

func isDeadEntry(e *records.Entry) bool { return e.Verdict() == hearsayv1.VerdictDead }

func (r *deadRelay) askAny() {
	r.askedAt = r.now
	for _, e := range r.peers.pickAny(1, nil) {
		r.ask(r.peers.addressOf(e))
	}
}

// ask requests the list, and the records of members that are dead here. It also requests the receiver's own record, so that there is
// an answer if nobody is dead, and from a release that does not know the question.
func (r *deadRelay) ask(to destination) {
	r.askedAt = r.now
	d := r.openRequest(to, questionDead, 0, r.questions.tokenFor(r.now, to.address))
	d.syncRequest.WantsDead = true
	d.syncRequest.Keys = append(d.syncRequest.Keys, to.key)
	for _, e := range r.table.Gone() {
		if isDeadEntry(e) && len(d.syncRequest.Keys) < maxDeadKeys {
			d.syncRequest.Keys = append(d.syncRequest.Keys, e.Key())
		}
	}
	r.post(d)
}

// answer sends the requested records and the list in one series of messages, so that a short list arrives whole or not at all.
func (r *deadRelay) answer(from *sender) {
	if !r.sync.admitOrChallenge(from) {
		return
	}
	var list []hearsayv1.NodeRecord
	keys := from.envelope.SyncRequest.Keys
	for _, key := range keys[:min(len(keys), maxDeadKeys)] {
		if e := r.table.Lookup(key); e != nil && !isDeadEntry(e) {
			list = append(list, e.Record())
		}
	}
	list = append(list, r.dead(r.now)...)
	r.postBulk(r.replyTo(from), from.envelope.Sequence, maxDeadDatagrams, len(list), func(d *draft, i int) bool { return d.addRecord(&list[i]) })
}

// handleAnswer notes the arrival of the list, which the Coordinator has merged.
func (r *deadRelay) handleAnswer(from *sender) {
	if !r.cfg.Observer || from.envelope.Delta == nil {
		return
	}
	if asked := r.questionOf(from); asked != nil && asked.kind == questionDead {
		r.isInformed = true
	}
}

// dead returns the records of the dead members, each with the seconds since it was declared dead. That age is at least 1, because
// receivers take a record with 0 for news, and gossip it.
func (r *deadRelay) dead(now Instant) []hearsayv1.NodeRecord {
	var dead []hearsayv1.NodeRecord
	for _, e := range r.table.Gone() {
		if isDeadEntry(e) {
			rec := e.Record()
			rec.GoneSeconds = uint32(min(max(now.Sub(e.VerdictChangedAt())/time.Second, 1), math.MaxUint32))
			dead = append(dead, rec)
		}
	}
	return dead
}

// Dead returns the records of the members that were declared dead, each with the time since then. A node that starts
// again can pass them to RememberDead.
func (c *Coordinator) Dead(now Instant) []hearsayv1.NodeRecord { return c.deadRelay.dead(now) }

// RememberDead adds members that were dead when the node ran last. It ignores invalid records, and
// records that are older than what the node already knows.
func (c *Coordinator) RememberDead(now Instant, dead []hearsayv1.NodeRecord) {
	c.begin(now)
	for i := range dead {
		if dead[i].Verdict != hearsayv1.VerdictDead || dead[i].GoneSeconds == 0 {
			continue
		}
		e, outcome, err := c.table.Merge(c.now, &dead[i])
		if err == nil && outcome.Has(records.Changed) {
			c.detector.noteRecord(e)
		}
	}
}
