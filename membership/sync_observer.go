package membership

import (
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
)

// observer removes outdated members from the table of an observer, a node that follows a cluster without being a member
// (Config.Observer). An observer declares nobody dead, and nobody tells it when the last members leave. Its table can therefore
// outlive the cluster, and a new cluster can appear at the same addresses. There are two remedies:
//
//   - If no member answers for some time, the observer is "isolated". Its view shows all members as dead, but it keeps asking at
//     their addresses. With the first answer, it begins a new table.
//   - If a new cluster answers before that, anti-entropy shows which records the members lack. The observer asks the members for
//     these records, and drops each record that they repeatedly fail to send.
//
// Members must never learn of a process from an observer: they would declare it dead, and count it against their majority. So an
// observer offers no records (askAbout), and members ignore what a faulty one offers (isUnknownFromObserver).
type observer struct {
	base
	// questioned counts, by the key (hash of the ID) of a member, the requests for its record that have not brought the record.
	questioned map[uint64]int
	// strictUntil is the time until which one such request is enough to drop a record. It is set when messages resume after a
	// silence, in which the cluster may have been replaced.
	strictUntil Instant
}

const (
	// maxUnanswered is the number of requests after which a record is dropped. There is about one per probe interval, so the record
	// of a real member has had time to reach all tables.
	maxUnanswered = 2 * maxSyncPeriods
	// maxQuestionedKeys limits the keys in one request, so that it fits the smallest datagram.
	maxQuestionedKeys = 48
)

// endPeriod is called at the end of each probe interval. It drops records, and notices when the observer has become isolated.
func (o *observer) endPeriod() {
	o.dropUnconfirmed()
	// pace forbids contact with others than the seed while the seed says that it is busy with many joins.
	if len(o.table.Peers()) == 0 || !o.pace.MayContact(pace.OthersThanSeed) {
		return // the observer has asked nobody in this interval, so silence means nothing
	}
	// The limit of silence, LonePeriods, is as long as a member waits before it declares a death that nobody else confirms.
	hasBecomeIsolated := o.partition.EndPeriod(partition.Unanswered, suspicion.LonePeriods(o.cfg.tolerancePeriods()))
	if hasBecomeIsolated {
		o.showIsolation()
	}
}

// handleHeader is called for each message before its content is merged. When an isolated observer gets its first answer from a
// member, it drops all records except the sender's, and reports true.
func (o *observer) handleHeader(from *sender) (startsOver bool) {
	env := from.envelope
	if env.Digest == o.table.Digest() {
		clear(o.questioned) // the sender has the same table, which confirms all records
	}
	if o.memberHeardAt < o.afterPeriods(-observerSilence) {
		o.strictUntil = o.afterPeriods(1)
	}
	// A message without an ack is no answer, and a sender without a record is no member.
	if !o.partition.IsIsolated() || env.Ack == 0 || hasFlag(from, hearsayv1.EnvelopeFlagNoRecord) {
		return false
	}
	for _, e := range slices.Clone(o.table.Peers()) {
		if e.Key() != env.Sender || !e.HasNonce(env.Generation) {
			o.drop(e)
		}
	}
	return true
}

// askAbout is called when anti-entropy has found entries that the member at to lacks, or has in another version. A member would now
// send these entries. An observer asks for them instead, to find out whether they still exist. ack is the sequence number of the
// message that it answers.
func (o *observer) askAbout(to destination, ack uint32, entries []*records.Entry) {
	if len(entries) == 0 {
		return
	}
	if o.questioned == nil {
		o.questioned = make(map[uint64]int)
	}
	d := o.openRequest(to, questionRecords, 0, nil)
	d.envelope.Ack = ack
	for _, e := range entries[:min(len(entries), maxQuestionedKeys)] {
		o.questioned[e.Key()]++
		if o.now < o.strictUntil {
			o.questioned[e.Key()] = max(o.questioned[e.Key()], maxUnanswered)
		}
		d.syncRequest.Keys = append(d.syncRequest.Keys, e.Key())
	}
	o.post(d)
}

// confirm is called for each received record, which shows that the cluster knows that process. e is the entry with its ID, or nil.
func (o *observer) confirm(e *records.Entry, rec *hearsayv1.NodeRecord) {
	if len(o.questioned) > 0 && e != nil && e.Generation() == Generation(rec.Generation) {
		delete(o.questioned, e.Key())
	}
}

// dropUnconfirmed drops the records that were requested maxUnanswered times without success.
func (o *observer) dropUnconfirmed() {
	var keys []uint64
	for key, count := range o.questioned {
		switch {
		case o.livePeer(key) == nil:
			delete(o.questioned, key)
		case count == maxUnanswered: // allow one more probe interval for the last answer
			o.questioned[key]++
		case count > maxUnanswered:
			keys = append(keys, key)
		}
	}
	slices.Sort(keys) // the order of a map is not deterministic
	for _, key := range keys {
		o.drop(o.livePeer(key))
	}
}

// drop removes a member from the table, and asks for a view without it.
func (o *observer) drop(e *records.Entry) {
	delete(o.questioned, e.Key())
	o.table.Drop(e)
	o.noteChange()
	o.backlog.add(true)
}

// isUnknownFromObserver reports whether rec is a live member that this node has never known, and that an observer offers during
// anti-entropy. Such a record is ignored. If the member exists, this node will hear of it from a member.
func (c *core) isUnknownFromObserver(from *sender, rec *hearsayv1.NodeRecord) bool {
	if !hasFlag(from, hearsayv1.EnvelopeFlagNoRecord) || rec.Verdict != hearsayv1.VerdictNone || rec.ID == c.cfg.ID {
		return false
	}
	asked := c.questionOf(from)
	return asked != nil && asked.kind == questionRecords && c.table.KnownGeneration(rec.ID) == 0
}
