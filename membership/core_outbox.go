package membership

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/buffers"
	"github.com/hearsay-gossip/hearsay/internal/data/traffic"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// This file builds outgoing messages. A message is an envelope (hearsayv1.Envelope): a header and any mix of a probe, member
// records, accusations (suspicions), member state and calls. The protocol does no I/O itself. A part of it gets a draft from
// core.open, fills the draft until its byte budget is used up, and passes it to core.post. The envelope then waits in the outbox
// until the driver, the code that owns the Coordinator and the socket, calls Coordinator.Outbound.

// The bytes that the protobuf encoding needs for tags and lengths, in addition to the size of the content.
const (
	// elementOverhead is needed for each element of a list, such as a record or an accusation.
	elementOverhead = 3
	// deltaOverhead is needed once, for the MembershipDelta that wraps the records.
	deltaOverhead = 4
	// messageOverhead is needed for each message of a call, whose length can take more bytes.
	messageOverhead = 5
)

type destination struct {
	// address is where the envelope goes. It is invalid in the zero destination, which stands for "nobody".
	address netip.AddrPort
	// network is the name of the transport to use, as in Endpoint.
	network string
	// key is the hash of the receiver's node ID, or 0 if it is not known who runs at the address.
	key uint64
	// id is the receiver's node ID, or empty if it is not known.
	id string
	// version is the version of the wire format to use, or 0 if the receiver's versions are not known.
	version uint8
}

// draft is an envelope that is being filled. Drafts are reused, so that sending does not allocate.
type draft struct {
	// to is the receiver.
	to destination
	// envelope is the message so far. Its pointers and slices refer to the storage below.
	envelope hearsayv1.Envelope
	// room is the number of bytes that still fit. It is 0 until measure is called.
	room int
	// class is Outbound.Class where the sender knows more than the content shows. Otherwise it is 0, and traffic.ClassOf decides.
	class traffic.Class
	// shownDeadFor is the number of seconds for which this node's view has shown the receiver as dead, or 0. addRecord puts it into
	// the receiver's own record, so that the receiver learns that applications have seen its death. Coordinator.writeHeader sets it.
	shownDeadFor uint32

	// The remaining fields are storage for the corresponding parts of the envelope. Their content is left over from an earlier use,
	// unless the envelope refers to them.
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
	stateValues  []hearsayv1.Change_Value
	messages     []hearsayv1.AppMessage
	token        []byte
}

// reset empties the draft for a new receiver, and keeps its memory.
func (d *draft) reset(to destination) {
	d.to = to
	d.envelope = hearsayv1.Envelope{}
	d.room = 0
	d.class = 0
	clear(d.records) // records and messages refer to memory that the draft must not keep alive
	clear(d.messages)
	d.records = d.records[:0]
	d.messages = d.messages[:0]
	d.accusations = d.accusations[:0]
	d.stateDeltas = d.stateDeltas[:0]
	d.stateValues = d.stateValues[:0]
	d.token = d.token[:0]
}

// hideRecord makes the header say that this node has no member record, so that the receiver does not ask for it.
func (d *draft) hideRecord() {
	// The request for small datagrams (core_pathmtu.go) concerns the path, and so applies without a record too.
	kept := d.envelope.Flags & uint32(hearsayv1.EnvelopeFlagSmallDatagrams)
	d.envelope.Flags = kept | uint32(hearsayv1.EnvelopeFlagNoRecord)
	d.envelope.Incarnation = 0
}

// measure computes the room that is left if the envelope may have budget bytes. Call it after setting fields of the envelope
// directly, and before the add methods.
func (d *draft) measure(budget int) { d.room = budget - d.envelope.Size() }

// tryReserve takes bytes from the room if it has them, and reports whether it did.
func (d *draft) tryReserve(bytes int) bool {
	if bytes > d.room {
		return false
	}
	d.room -= bytes
	return true
}

// addRecord appends a member record if it fits, and reports whether it did. The record's strings and bytes are not copied.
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
	if !d.tryReserve(cost) {
		return false
	}
	d.records = append(d.records, *rec)
	d.delta = hearsayv1.MembershipDelta{Records: d.records}
	d.envelope.Delta = &d.delta
	return true
}

// addEntry is addRecord for an entry of the member table.
func (d *draft) addEntry(e *records.Entry) bool {
	rec := e.Record()
	return d.addRecord(&rec)
}

// setProbeRequest makes the envelope ask its receiver to probe target on behalf of this node (an indirect probe).
func (d *draft) setProbeRequest(target records.Subject, sequence uint32, timeout time.Duration) {
	d.probeRequest = hearsayv1.ProbeRequest{
		Target: target.Key, Generation: uint64(target.Generation), Incarnation: uint32(target.Incarnation),
		Sequence: sequence, TimeoutMicros: uint32(timeout.Microseconds()),
	}
	d.envelope.ProbeRequest = &d.probeRequest
}

