package membership

import (
	"math"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// download fetches all live members from the table of one other member, the "source". The agreement (sync_agreement.go) begins and
// steps a download when a node joins or merges with a cluster that is too large or too busy for anti-entropy to finish.
//
// Members are sent in the order of their keys, the hashes of their IDs. A request (a Listing on the wire) names ranges of keys. Each
// message of the answer is a "page", and names the range that it covers. The node therefore knows when it has all members, however
// quickly the tables change, and requests again only what was lost. The source, whose side is the method answer, keeps no state.
//
// Pages have only member records. The stateRelay fetches each member's published state, and the download waits for that too.
type download struct {
	base
	// sync checks that a requester has proven its address.
	sync *reconciler
	// state fetches member state.
	state *stateRelay

	// isRunning is true while source is being asked. If the source is silent or refuses, the agreement finds another.
	isRunning bool
	// source is the current source, or else the last one.
	source destination
	// missing has the ranges of keys that no page has covered, in order. It outlasts a failed source, and is nil after end.
	missing []hearsayv1.KeyRange
	// next is the key at which the next request begins.
	next uint64

	// sequence is the sequence number of the last request.
	sequence uint32
	// window sizes the answers.
	window pageWindow
	// dueAt is when the next request is due.
	dueAt Instant
	// unanswered counts the requests since the last useful page.
	unanswered int
	// refusedAt is when the last source refused, or 0 if it has not.
	refusedAt Instant

	// awaited has the members whose records have arrived, and whose state may still be missing, oldest first.
	awaited []awaitedState
	// failedWaits counts the waits for state in a row that have ended because all members were silent.
	failedWaits int
	// deltas is Stats.StateDeltas at the last failed wait. A change shows that some state has arrived since.
	deltas uint64
}

// awaitedState is member state for which a download waits.
type awaitedState struct {
	key uint64
	// version is the member's latest known write when the wait began. Later writes are not awaited.
	version uint64
	// since is when the wait began.
	since Instant
}

const (
	maxListedRanges = 16
	// maxMissingRanges limits the length of download.missing.
	maxMissingRanges = 256
	// maxAwaited is the number of members with missing state at which the node pauses its requests for pages. It grows with
	// the window.
	maxAwaited = 512
	// maxStatePeriods limits the wait for one member's state, in probe intervals. The member could send it as slowly as it likes.
	maxStatePeriods = 60
	// maxFailedWaits is the number of failed waits after which the download completes without state. This happens if the members
	// advertise wrong addresses: pages are requested where the source has answered, but state at the address in its record.
	maxFailedWaits = 2
	// downloadAttempts is the number of requests without an answer after which the source is given up.
	downloadAttempts = 4
	// listingBytes is the encoded size of the field Envelope.Listing with one range.
	listingBytes = 3 + 2 + 18 + 2
)

// begin begins a download from a member, unless one is running or has just been refused. A joining node continues where the last
// source has stopped, because its sources are in one cluster. A node that has joined starts over with each new source.
func (l *download) begin(source destination) {
	wasJustRefused := l.isRefused() && l.now.Sub(l.refusedAt) < l.cfg.ProbeInterval
	if l.isRunning || wasJustRefused {
		return
	}
	mayBeOtherCluster := l.isJoined && source.key != l.source.key
	if l.missing == nil || mayBeOtherCluster {
		l.missing = []hearsayv1.KeyRange{{Last: math.MaxUint64}}
		l.next = 0
	}
	l.isRunning = true
	l.source = source
	l.window = pageWindow{}
	l.dueAt = l.now
	l.unanswered = 0
	l.refusedAt = 0
	l.awaited = l.awaited[:0]
	for _, e := range l.table.Peers() { // members that are known already may still lack their state
		l.awaitState(e)
	}
}

// end stops the download, and forgets its progress.
func (l *download) end() {
	l.isRunning = false
	l.missing = nil
	l.awaited = nil
	l.refusedAt = 0
	l.failedWaits = 0
	l.tableRoundTrip = 0
	l.questions.displaced = nil
}

// isRefused reports whether the last source has refused, because it has not joined.
func (l *download) isRefused() bool { return l.refusedAt != 0 }

// step sends the next request if it is due. It returns when it must be called again, which is Never if no download is running.
// isComplete is true once, when the node has all members and their state.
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
	case len(l.missing) == 0 || len(l.awaited) >= maxAwaited<<l.window.doublings: // wait for state, as long as any member is heard
		l.isRunning = !l.hearsNoMember()
		if !l.isRunning {
			l.noteFailedWait()
			return Never, false
		}
		return l.now.Add(l.retryDelay()), false
	case l.now < l.dueAt:
		// Pages may still be on their way.
	case l.unanswered >= downloadAttempts:
		l.isRunning = false
		return Never, false
	default:
		l.request()
	}
	return l.dueAt, false
}

// request asks for the missing ranges from the key next on. Ranges before that key are asked for again only after the last range.
// By then, a page that was merely overtaken has arrived, and is not sent twice.
func (l *download) request() {
	first := max(slices.IndexFunc(l.missing, func(r hearsayv1.KeyRange) bool { return r.Last >= l.next }), 0)
	ranges := slices.Clone(l.missing[first:min(first+maxListedRanges, len(l.missing))])
	if ranges[0].Last >= l.next {
		ranges[0].First = max(ranges[0].First, l.next)
	}
	l.window.noteRequest(ranges[0].First)
	if l.window.doublings > 0 {
		l.questions.keepDisplaced()
	}
	l.sequence = l.expect(questionListing, 0, l.source.address)
	wait := max(l.pace.Wait(pace.ForAnswer, l.cfg.GossipInterval), 2*l.waitFor(l.tableRoundTrip), l.streamWait())
	l.dueAt = l.now.Add(wait << l.unanswered)
	l.unanswered++
	d := l.openProbe(l.source, l.sequence)
	d.token = append(d.token, l.questions.tokenFor(l.now, l.source.address)...)
	d.envelope.Token = d.token
	d.envelope.Listing = &hearsayv1.Listing{Ranges: ranges, Doublings: l.window.doublings}
	l.post(d)
}

