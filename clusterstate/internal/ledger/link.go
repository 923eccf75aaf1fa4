package ledger

import (
	"math"
	"slices"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
)

// Link is the sending side of anti-entropy: it keeps one peer up to date with this ledger. receiver.go has the other side.
// The store drives a link by sending the result of Next and passing the reply to Handle, one request at a time.
//
// Each writer (process) numbers its writes, and its head is the highest sequence number that a ledger has seen. A
// fingerprint is a hash of the live writes in a range. A link works in three steps:
//
//  1. It compares fingerprints with the peer, first for ranges of writer IDs and then for ranges of one writer's sequence
//     numbers, and subdivides the ranges that differ.
//  2. It collects the differences, and every later change, in a Backlog.
//  3. It sends the backlog as one delta, page by page: a transfer. Before a large transfer it asks for the turn, a
//     permission that the peer gives to one sender at a time, so that the same data does not arrive from several members.
//
// A request without a reply is repeated, so a transfer continues after a failure. A refused request leads back to step 1. A
// link whose peer is up to date sends nothing.
type Link struct {
	ledger *Ledger
	// backlog has the changes that the peer lacks and that are in no transfer yet.
	backlog *Backlog
	// sender is the ledger's writer ID at the last Reset. If the ledger gets another ID, the link starts over.
	sender uint64

	// inFlight is the request that awaits its reply, or nil.
	inFlight *clusterstatev1.Request
	// asked has the questions of inFlight, in the order in which the reply answers them.
	asked []question

	// writerRanges queues the ranges of writers that are still to be compared, as pairs of first and last ID.
	writerRanges []uint64
	// questions queues the ranges of sequence numbers that are still to be compared.
	questions []question
	// needsPing is true from Ping until the next request is built.
	needsPing bool

	// hasTurn is true from the peer's grant of the turn until the transfer begins.
	hasTurn bool
	// hasUnaskedHeads is true if the last request for the turn was too small to ask about every writer in the backlog.
	hasUnaskedHeads bool

	// sending has the part of the present transfer that is in no request yet.
	sending pager
	// transfer is the number of the latest transfer, or 0 before the first.
	transfer uint64
	// page is the index of the next page of that transfer, or 0 if no page is left.
	page uint64
	// sent is the Ledger.Version at which the latest transfer began.
	sent uint64
	// delivered is the Ledger.Version of the latest transfer that the peer has merged. It never exceeds sent.
	delivered uint64
	// wasLoaded is the value of Ledger.IsLoaded when the latest transfer began.
	wasLoaded bool
	// isReceiverLoaded is the peer's Ledger.IsLoaded, as of the last comparison of writers.
	isReceiverLoaded bool
}

// question asks the peer for its head and its fingerprint in a range of one writer's sequence numbers.
type question struct {
	writer uint64
	numberRange
	// isTail is true if the range ended at the local head when the question was made. The peer caps the head in its reply
	// at the end of the range, so only such a question shows which new writes it lacks.
	isTail bool
}

// Outcome tells when a link should send its next request.
type Outcome uint8

const (
	// Continue means that the next request can follow at once.
	Continue Outcome = iota
	// Delivered means that the peer has merged a delta. A short pause lets further writes travel together.
	Delivered
	// Deferred means that another sender has the turn, or that the peer has refused the request. Back off.
	Deferred
	// Full means that the peer has no memory for the delta.
	Full
)

// NewLink returns a link to the peer whose writer ID is receiver.
func (l *Ledger) NewLink(receiver uint64) *Link {
	link := &Link{ledger: l, backlog: l.NewBacklog()}
	link.Reset(receiver)
	return link
}

// Close ends the link.
func (l *Link) Close() { l.backlog.Close() }

// Reset forgets what the link knows about the peer, and starts a comparison of all writers. receiver is the peer's present
// writer ID.
func (l *Link) Reset(receiver uint64) {
	l.backlog.peerID = receiver
	l.backlog.byWriter = nil
	*l = Link{ledger: l.ledger, backlog: l.backlog, sender: l.ledger.id, writerRanges: []uint64{0, math.MaxUint64}}
}

// Receiver returns the writer ID of the peer.
func (l *Link) Receiver() uint64 { return l.backlog.peerID }

// Ping makes the link send a request even if the peer is up to date, which shows whether the peer can be reached.
func (l *Link) Ping() { l.needsPing = true }