// addAccusation appends an accusation if it fits, and reports whether it did.
func (d *draft) addAccusation(a *hearsayv1.Accusation) bool {
	if !d.tryReserve(a.Size() + elementOverhead) {
		return false
	}
	d.accusations = append(d.accusations, *a)
	d.envelope.Accusations = d.accusations
	return true
}

// addAccusationsAndVerdict adds everything that a member would have to refute: its record if that has a verdict (dead or
// removed), and the accusations against it.
func (d *draft) addAccusationsAndVerdict(e *records.Entry) {
	if !e.Live() {
		d.addEntry(e)
	}
	var buffer [records.MaxAccusers]hearsayv1.Accusation
	for _, a := range e.AppendAccusations(buffer[:0]) {
		d.addAccusation(&a)
	}
}

// addMessage appends a message of a call if it fits, and reports whether it did. The payload is not copied.
func (d *draft) addMessage(m *hearsayv1.AppMessage) bool {
	if !d.tryReserve(m.Size() + messageOverhead) {
		return false
	}
	d.messages = append(d.messages, *m)
	d.envelope.App = d.messages
	return true
}

// empty reports whether the draft has no records, accusations or member state.
func (d *draft) empty() bool {
	return len(d.records) == 0 && len(d.accusations) == 0 && len(d.stateDeltas) == 0
}

// pack fills a draft with two kinds of content. Each function is first given half of the room, so that neither starves the other.
// Then first, and after it second, may use what is left.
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

const (
	// maxOutbox limits the envelopes that the driver has not taken yet. Further envelopes are dropped.
	maxOutbox = 8192
	// keptDrafts is the number of drafts, of up to 3 KB each, that are kept for reuse. It is enough to gossip a few updates.
	keptDrafts = 8
)

// outbox holds envelopes until the driver takes them. The zero value is an empty outbox.
type outbox struct {
	drafts []*draft
	// used is the number of drafts at the start of the pool that hold the envelopes in out.
	used int
	// out has the finished envelopes, in order.
	out []Outbound
	// isTaken is true if the driver has taken out. It may read the envelopes until the Coordinator's next input, which calls begin.
	isTaken bool
	// taken is the number of envelopes in out that the driver has taken.
	taken int
	// spent has pooled buffers of calls to which only the envelopes in out can still refer. begin returns them to their pool.
	spent [][]byte
	// isOversized makes begin discard all drafts, because they may have grown larger than ordinary traffic needs.
	isOversized bool
	// transferPeriods counts down the probe intervals during which more than keptDrafts are kept, for a large call.
	transferPeriods int
	// dropped counts the envelopes beyond maxOutbox, for Stats.
	dropped uint64
}

// begin is called at the start of each input. If the driver has taken the envelopes, it frees their drafts.
func (b *outbox) begin() {
	if !b.isTaken {
		return
	}
	b.isTaken = false
	b.taken = 0
	b.used = 0
	b.out = b.out[:0]
	for _, buffer := range b.spent {
		buffers.Put(buffer)
	}
	b.spent = slices.Delete(b.spent, 0, len(b.spent))
	if b.isOversized {
		b.isOversized = false
		b.drafts = nil
		b.out = nil // its array points into the discarded drafts
	}
	if len(b.drafts) > keptDrafts && b.transferPeriods == 0 {
		b.drafts = slices.Clone(b.drafts[:keptDrafts])
		b.out = nil
	}
}

// noteTransfer keeps all drafts until the next probe interval has ended, because a large call will need them for its next fragments.
func (b *outbox) noteTransfer() { b.transferPeriods = 2 }

// endPeriod is called at the end of each probe interval. It lets the drafts go when a large call no longer needs them.
func (b *outbox) endPeriod() {
	if b.transferPeriods == 0 {
		return
	}
	b.transferPeriods--
	if b.transferPeriods == 0 {
		b.isOversized = true
	}
}

// open returns an empty draft. Only one draft can be open: the next call returns the same one again, unless it was sent.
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
		Target: d.to.address, Network: d.to.network, ExpectedID: d.to.id, Version: d.to.version,
		Envelope: &d.envelope, Class: cmp.Or(d.class, traffic.ClassOf(&d.envelope)),
	})
}

// take returns the envelopes that the driver has not had yet.
func (b *outbox) take() []Outbound {
	fresh := b.out[b.taken:]
	b.taken = len(b.out)
	b.isTaken = true
	return fresh
}
