package membership

import (
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/state"
)

// stateAnswerFactor multiplies Config.AnswerDatagrams for answers with state.
const stateAnswerFactor = 4

// answerState sends the requested state, as much as an answer may hold. The last delta
// says whether there is more.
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
			s.checkRequest(request)
		}
		if !a.add(e, stateRequest(request)) {
			break
		}
	}
	a.flush()
}

// stateAnswer builds the envelopes of an answer.
type stateAnswer struct {
	relay *stateRelay
	to    destination
	ack   uint32
	// remaining is the number of envelopes that can still be opened. Each has fullRoom
	// bytes for state.
	remaining, fullRoom int
	// draft is the open envelope, or nil.
	draft *draft
	// isCut: the last delta in the draft does not end the state of its member.
	isCut bool
	// isBulk: the state of one member has filled an envelope. On a reliable network, probes must not wait behind the rest.
	isBulk bool
}

// add adds the requested state of one member. It reports whether there is room for
// another member.
func (a *stateAnswer) add(e *records.Entry, r state.Request) bool {
	delta, held := &a.relay.delta, heldState(e)
	for cursor := held.Begin(r); ; {
		if a.draft == nil && !a.open() {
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
		if a.draft.room < delta.Size()+stateEndBytes { // without changes, only the versions need room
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
		a.end(hearsayv1.StateEndAll)
		if delta.To < held.ContiguousVersion() { // the request had an upper limit
			a.end(hearsayv1.StateEndCut)
		}
		return true
	}
}

// end marks the last delta.
func (a *stateAnswer) end(end hearsayv1.StateEnd) {
	a.draft.stateDeltas[len(a.draft.stateDeltas)-1].End = end
}

// open opens an envelope. It reports whether the answer may have another one.
func (a *stateAnswer) open() bool {
	if a.remaining == 0 {
		return false
	}
	a.remaining--
	a.draft = a.relay.openAnswer(a.to, a.ack)
	a.draft.measure(a.relay.bulkBytes(a.to))
	return true
}

// flush sends the open envelope. It reports whether there was anything in it.
func (a *stateAnswer) flush() bool {
	d := a.draft
	a.draft = nil
	if d == nil || d.empty() {
		return false
	}
	if a.isCut && a.remaining == 0 {
		d.stateDeltas[len(d.stateDeltas)-1].End = hearsayv1.StateEndCut
	}
	a.isBulk = a.isBulk || a.isCut && d.stateDeltas[0].Owner == d.stateDeltas[len(d.stateDeltas)-1].Owner
	d.isBulk = a.isBulk && slices.Contains(a.relay.cfg.ReliableNetworks, a.to.network)
	a.relay.stats.StateAnswers += uint64(len(d.stateDeltas))
	a.relay.post(d)
	return true
}