// IsIdle reports whether the link has no request to send.
func (l *Link) IsIdle() bool {
	if l.inFlight != nil || l.isComparing() || l.IsInTransfer() {
		return false
	}
	needsDelta := l.hasTurn || !l.backlog.IsEmpty() || l.peerNeedsDeltaToLoad()
	needsReset := l.sender != l.ledger.id
	return !needsDelta && !needsReset && !l.needsPing
}

// Delivered returns the Ledger.Version up to which the peer is known to have all changes.
func (l *Link) Delivered() uint64 {
	if l.IsIdle() {
		return l.ledger.version
	}
	return l.delivered
}

// peerNeedsDeltaToLoad reports whether the peer must get a delta, even an empty delta. A peer that is not loaded waits to
// hear from its peers at least once, and becomes loaded by a delta from a loaded ledger.
func (l *Link) peerNeedsDeltaToLoad() bool {
	if l.isReceiverLoaded {
		return false
	}
	return l.transfer == 0 || l.wasLoaded != l.ledger.IsLoaded
}

// IsInTransfer reports whether the link has begun a delta of several pages, and not finished it.
func (l *Link) IsInTransfer() bool {
	isLaterPageInFlight := l.inFlight != nil && l.inFlight.Page > 0
	return l.page > 0 || isLaterPageInFlight
}

func (l *Link) isComparing() bool { return len(l.writerRanges)+len(l.questions) > 0 }

// Next returns the request to send. It is the same until Handle has got its reply. The caller must not change it.
func (l *Link) Next() *clusterstatev1.Request {
	if l.sender != l.ledger.id {
		l.Reset(l.Receiver())
	}
	if l.inFlight != nil {
		return l.inFlight
	}
	l.inFlight = &clusterstatev1.Request{Sender: l.sender, Receiver: l.Receiver(), IsClosing: l.ledger.IsClosing}
	l.needsPing = false
	switch {
	case l.page > 0:
		l.putPage()
	case l.isComparing():
		l.putQuestions()
	case !l.hasTurn && l.backlog.exceeds(l.ledger.sizes.smallBytes):
		l.askForTurn()
	default:
		l.ledger.transfers++
		l.sent = l.ledger.version
		l.sending = pager{rest: l.backlog.Take()}
		l.transfer = l.ledger.transfers
		l.wasLoaded = l.ledger.IsLoaded
		l.hasTurn = false
		l.putPage()
	}
	return l.inFlight
}

// putPage puts the next page of the transfer into the new request.
func (l *Link) putPage() {
	r := l.inFlight
	r.Transfer = l.transfer
	r.Page = l.page
	r.IsLoading = !l.wasLoaded
	r.Spans = l.sending.next(l.ledger.sizes.pageBytes)
	l.page++
	if l.sending.isDone() {
		l.sending = pager{}
		l.page = 0
	}
	r.HasMore = l.page > 0
}

// putQuestions moves as many queued ranges into the new request as fit. Adjacent ranges of one writer share a
// clusterstatev1.Question.
func (l *Link) putQuestions() {
	r := l.inFlight
	room := l.ledger.sizes.questions
	n := min(len(l.writerRanges), 2*room)
	r.WriterRanges = l.writerRanges[:n:n]
	l.writerRanges = l.writerRanges[n:]
	n = min(len(l.questions), room-n/2)
	l.asked = l.questions[:n:n]
	l.questions = l.questions[n:]
	for i, q := range l.asked {
		if i == 0 || q.writer != l.asked[i-1].writer || q.from != l.asked[i-1].to {
			r.Questions = append(r.Questions, clusterstatev1.Question{Writer: q.writer, From: q.from})
		}
		last := &r.Questions[len(r.Questions)-1]
		last.Lengths = append(last.Lengths, q.to-q.from)
	}
}

// askForTurn makes the new request ask for the turn. It also asks for the peer's heads of the writers in the backlog,
// because other members may have sent it these writes meanwhile.
func (l *Link) askForTurn() {
	for _, id := range l.backlog.writers() {
		if has, head := l.backlog.byWriter[id].peerHead, l.ledger.Head(id); has < head {
			l.questions = append(l.questions, question{id, numberRange{has, head}, true})
		}
	}
	l.putQuestions()
	l.inFlight.WantsTurn = true
	l.hasUnaskedHeads = len(l.questions) > 0
	l.questions = nil
}

