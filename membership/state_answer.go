package membership

import (
	"cmp"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/data/traffic"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/state"
)

// This file answers a peer's request for member state, and converts state to and from its wire form. A request names members, and
// for each the version up to which the peer has its writes. The answer consists of deltas, each with a range of one member's writes,
// in a limited number of envelopes (messages). The last delta for a member is marked StateEndAll if this node has nothing more, or
// StateEndCut if the peer should ask for the rest. state_request.go is the other side.

const (
	// stateAnswerFactor times Config.AnswerDatagrams is the most envelopes in one answer.
	stateAnswerFactor = 4
	// stateEndBytes is the encoded size of the mark StateDelta.End, for which each delta leaves room.
	stateEndBytes = 2
)

// answerState sends the state that the sender has requested. The Coordinator calls it once the sender has proven its address.
func (s *stateRelay) answerState(from *sender) {
	env := from.envelope
	a := stateAnswer{
		relay: s, to: s.replyTo(from), ack: env.Sequence, remaining: stateAnswerFactor * s.cfg.AnswerDatagrams,
		fullRoom: s.bulkBytes(s.replyTo(from)) - headerBytes - stateEndBytes,
	}
	for i := range env.SyncRequest.States {
		request := &env.SyncRequest.States[i]
		e := s.table.Lookup(request.Owner)
		if e == nil || uint64(e.Generation()) != request.Generation {
			continue
		}
		if e == s.table.Self() {
			s.checkRequest(request) // it may reveal a forged copy of this node's state
		}
		if !a.tryAdd(e, stateRequest(request)) {
			break
		}
	}
	a.flush()
}

// stateAnswer builds the envelopes of one answer.
type stateAnswer struct {
	relay *stateRelay
	// to is the peer that has asked.
	to destination
	// ack is the sequence number of the request, which each envelope repeats.
	ack uint32
	// remaining is the number of envelopes that may still be opened.
	remaining int
	// fullRoom is the number of bytes for state in an empty envelope.
	fullRoom int
	// draft is the envelope that is being filled, or nil.
	draft *draft
	// isCut is true if the member of the last delta has further requested writes.
	isCut bool
	// isBulk is true once the state of a single member has filled an envelope. The envelopes are then marked as a large transfer, so
	// that a reliable transport does not let probes wait behind them.
	isBulk bool
}

// tryAdd adds the requested writes of one member, and sends each envelope that becomes full. It reports whether all of them fitted.
func (a *stateAnswer) tryAdd(e *records.Entry, r state.Request) bool {
	delta, held := &a.relay.delta, heldState(e)
	for cursor := held.Begin(r); ; {
		a.open()
		if a.draft == nil {
			return false
		}
		filled := held.Fill(&cursor, a.draft.room-stateEndBytes, a.fullRoom, delta)
		if !filled && !cursor.Done() {
			if !a.flush() {
				return false // not even an empty envelope has room
			}
			continue
		}
		delta.LatestVersion = max(delta.LatestVersion, e.StateVersion())
		if a.draft.room < delta.Size()+stateEndBytes { // even a delta without writes needs room for its versions
			a.flush()
			continue
		}
		a.draft.addState(delta)
		if e == a.relay.table.Self() {
			a.relay.noteOwnSent(delta.Size())
		}
		a.isCut = !cursor.Done()
		if a.isCut {
			continue
		}
		a.draft.lastDelta().End = hearsayv1.StateEndAll
		if delta.To < held.ContiguousVersion() { // the request had an upper limit, and this node has writes beyond it
			a.draft.lastDelta().End = hearsayv1.StateEndCut
		}
		return true
	}
}

// open begins the next envelope, unless one is being filled or the answer may have no more.
func (a *stateAnswer) open() {
	if a.draft != nil || a.remaining == 0 {
		return
	}
	a.remaining--
	a.draft = a.relay.openAnswer(a.to, a.ack)
	a.draft.measure(a.relay.bulkBytes(a.to))
}

