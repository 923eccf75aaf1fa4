package membership

import (
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/buffers"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// The cost of an element in an envelope besides its own encoded size: a tag and a
// length. The delta around the records costs the same once, with a longer length.
const (
	elementOverhead = 3
	deltaOverhead   = 4
)

// destination is the receiver of an envelope.
type destination struct {
	address netip.AddrPort
	network string
	// key and id are 0 and empty if the node at the address is not known.
	key     uint64
	id      string
	version uint8
}

// draft is an envelope that is being filled, with memory for its parts. All of it is
// reused.
type draft struct {
	to       destination
	envelope hearsayv1.Envelope
	// room is the number of bytes that still fit. measure sets it.
	room int
	// isBulk becomes Outbound.Bulk.
	isBulk bool
	// shownDeadFor goes with the verdict against the receiver (shownDeadFor).
	shownDeadFor uint32

	delta        hearsayv1.MembershipDelta
	records      []hearsayv1.NodeRecord
	accusations  []hearsayv1.Accusation
	probeRequest hearsayv1.ProbeRequest
	probeReply   hearsayv1.ProbeReply
	buckets      hearsayv1.BucketFingerprints
	fingerprints hearsayv1.RecordFingerprints
	syncRequest  hearsayv1.SyncRequest
	join         hearsayv1.Join
	joinAck      hearsayv1.JoinAck
	stateDeltas  []hearsayv1.StateDelta
	messages     []hearsayv1.AppMessage
	token        []byte
}

// reset empties the draft and keeps its memory.
func (d *draft) reset(to destination) {
	d.to, d.room, d.isBulk = to, 0, false
	clear(d.records)
	d.records, d.accusations, d.stateDeltas = d.records[:0], d.accusations[:0], d.stateDeltas[:0]
	clear(d.messages)
	d.token, d.messages = d.token[:0], d.messages[:0]
	d.envelope = hearsayv1.Envelope{}
}

// hideRecord makes the header that of a node without a record. The receiver then requests none.
func (d *draft) hideRecord() {
	kept := d.envelope.Flags & uint32(hearsayv1.EnvelopeFlagSmallDatagrams)
	d.envelope.Incarnation, d.envelope.Flags = 0, kept|uint32(hearsayv1.EnvelopeFlagNoRecord)
}

// measure sets the room to the budget minus the fixed parts, which must be complete.
func (d *draft) measure(budget int) { d.room = budget - d.envelope.Size() }

// reserve takes bytes from the room if it has them, and reports whether it did.
func (d *draft) reserve(bytes int) bool {
	if bytes > d.room {
		return false
	}
	d.room -= bytes
	return true
}

// addRecord appends a record if it fits. It shares the record's strings and owner
// bytes.
func (d *draft) addRecord(rec *hearsayv1.NodeRecord) bool {
	if d.shownDeadFor > 0 && rec.ID == d.to.id {
		about := *rec
		about.GoneSeconds = d.shownDeadFor
		rec = &about
	}
	cost := rec.Size() + elementOverhead
	if d.envelope.Delta == nil {
		cost += deltaOverhead
	}
	if !d.reserve(cost) {
		return false
	}
	d.records = append(d.records, *rec)
	d.delta = hearsayv1.MembershipDelta{Records: d.records}
	d.envelope.Delta = &d.delta
	return true
}

// addEntry appends the record of an entry if it fits.
func (d *draft) addEntry(e *records.Entry) bool {
	rec := e.Record()
	return d.addRecord(&rec)
}

// setProbeRequest makes the envelope a request for an indirect probe.
func (d *draft) setProbeRequest(target records.Subject, sequence uint32, timeout time.Duration) {
	d.probeRequest = hearsayv1.ProbeRequest{
		Target: target.Key, Generation: uint64(target.Generation), Incarnation: uint32(target.Incarnation),
		Sequence: sequence, TimeoutMicros: uint32(timeout.Microseconds()),
	}
	d.envelope.ProbeRequest = &d.probeRequest
}

// addAccusation appends an accusation if it fits.
func (d *draft) addAccusation(a *hearsayv1.Accusation) bool {
	if !d.reserve(a.Size() + elementOverhead) {
		return false
	}
	d.accusations = append(d.accusations, *a)
	d.envelope.Accusations = d.accusations
	return true
}

// addAccusationsAndVerdict adds the accusations and the verdict against a member, so that it can
// refute.
func (d *draft) addAccusationsAndVerdict(e *records.Entry) {
	if !e.Live() {
		d.addEntry(e)
	}
	var stand [records.MaxAccusers]hearsayv1.Accusation
	for _, a := range e.AppendAccusations(stand[:0]) {
		d.addAccusation(&a)
	}
}

// messageOverhead is the tag and the length of a message of a call.
const messageOverhead = 5

// addMessage appends a message of a call if it fits. It shares the payload.
func (d *draft) addMessage(m *hearsayv1.AppMessage) bool {
	if !d.reserve(m.Size() + messageOverhead) {
		return false
	}
	d.messages = append(d.messages, *m)
	d.envelope.App = d.messages
	return true
}

// empty reports whether nothing was added.
func (d *draft) empty() bool {
	return len(d.records) == 0 && len(d.accusations) == 0 && len(d.stateDeltas) == 0
}

// Limits of the outbox: the envelopes that the driver has not taken, and the drafts of
// up to 3 KB each that are kept for reuse. These are enough for a step with a few
// updates.
const (
	maxOutbox  = 8192
	keptDrafts = 8
)

// outbox holds envelopes until the driver takes them.
type outbox struct {
	drafts []*draft
	used   int
	out    []Outbound
	// isTaken: the driver has the envelopes in out. Their drafts are free again at the
	// next input.
	isTaken bool
	// spent has pooled buffers to which only these envelopes can still refer.
	spent [][]byte
	// isOversized: the drafts are not used again.
	isOversized bool
	// transferPeriods is the number of periods for which a transfer keeps all drafts.
	transferPeriods int
	dropped         uint64
}

// begin frees the drafts that the driver has taken.
func (b *outbox) begin() {
	if !b.isTaken {
		return
	}
	b.isTaken, b.used, b.out = false, 0, b.out[:0]
	for _, buffer := range b.spent {
		buffers.Put(buffer)
	}
	b.spent = slices.Delete(b.spent, 0, len(b.spent))
	if b.isOversized {
		b.drafts, b.out, b.isOversized = nil, nil, false
	}
	if len(b.drafts) > keptDrafts && b.transferPeriods == 0 {
		b.drafts, b.out = slices.Clone(b.drafts[:keptDrafts]), nil
	}
}

// noteTransfer keeps the drafts for the next run of a large call, until the period after this one has ended.
func (b *outbox) noteTransfer() { b.transferPeriods = 2 }

// endPeriod releases the drafts after a transfer.
func (b *outbox) endPeriod() {
	if b.transferPeriods > 0 {
		b.transferPeriods--
		b.isOversized = b.isOversized || b.transferPeriods == 0
	}
}

// open returns an empty draft. The next open reuses it, unless send comes first.
func (b *outbox) open(to destination) *draft {
	if b.used == len(b.drafts) {
		b.drafts = append(b.drafts, &draft{})
	}
	d := b.drafts[b.used]
	d.reset(to)
	return d
}

// send adds the draft that was opened last to the envelopes for the driver.
func (b *outbox) send(d *draft) {
	if len(b.out) >= maxOutbox {
		b.dropped++
		return
	}
	b.used++
	b.out = append(b.out, Outbound{
		Target: d.to.address, Network: d.to.network, ExpectedID: d.to.id, Version: d.to.version, Envelope: &d.envelope, Bulk: d.isBulk,
	})
}

// take returns the envelopes for the driver.
func (b *outbox) take() []Outbound {
	b.isTaken = true
	return b.out
}

// pack divides the room of a draft between two kinds of content. Each first gets half of it, so that
// none starves the other. Then they fill the rest in order.
func pack(d *draft, first, second func(*draft)) {
	half := d.room / 2
	for _, fill := range [...]func(*draft){first, second} {
		rest := d.room - half
		d.room = half
		fill(d)
		d.room += rest
	}
	first(d)
	second(d)
}