// streamWait returns the least time to wait for the next page. On a reliable transport it is long, because a late page is not lost,
// and a retry would fetch it twice. Once such a wait has timed out, the source has probably failed, so further waits are short.
func (l *download) streamWait() time.Duration {
	if l.unanswered == 0 && l.isReliable(l.source) {
		return l.cfg.PauseTolerance
	}
	return 0
}

// repeat sends the request again after the source has answered with a challenge: a token that proves this node's address.
func (l *download) repeat() {
	if l.isRunning && len(l.missing) > 0 {
		l.request()
	}
}

// handleAnswer looks at each received ack, after the records in its message were merged. An ack of a request is either a page or,
// if it names no range, a refusal.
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
		l.isRunning = false
		l.refusedAt = l.now
		return
	}
	page := env.Listing.Ranges[0]
	if !l.markReceived(page) {
		return // a source that repeats itself counts as silent
	}
	for i := 0; env.Delta != nil && i < len(env.Delta.Records); i++ {
		l.awaitState(l.table.LookupID(env.Delta.Records[i].ID))
	}
	l.noteTableRoundTrip(q)
	// Answers to requests for state may be queued behind this page, so tell the stateRelay not to repeat those requests yet.
	l.state.noteStream(q.askedAt)
	l.unanswered = 0
	if env.Ack == l.sequence && l.dueAt > l.now {
		if !l.hasStreams() {
			l.window.notePage(l.now.Sub(q.askedAt), env.Listing.IsLast, l.missing)
		}
		l.next = page.Last + 1
		l.dueAt = l.now.Add(max(l.retryDelay()/2, l.streamWait()))
		if env.Listing.IsLast {
			l.dueAt = l.now
		}
	}
}

// markReceived removes the range of a page from the missing ranges, and reports whether that has changed them.
func (l *download) markReceived(page hearsayv1.KeyRange) bool {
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
		l.next = 0 // too many pages were lost: ignore this page, and request the earlier ranges first
		return false
	}
	l.missing = rest
	return hasChanged
}

// awaitState requests the missing state of a member from the source, and adds the member to awaited. e may be nil.
func (l *download) awaitState(e *records.Entry) {
	if e == nil || !e.HasStateGap() {
		return
	}

	if l.failedWaits < maxFailedWaits && l.canAskForState() && len(l.awaited) < l.table.Len()+maxAwaited {
		l.state.requestNow(l.state.noteGap(e, l.source.key, 0))
		l.awaited = append(l.awaited, awaitedState{e.Key(), e.StateVersion(), l.now})
	}
}

// canAskForState reports whether state can be requested from the source, at the address in its record. If that record has not
// arrived yet, it assumes so.
func (l *download) canAskForState() bool {
	_, ok := l.peers.routeTo(l.source.key)
	return ok || l.livePeer(l.source.key) == nil
}

// awaits reports whether it is still worth waiting for the state of a member.
func (l *download) awaits(s awaitedState) bool {
	e := l.livePeer(s.key)
	if e == nil || e.ContiguousVersion() >= s.version {
		return false // the member is gone, or all awaited writes have arrived
	}
	if isJoining(e) && e.Accused() {
		// A suspected new member may have a wrong address, which it corrects only after it has joined. Two such nodes must not
		// wait for each other's state.
		return false
	}
	return l.state.expects(e) && s.since > l.afterPeriods(-maxStatePeriods)
}

// noteFailedWait notes that all members have fallen silent while the node waited for state.
func (l *download) noteFailedWait() {
	if l.deltas != l.stats.StateDeltas {
		l.deltas = l.stats.StateDeltas
		l.failedWaits = 0
	}
	l.failedWaits++
}

// answer sends pages for the requested ranges, up to the size limit of an answer. The last page is marked, so that the requester
// asks for more at once.
func (l *download) answer(from *sender) {
	if !l.sync.admitOrChallenge(from) {
		return
	}
	to, pagesLeft := l.replyTo(from), stateAnswerFactor*l.cfg.AnswerDatagrams
	if !l.hasStreams() { // pages on a stream are large enough
		pagesLeft = doublePages(pagesLeft, from.envelope.Listing.Doublings)
	}
	ranges := from.envelope.Listing.Ranges
	for i := 0; i < len(ranges) && pagesLeft > 0; {
		r := ranges[i]
		for isCovered := false; !isCovered && pagesLeft > 0; pagesLeft-- {
			d := l.openAnswer(to, from.envelope.Sequence)
			page := l.fillPage(d, r)
			isCovered = page.Last == r.Last
			r.First = page.Last + 1
			if isCovered {
				i++
			}
			d.envelope.Listing = &hearsayv1.Listing{Ranges: []hearsayv1.KeyRange{page}, IsLast: pagesLeft == 1 || i == len(ranges)}
			l.stats.RecordsAnswered += uint64(len(d.records))
			l.post(d)
		}
	}
}

// fillPage adds the members of the range r until the page is full, and returns the range that the page covers. It always makes
// progress, because any record fits into an empty page.
func (l *download) fillPage(d *draft, r hearsayv1.KeyRange) hearsayv1.KeyRange {
	d.measure(l.bulkBytes(d.to) - listingBytes)
	for e := range l.table.LiveByKey(r.First, r.Last) {
		fits := d.addEntry(e)
		if !fits && !d.empty() {
			r.Last = e.Key() - 1
			break
		}
	}
	return r
}
