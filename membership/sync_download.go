package membership

import (
	"math"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// download fetches all live members of another table, in the order of their keys, and answers such requests. Each page
// names the range of keys that it covers. So the node knows when it has all members, however quickly the tables change,
// and requests only what was lost. The other member keeps no state.
type download struct {
	base
	sync  *reconciler
	state *stateRelay

	// isRunning: source is asked. After its silence or refusal, the agreement finds the next one.
	isRunning bool
	source    destination
	// missing has the ranges that have not arrived, in order, or nil outside a download. The next request begins at
	// the key next.
	missing []hearsayv1.KeyRange
	next    uint64

	// sequence is that of the last request, which was sent at askedAt. The next one is due at dueAt. unanswered counts
	// the requests since the last page.
	sequence       uint32
	askedAt, dueAt Instant
	unanswered     int
	// refusedAt is when the last source refused, or 0 if it has not.
	refusedAt Instant

	// awaited are the members whose records came before their state, oldest first.
	awaited []awaitedState
	// vainWaits counts the waits for state that have ended in silence, since stats.StateDeltas had the value deltas.
	vainWaits int
	deltas    uint64
}

// awaitedState is the state that a member had when its page was written.
type awaitedState struct {
	key, version uint64
	since        Instant
}

const (
	// maxListedRanges limits the ranges in one request, and maxMissingRanges those that the node remembers.
	maxListedRanges  = 16
	maxMissingRanges = 256
	// maxAwaited is the number of members without their state at which the node stops asking for further ones.
	maxAwaited = 512
	// maxStatePeriods limits the wait for the state of a member, which could send it as slowly as it likes.
	maxStatePeriods = 60
	// After maxVainWaits, the node no longer waits for state. Its source answers, but no member at the address in its record.
	maxVainWaits = 2
	// downloadAttempts is the number of requests without an answer after which another member is tried.
	downloadAttempts = 4
	// listingBytes is the size of the field Envelope.Listing with one range.
	listingBytes = 3 + 2 + 18 + 2
)

// begin begins a download from a member, unless one runs or has just been refused. Members of one cluster
// have the same table, so a joining node continues where the last source has stopped.
func (l *download) begin(source destination) {
	if l.isRunning || l.isRefused() && l.now.Sub(l.refusedAt) < l.cfg.ProbeInterval {
		return
	}
	if l.missing == nil || l.isJoined && source.key != l.source.key {
		l.missing, l.next = []hearsayv1.KeyRange{{Last: math.MaxUint64}}, 0
	}
	l.isRunning, l.source, l.dueAt, l.unanswered, l.refusedAt = true, source, l.now, 0, 0
	l.awaited = l.awaited[:0]
	for _, e := range l.table.Peers() { // the last source may have left state open
		l.awaitState(e)
	}
}

// end forgets a download.
func (l *download) end() {
	l.isRunning, l.missing, l.awaited, l.refusedAt, l.tableRoundTrip, l.vainWaits = false, nil, nil, 0, 0, 0
}

// isRefused reports whether the last source has not joined, or has a version without downloads.
func (l *download) isRefused() bool { return l.refusedAt != 0 }

// step sends the next request if that is due. It returns the time of the next call, which is Never if no
// download runs. It reports once that the node has all members, with their state.
func (l *download) step() (next Instant, isComplete bool) {
	if !l.isRunning {
		return Never, false
	}
	for len(l.awaited) > 0 && !l.awaits(l.awaited[0]) {
		l.awaited = l.awaited[1:]
	}
	switch {
	case len(l.missing) == 0 && len(l.awaited) == 0:
		l.end()
		return Never, true
	case len(l.missing) == 0 || len(l.awaited) >= maxAwaited:
		l.isRunning = !l.hearsNoMember()
		if !l.isRunning {
			l.noteVainWait()
			return Never, false
		}
		return l.now.Add(l.retryDelay()), false
	case l.now < l.dueAt:
	case l.unanswered >= downloadAttempts:
		l.isRunning = false
		return Never, false
	default:
		l.request()
	}
	return l.dueAt, false
}

// noteVainWait notes that no member has answered while the node waited for state.
func (l *download) noteVainWait() {
	if l.deltas != l.stats.StateDeltas {
		l.deltas, l.vainWaits = l.stats.StateDeltas, 0
	}
	l.vainWaits++
}

// awaits reports whether state is still on its way. The state relay gives up on state that no member has.
func (l *download) awaits(s awaitedState) bool {
	e := l.member(s.key)
	return e != nil && e.ContiguousVersion() < s.version && l.state.expects(e) && s.since > l.afterPeriods(-maxStatePeriods) &&
		!isUnreachedJoiner(e)
}

// isUnreachedJoiner reports whether a member may have a wrong address, which it corrects only after it has joined. Two such nodes
// must not wait for each other's state.
func isUnreachedJoiner(e *records.Entry) bool { return isJoining(e) && e.Accused() }

// request asks for the missing ranges from the key next on. Those before it are asked for again after the last one, so
// a page that another has overtaken is not sent twice.
func (l *download) request() {
	first := max(slices.IndexFunc(l.missing, func(r hearsayv1.KeyRange) bool { return r.Last >= l.next }), 0)
	ranges := slices.Clone(l.missing[first:min(first+maxListedRanges, len(l.missing))])
	if ranges[0].Last >= l.next {
		ranges[0].First = max(ranges[0].First, l.next)
	}
	l.sequence, l.askedAt = l.expect(questionListing, 0, l.source.address), l.now
	l.dueAt = l.now.Add(max(l.pace.Wait(pace.ForAnswer, l.cfg.GossipInterval), 2*l.waitFor(l.tableRoundTrip), l.streamWait()) << l.unanswered)
	l.unanswered++
	d := l.openProbe(l.source, l.sequence)
	d.token = append(d.token, l.questions.tokenFor(l.now, l.source.address)...)
	d.envelope.Listing, d.envelope.Token = &hearsayv1.Listing{Ranges: ranges}, d.token
	l.post(d)
}

// streamWait returns the least time for the next page. On a reliable network a late page is not lost, and would come twice.
// After one such wait in vain, the source has probably failed.
func (l *download) streamWait() time.Duration {
	if l.unanswered == 0 && slices.Contains(l.cfg.ReliableNetworks, l.source.network) {
		return l.cfg.PauseTolerance
	}
	return 0
}

// repeat repeats the last request after a challenge.
func (l *download) repeat() {
	if l.isRunning && len(l.missing) > 0 {
		l.request()
	}
}

// handleAnswer handles a page, after its records were merged, or an ack that refuses the request.
func (l *download) handleAnswer(from *sender) {
	env := from.envelope
	if !l.isRunning || env.Sender != l.source.key || len(env.Challenge) > 0 {
		return
	}
	q := l.questionOf(from)
	if q == nil || q.kind != questionListing {
		return
	}
	if env.Listing == nil || len(env.Listing.Ranges) != 1 {
		l.isRunning, l.refusedAt = false, l.now
		return
	}
	page := env.Listing.Ranges[0]
	if !l.cover(page) {
		return // a source that repeats itself counts as silent
	}
	for i := 0; env.Delta != nil && i < len(env.Delta.Records); i++ {
		l.awaitState(l.table.LookupID(env.Delta.Records[i].ID))
	}
	l.noteTableRoundTrip(q)
	l.state.noteStream(q.askedAt)
	l.unanswered = 0
	if env.Ack == l.sequence && l.dueAt > l.now {
		l.next, l.dueAt = page.Last+1, l.now.Add(max(l.retryDelay()/2, l.streamWait()))
		if env.Listing.IsLast {
			l.dueAt = l.now
		}
	}
}

// cover removes the range of a page from the missing ones, and reports whether that has changed them.
func (l *download) cover(page hearsayv1.KeyRange) bool {
	rest, hasChanged := make([]hearsayv1.KeyRange, 0, len(l.missing)+1), false
	for _, r := range l.missing {
		if max(r.First, page.First) > min(r.Last, page.Last) {
			rest = append(rest, r)
			continue
		}
		hasChanged = true
		if r.First < page.First {
			rest = append(rest, hearsayv1.KeyRange{First: r.First, Last: page.First - 1})
		}
		if r.Last > page.Last {
			rest = append(rest, hearsayv1.KeyRange{First: page.Last + 1, Last: r.Last})
		}
	}
	if len(rest) > maxMissingRanges {
		l.next = 0 // close the holes first
		return false
	}
	l.missing = rest
	return hasChanged
}

// awaitState requests the state of a member from the source, and waits for it, if some is missing.
func (l *download) awaitState(e *records.Entry) {
	if e != nil && e.HasStateGap() && l.vainWaits < maxVainWaits && l.canAskForState() && len(l.awaited) < l.table.Len()+maxAwaited {
		l.state.requestNow(l.state.noteGap(e, l.source.key, 0))
		l.awaited = append(l.awaited, awaitedState{e.Key(), e.StateVersion(), l.now})
	}
}

// canAskForState reports whether the source is not known to lack a route. Requests of state go to the address in its record.
func (l *download) canAskForState() bool {
	_, ok := l.peers.routeTo(l.source.key)
	return ok || l.member(l.source.key) == nil
}

// answer sends the first pages of the requested ranges, as many as an answer with state may have.
func (l *download) answer(from *sender) {
	if !l.sync.admit(from) {
		return
	}
	to, left := l.replyTo(from), stateAnswerFactor*l.cfg.AnswerDatagrams
	ranges := from.envelope.Listing.Ranges
	for i := 0; i < len(ranges) && left > 0; {
		r := ranges[i]
		for isWhole := false; !isWhole && left > 0; left-- {
			d := l.openAnswer(to, from.envelope.Sequence)
			page := l.fillPage(d, r)
			isWhole, r.First = page.Last == r.Last, page.Last+1
			if isWhole {
				i++
			}
			d.envelope.Listing = &hearsayv1.Listing{Ranges: []hearsayv1.KeyRange{page}, IsLast: left == 1 || i == len(ranges)}
			l.stats.RecordsAnswered += uint64(len(d.records))
			l.post(d)
		}
	}
}

// fillPage adds the first members of a range, and returns the part of it that they cover. Each record fits into an
// empty page.
func (l *download) fillPage(d *draft, r hearsayv1.KeyRange) hearsayv1.KeyRange {
	d.measure(l.bulkBytes(d.to) - listingBytes)
	for e := range l.table.LiveByKey(r.First, r.Last) {
		if !d.addEntry(e) && !d.empty() {
			r.Last = e.Key() - 1
			break
		}
	}
	return r
}