// flush sends the envelope that is being filled, unless it is empty. It reports whether it has sent one.
func (a *stateAnswer) flush() bool {
	d := a.draft
	a.draft = nil
	if d == nil || d.empty() {
		return false
	}
	if a.isCut && a.remaining == 0 {
		d.lastDelta().End = hearsayv1.StateEndCut
	}
	if a.isCut && d.stateDeltas[0].Owner == d.lastDelta().Owner {
		a.isBulk = true
	}
	if a.isBulk && a.relay.isReliable(a.to) {
		d.class = traffic.ClassBulk
	}
	a.relay.stats.StateAnswers += uint64(len(d.stateDeltas))
	a.relay.post(d)
	return true
}

// addState appends a delta, for which the caller has made sure that there is room. Values are shared, not copied.
func (d *draft) addState(delta *state.Delta) {
	d.room -= delta.Size() + stateEndBytes
	k := len(d.stateDeltas)
	d.stateDeltas = slices.Grow(d.stateDeltas, 1)[:k+1] // unlike append, this keeps the element's old buffers for reuse
	d.encodeState(&d.stateDeltas[k], delta)
	d.envelope.State = d.stateDeltas
}

// lastDelta returns the delta that addState has appended last.
func (d *draft) lastDelta() *hearsayv1.StateDelta { return &d.stateDeltas[len(d.stateDeltas)-1] }

// deletion is the content of every change that removes a value.
var deletion = &hearsayv1.Change_Deleted{Deleted: true}

// encodeState writes the wire form of a delta to dst, whose buffers it reuses. Values are shared, not copied. To save bytes, a change
// names its message type only if that differs from the type of the delta.
func (d *draft) encodeState(dst *hearsayv1.StateDelta, delta *state.Delta) {
	kind := delta.Type()
	changes := dst.Changes[:0]
	for i := range delta.Changes {
		ch := &delta.Changes[i]
		changes = slices.Grow(changes, 1)[:i+1]
		key := append(changes[i].Key[:0], ch.Key...)
		changes[i] = hearsayv1.Change{
			Field: ch.Field, Key: key, Version: ch.Version, Content: deletion,
			Priority: uint32(ch.Priority), DropAfter: ch.DropAfter, Offset: ch.Offset, TotalSize: ch.TotalSize,
		}
		if !ch.Deleted {
			d.stateValues = append(d.stateValues, hearsayv1.Change_Value{Value: ch.Value})
			changes[i].Content = &d.stateValues[len(d.stateValues)-1]
		}
		if ch.Type != kind {
			changes[i].Type = ch.Type
		}
	}
	*dst = hearsayv1.StateDelta{
		Owner: delta.Owner, Generation: delta.Generation, Type: kind,
		From: delta.From, To: delta.To, GCVersion: delta.GCVersion, Latest: delta.LatestVersion, Changes: changes,
	}
}

func decodeState(dst *state.Delta, delta *hearsayv1.StateDelta) {
	*dst = state.Delta{
		Owner: delta.Owner, Generation: delta.Generation,
		From: delta.From, To: delta.To, GCVersion: delta.GCVersion, LatestVersion: delta.Latest, Changes: dst.Changes[:0],
	}
	for i := range delta.Changes {
		ch := &delta.Changes[i]
		_, isDeleted := ch.Content.(*hearsayv1.Change_Deleted)
		dst.Changes = append(dst.Changes, state.Change{
			Slot:    state.Slot{Type: cmp.Or(ch.Type, delta.Type), Field: ch.Field, Key: string(ch.Key)},
			Version: ch.Version, Value: ch.GetValue(), Deleted: isDeleted,
			Priority: state.Priority(ch.Priority), DropAfter: ch.DropAfter, Offset: ch.Offset, TotalSize: ch.TotalSize,
		})
	}
}

// stateRequest converts a request from its wire form.
func stateRequest(w *hearsayv1.StateRequest) state.Request {
	return state.Request{
		From: w.From, GCVersion: w.GCVersion, Until: w.Until,
		PartVersion: w.PartVersion, PartOffset: w.PartOffset, Continuing: w.Continuing,
	}
}
