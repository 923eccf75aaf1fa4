package membership

import (
	"math"
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file handles the digest, the hash of the sender's member table, that comes with each received message. It is the receiving
// half of the agreement (sync_agreement.go), which sends one "question" at a time (agreement.last) until enough members have this
// node's digest. A question is a probe, or for a joining node a "comparison": an exchange of the records that differ.
//
// An answer with an equal digest counts towards the goal. A different digest leads to a comparison or, if that is too slow, to a
// download of the whole table. "Named" members belong to another cluster with which this node was asked to merge.

// handleDigest is called by the Coordinator after everything else in a message was merged. It reports whether the message is an
// answer that leaves the table of this joining node incomplete.
func (a *agreement) handleDigest(from *sender) (isPartialTable bool) {
	env := from.envelope
	if env.Digest == 0 {
		return false
	}
	isMember := from.isKnownProcess && from.entry.Live() && env.Sender != a.key
	if isMember {
		a.tally.note(a.now, a.table, from)
	}
	isAnswer := a.last.isOpen && env.Ack != 0 && a.isAnswer(from)
	if isAnswer && env.Ack == a.last.sequence {
		a.roundTrip = a.now.Sub(a.last.askedAt)
		if a.cfg.Observer { // an observer has no other probes with which to measure round trips
			a.noteRoundTrip(env.Sender, a.last.askedAt)
		}
	}
	if a.agrees(env.Digest) {
		a.handleEqualDigest(from, isAnswer, isMember)
		return false
	}
	if a.stage == stageJoining && a.isInComparison(from, from.in.Source) { // answers to earlier questions count here too
		a.noteTableAnswer(from)
	}
	switch {
	case isAnswer && a.isJoined:
		a.handleDifference(from)
	case isAnswer:
		a.handlePartialTable(from)
		return true
	case isMember && a.isJoined:
		a.sync.noteDifference(from) // for background anti-entropy
	}
	return false
}

// handleEqualDigest handles a message with this node's digest. isAnswer is true if it answers the last question, and isMember if its
// sender is a live member.
func (a *agreement) handleEqualDigest(from *sender, isAnswer, isMember bool) {
	named := a.namedIndex(from.envelope.Sender)
	switch {
	case a.stage == stageJoining && !a.hasWholeTable(from):
		// Both tables may be equally incomplete, so go on to another member.
		if isAnswer || a.isInComparison(from, from.in.Source) { // on a slow link, each answer is to an earlier question
			a.noteTableAnswer(from)
		}
		if isAnswer {
			a.last.answers++
			a.last.wasEqual = true
			a.nextAt = min(a.nextAt, a.now.Add(a.pause()))
		}
	case isAnswer:
		a.handleMatch()
	case a.stage == stageJoining && isMember: // any member will do to complete a join, asked or not
		a.handleMatch()
	case named >= 0:
		a.endNamed(named)
	}
}

// hasWholeTable reports whether the sender can be assumed to know all members. That is not so if it is still joining. The exception
// is the start of a new cluster: both nodes are "cold", which means that they know of no running cluster, and the sender is a seed
// that has answered this node.
func (a *agreement) hasWholeTable(from *sender) bool {
	if hasFlag(from, hearsayv1.EnvelopeFlagCold) {
		isSender := func(s seed) bool { return s.isAnswered && s.key == from.envelope.Sender }
		return a.isCold() && slices.ContainsFunc(a.seeds.list, isSender)
	}
	return !isJoiningSender(from)
}

// isJoiningSender reports whether the flags of a message, or its sender's record, show that the sender has not joined.
func isJoiningSender(from *sender) bool {
	hasJoiningRecord := from.isKnownProcess && isJoining(from.entry)
	return isColdSender(from) || hasJoiningRecord
}

// isJoining reports whether a member says that it is joining, whether or not it is also suspected.
func isJoining(e *records.Entry) bool { return e.OwnStatus() == StatusJoining }

// isAnswer reports whether a message is the ack of the last question, or belongs to a comparison with the member that was asked.
func (a *agreement) isAnswer(from *sender) bool {
	return from.envelope.Ack == a.last.sequence || a.isInComparison(from, a.last.to.address)
}

// isInComparison reports whether a message answers a step of a comparison that this node has sent to the address.
func (a *agreement) isInComparison(from *sender, address netip.AddrPort) bool {
	q := a.questions.find(from.envelope.Ack, address)
	return q != nil && (q.kind == questionBuckets || q.kind == questionRecords)
}

// handleMatch counts an answer that agrees, and schedules the next question.
func (a *agreement) handleMatch() {
	a.last.answers++
	a.last.isOpen = false
	a.agreedAt = a.now
	a.matches++
	if !a.isJoined { // the join is complete, so a running download is no longer needed
		a.download.end()
	}
	a.nextAt = a.now.Add(a.pause())
	if i := a.namedIndex(a.last.to.key); i >= 0 {
		a.endNamed(i)
		a.nextAt = a.now
	}
}

// handleDifference handles an answer with another digest, on a node that has joined.
func (a *agreement) handleDifference(from *sender) {
	a.last.answers++
	if a.isAsking() {
		a.matches = 0
	}
	a.nextAt = a.now.Add(a.pause())
	if from.envelope.Ack != a.last.sequence {
		return // the message belongs to a comparison that is already running
	}
	a.last.to = a.replyTo(from)
	a.last.sequence = 0
	if i := a.namedIndex(a.download.source.key); i >= 0 && a.download.isRefused() {
		a.named[i].hasRefused = true
		a.download.end()
	}
	switch named := a.namedIndex(a.last.to.key); {
	case named >= 0:
		a.continueMerge(from, named)
	case from.envelope.Delta != nil: // the ack carries gossip, so the difference may vanish by itself
		a.sync.noteDifference(from)
	default:
		a.compareWithLast()
	}
}

// continueMerge handles another digest in the ack of the named member at index i.
func (a *agreement) continueMerge(from *sender, i int) {
	m := &a.named[i]
	if !m.hasRefused {
		a.downloadIfDue(from, m.wantedAt, a.table.LiveCount()-m.live)
	}
	switch {
	case a.download.isRunning:
		// The download takes the place of comparisons.
	case a.isOverdue(max(m.wantedAt, a.grewAt)): // comparisons no longer bring new members
		a.endNamed(i)
	case a.state.gaps.Len() > 0:
		// Member state is still being fetched, which explains the difference.
	default:
		a.compareWithLast()
	}
}

// compareWithLast begins a comparison with the member that was asked last. In a mass start, it allows more time for the answer.
func (a *agreement) compareWithLast() {
	a.sync.startComparison(a.last.to)
	if !a.pace.MayInfer(pace.Divergence) {
		a.nextAt = a.now.Add(a.pace.Wait(pace.ForAnswer, a.cfg.GossipInterval))
	}
}

// downloadIfDue begins to download the sender's table if the comparisons since wantedAt have shown many newMembers, or have taken
// a probe interval. In a mass start they are always slow, so they get maxSyncPeriods intervals there.
func (a *agreement) downloadIfDue(from *sender, wantedAt Instant, newMembers int) {
	if isJoiningSender(from) {
		return
	}
	isSlow := a.pace.MayInfer(pace.Divergence) && a.now.Sub(wantedAt) >= a.cfg.ProbeInterval
	if isSlow || a.isOverdue(wantedAt) || newMembers >= downloadSize {
		a.download.begin(a.replyTo(from))
	}
}

// noteTableAnswer notes that a member has answered this joining node without completing the join, and considers a download.
func (a *agreement) noteTableAnswer(from *sender) {
	a.wantedAt = min(a.wantedAt, a.now) // the time limits of a join run from its first answer
	a.answeredAt = a.now
	if q := a.questionOf(from); q != nil {
		a.noteTableRoundTrip(q)
	}
	if !a.hasAllRecords {
		// An answer that had room for two more records of the largest size was not cut short.
		a.hasAllRecords = a.isWholeAnswer(from, maxBulkBytes-headerBytes-2*records.MaxRecordBytes)
	}
	if !a.skipsDownload() {
		a.downloadIfDue(from, a.wantedAt, a.expectedMembers(from))
	}
}

// expectedMembers returns the size of the cluster, as far as this joining node can tell from its table and from an answer. In a
// mass start only the table counts: further comparisons lead to other members, so that the seed does not serve all downloads.
func (a *agreement) expectedMembers(from *sender) int {
	delta := from.envelope.Delta
	if delta == nil || !a.pace.MayInfer(pace.Divergence) {
		return a.table.LiveCount()
	}
	return max(a.table.LiveCount(), estimateMembers(delta.Records))
}

// minSample is the least number of records from which estimateMembers draws a conclusion.
const minSample = 8

// estimateMembers estimates the size of a table from some of its records, or returns 0 if they are too few. Keys are spread evenly,
// and a comparison brings the records of adjacent buckets, so the closer their keys are, the larger the table is. Records that are
// not adjacent make the estimate too low.
func estimateMembers(sample []hearsayv1.NodeRecord) int {
	if len(sample) < minSample {
		return 0
	}
	lowest, highest := uint64(math.MaxUint64), uint64(0)
	for i := range sample {
		key := wire.Key(sample[i].ID)
		lowest = min(lowest, key)
		highest = max(highest, key)
	}
	spacing := max((highest-lowest)/uint64(len(sample)-1), 1)
	return int(min(math.MaxUint64/spacing, math.MaxInt32))
}

// isWholeAnswer reports whether one message probably has all records that this node lacked. That is so if the transport allows
// messages of maxBulkBytes, and a sender that knows all members has needed fewer than limit bytes.
func (a *agreement) isWholeAnswer(from *sender, limit int) bool {
	if a.bulkBytes(a.replyTo(from)) != maxBulkBytes || from.envelope.Delta == nil {
		return false
	}
	return from.envelope.Size() < limit && a.hasWholeTable(from)
}

// handlePartialTable handles an answer that leaves the table of this joining node incomplete. The node waits for further datagrams
// of that answer before it asks another member, unless Config.AnswerDatagrams have arrived, the most that an answer can have.
//
// In the first moments of a join, if few other nodes are joining, it asks the same member again almost at once. The likely cause of
// the difference is then a change during the exchange, which other members would learn of even later.
func (a *agreement) handlePartialTable(from *sender) {
	took := a.now.Sub(a.last.askedAt)
	a.wantedAt = min(a.wantedAt, a.now)
	a.nextAt = a.now.Add(a.retryDelay())
	hasJustBegun := a.now.Sub(a.wantedAt)+took < a.retryDelay()/2
	if hasJustBegun && a.peers.countJoining() < pace.CalmSize {
		a.nextAt = a.now.Add(max(2*took, a.cfg.GossipInterval/eagerGap))
		a.preferred = a.replyTo(from)
	}
	a.last.answers++
	if a.last.answers >= a.cfg.AnswerDatagrams {
		a.nextAt = a.now
	}
	a.last.isWhole = a.isWholeAnswer(from, maxBulkBytes/2)
}

// pause returns the time from an answer to the next question.
func (a *agreement) pause() time.Duration {
	took, interval := a.now.Sub(a.last.askedAt), a.cfg.GossipInterval
	switch named := a.namedIndex(a.last.to.key); {
	case !a.pace.MayInfer(pace.Divergence): // in a mass start, a slow answer shows load, so ask less often
		return a.pace.Wait(pace.BetweenComparisons, 2*took)
	case named >= 0: // allow two round trips for the comparison, and back off as the merge gets older
		return min(2*took+interval/eagerGap+a.now.Sub(a.named[named].wantedAt)/4, a.cfg.ProbeInterval)
	case a.isAsking() && !a.cfg.Observer:
		return interval / 4
	case a.tally.isAwaited || len(a.named) > 0:
		return interval
	}
	return a.cfg.ProbeInterval
}
