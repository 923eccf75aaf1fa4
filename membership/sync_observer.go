package membership

import (
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
)

// observer gives up the records of an observer that no member confirms. An observer declares no death, and nobody tells
// it of the last members that leave. So its table can outlive its cluster:
//
//   - While no member answers, it is isolated, and shows all as dead. It keeps their addresses, and asks on. With the
//     first answer, it begins a new table.
//   - If a new cluster answers before that, it drops each record that the members lack.
//
// Members must learn of no process from an observer: they would declare it dead, and count it for a majority. So an
// observer offers no records (askAbout), and members take none from earlier versions (isUnknownFromObserver).
type observer struct {
	base
	// questioned counts for each member the questions for its record since the last one that was answered.
	questioned map[uint64]int
	// Until doubtsUntil, one question is enough: the members were silent until a moment ago.
	doubtsUntil Instant
}

const (
	// maxUnanswered is the number of questions after which an observer drops a record. It begins about one comparison in
	// each period, so a real member has had time to reach all tables.
	maxUnanswered = 2 * maxSyncPeriods
	// maxQuestionedKeys fit the smallest datagram.
	maxQuestionedKeys = 48
)

// endPeriod drops records, and reports the start of an isolation, after as many silent periods as for a member.
func (o *observer) endPeriod() {
	o.dropUnconfirmed()
	if len(o.table.Peers()) == 0 || !o.pace.MayContact(pace.OthersThanSeed) {
		return // it has asked no member
	}
	if o.partition.EndPeriod(partition.Unanswered, suspicion.LonePeriods(o.cfg.tolerancePeriods())) {
		o.showIsolation()
	}
}

// handleHeader handles the header of an envelope. At the first answer of a member, an isolated observer drops all
// records but that of the sender. It reports whether it did.
func (o *observer) handleHeader(from *sender) (startsOver bool) {
	env := from.envelope
	if env.Digest == o.table.Digest() {
		clear(o.questioned)
	}
	if o.heardAt < o.afterPeriods(-observerSilence) {
		o.doubtsUntil = o.afterPeriods(1)
	}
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

// askAbout asks a member for the records that it lacks, or has in another version. A member would send its own ones
// instead, but those of an observer may be from a cluster that has ended.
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
		if o.now < o.doubtsUntil {
			o.questioned[e.Key()] = max(o.questioned[e.Key()], maxUnanswered)
		}
		d.syncRequest.Keys = append(d.syncRequest.Keys, e.Key())
	}
	o.post(d)
}

// confirm notes that a member has sent a record. e is the entry with its ID, or nil.
func (o *observer) confirm(e *records.Entry, rec *hearsayv1.NodeRecord) {
	if len(o.questioned) > 0 && e != nil && e.Generation() == Generation(rec.Generation) {
		delete(o.questioned, e.Key())
	}
}

// dropUnconfirmed drops the records that it has asked for too often.
func (o *observer) dropUnconfirmed() {
	var keys []uint64
	for key, count := range o.questioned {
		switch {
		case o.member(key) == nil:
			delete(o.questioned, key)
		case count == maxUnanswered: // the last answer has a period to arrive
			o.questioned[key]++
		case count > maxUnanswered:
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	for _, key := range keys {
		o.drop(o.member(key))
	}
}

func (o *observer) drop(e *records.Entry) {
	delete(o.questioned, e.Key())
	o.table.Drop(e)
	o.noteChange()
	o.backlog.add(true)
}

// isUnknownFromObserver reports whether a node without a record offers a live member that this node has never known. The member
// itself, or another one, will tell this node if it exists.
func (c *core) isUnknownFromObserver(from *sender, rec *hearsayv1.NodeRecord) bool {
	if !hasFlag(from, hearsayv1.EnvelopeFlagNoRecord) || rec.Verdict != hearsayv1.VerdictNone || rec.ID == c.cfg.ID {
		return false
	}
	asked := c.questionOf(from)
	return asked != nil && asked.kind == questionRecords && c.table.KnownGeneration(rec.ID) == 0
}