// Handle processes the peer's reply to a request that Next has returned.
func (l *Link) Handle(request *clusterstatev1.Request, reply *clusterstatev1.Reply) Outcome {
	if request != l.inFlight {
		return Continue // the link has begun again meanwhile
	}
	asked := l.asked
	ranges := len(request.WriterRanges) / 2
	l.inFlight = nil
	l.asked = nil
	switch {
	case reply.Refusal == clusterstatev1.RefusalFull:
		l.Reset(l.Receiver())
		return Full
	case reply.Refusal != clusterstatev1.RefusalUnspecified:
		l.Reset(reply.Receiver)
		return Deferred
	case len(reply.Counts) != ranges+len(asked) || len(reply.Fingerprints) != len(reply.Counts):
		l.Reset(l.Receiver())
		return Deferred
	case request.Transfer != 0 && !request.HasMore:
		l.delivered = l.sent
		return Delivered
	}
	if ranges > 0 {
		l.isReceiverLoaded = !reply.IsLoading
	}
	for i := range ranges {
		l.compareWriters(request.WriterRanges[2*i], request.WriterRanges[2*i+1], reply.Counts[i], reply.Fingerprints[i])
	}
	isBehind := false
	for i, q := range asked {
		l.compareWrites(q, reply.Counts[ranges+i], reply.Fingerprints[ranges+i])
		if reply.Counts[ranges+i] < q.to {
			isBehind = true
		}
	}
	if request.WantsTurn {
		return l.handleTurn(reply.HasTurn, isBehind)
	}
	return Continue
}

// handleTurn processes the reply to a request for the turn. isBehind is true if the peer lacks writes about which the
// request has asked.
func (l *Link) handleTurn(isGranted, isBehind bool) Outcome {
	isOurJob := isGranted && isBehind
	if l.hasUnaskedHeads && !isOurJob {
		// Another member sends the data. A new comparison finds what is left without asking about each writer.
		l.Reset(l.Receiver())
	} else {
		// The heads in the reply may have emptied the backlog, and then there is nothing to send.
		l.hasTurn = isGranted && !l.backlog.IsEmpty()
	}
	if !isGranted {
		return Deferred
	}
	return Continue
}

// compareWriters processes the peer's number of writers, and their fingerprint, for the IDs from first to last.
func (l *Link) compareWriters(first, last, count, fingerprint uint64) {
	own := l.ledger.writers.between(first, last)
	fanout := l.ledger.sizes.fanout
	switch {
	case own.fingerprint() == fingerprint:
		// Both sides agree on this range.
	case count == 0: // the peer needs all writes of these writers
		for _, w := range own {
			l.backlog.forWriter(w).peerHead = 0
		}
	case len(own) <= fanout:
		for _, w := range own {
			l.questions = append(l.questions, question{w.id, numberRange{0, w.head}, true})
		}
	default:
		for part := range slices.Chunk(own, (len(own)+fanout-1)/fanout) {
			l.writerRanges = append(l.writerRanges, part[0].id, part[len(part)-1].id)
		}
	}
}

// compareWrites processes the peer's reply to q. Writes above the peer's head go into the backlog. Up to that head both
// sides have seen the same writes, so a different fingerprint means that one side has deleted entries that the other still
// has.
func (l *Link) compareWrites(q question, head, fingerprint uint64) {
	w := l.ledger.writers.find(q.writer)
	to := min(q.to, head)
	if q.isTail {
		pending := l.backlog.forWriter(w)
		pending.peerHead = to
		if to == w.head && len(pending.deletions) == 0 {
			delete(l.backlog.byWriter, w.id)
		}
	}
	if w.fingerprint(q.from, to) != fingerprint {
		l.locateDeletions(w, q, to)
	}
}

// locateDeletions handles the range (q.from, to] of w, in which the peer may have missed deletions. A range with few writes
// goes into the backlog. A larger range is divided into further questions.
func (l *Link) locateDeletions(w *writer, q question, to uint64) {
	cells := w.between(q.from, to)
	from := q.from
	sizes := &l.ledger.sizes
	if len(cells) <= sizes.leafCells {
		l.backlog.addDeletions(w, from, to)
		return
	}
	for part := range slices.Chunk(cells, (len(cells)+sizes.fanout-1)/sizes.fanout) {
		end := part[len(part)-1].number
		if end == cells[len(cells)-1].number {
			end = to
		}
		l.questions = append(l.questions, question{w.id, numberRange{from, end}, false})
		from = end
	}
}
