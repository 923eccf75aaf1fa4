package ledger

import (
	"math"
	"slices"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
)

// Link keeps one neighbour up to date, with one request at a time.
//
//  1. It compares: first fingerprints of ranges of writers, then of ranges of a writer's numbers.
//  2. It owes the ranges that differ, and each later change.
//  3. It sends what it owes as one delta. Before a large one it asks for the neighbour's heads and turn, so that only one
//     of its neighbours sends the data.
//
// A request without a reply is repeated, so a transfer continues after a failure. A link that owes nothing sends nothing.
type Link struct {
	ledger *Ledger
	debts  *Debts
	// sender is the writer ID that the ledger had when the link began.
	sender uint64

	// open is the request without a reply, and asked has its ranges of numbers.
	open  *clusterstatev1.Request
	asked []question
	// These wait for a request.
	writerRanges []uint64
	questions    []question
	needsTest    bool

	hasTurn bool
	// hasUnaskedHeads: the open request for the turn has no room for all writers that are owed.
	hasUnaskedHeads bool

	// sending has the pages of the present transfer that are in no request yet. page counts the others.
	sending        pager
	transfer, page uint64
	// sent and delivered are the ledger's Changes at the last delta, and at the last one that the neighbour has merged.
	sent, delivered uint64
	// wasLoaded is the ledger's IsLoaded at the last delta, and isReceiverLoaded the neighbour's at the last comparison.
	wasLoaded, isReceiverLoaded bool
}

// question asks for the fingerprint of a range of a writer's numbers.
type question struct {
	writer uint64
	numberRange
	// isTail: the range ends at what was the head, so the reply tells how far the neighbour is.
	isTail bool
}

// Outcome tells when a link should send its next request.
type Outcome uint8

const (
	// Continue at once.
	Continue Outcome = iota
	// Delivered: the neighbour has merged a delta. A pause lets further writes travel together.
	Delivered
	// Deferred: the neighbour receives from another member, or has refused a request. Wait longer each time.
	Deferred
	// Full: the neighbour has no memory for a delta.
	Full
)

// NewLink returns a link to the process with a writer ID.
func (l *Ledger) NewLink(receiver uint64) *Link {
	link := &Link{ledger: l, debts: l.NewDebts()}
	link.Reset(receiver)
	return link
}

// Close ends the link.
func (l *Link) Close() { l.debts.Close() }

// Reset forgets all about the neighbour, which now has a writer ID.
func (l *Link) Reset(receiver uint64) {
	l.debts.creditor, l.debts.byWriter = receiver, nil
	*l = Link{ledger: l.ledger, debts: l.debts, sender: l.ledger.id, writerRanges: []uint64{0, math.MaxUint64}}
}

// Receiver returns the writer ID of the neighbour.
func (l *Link) Receiver() uint64 { return l.debts.creditor }

// Test makes the link send a request, also if it owes nothing.
func (l *Link) Test() { l.needsTest = true }

// IsIdle reports whether the link has no request to send.
func (l *Link) IsIdle() bool {
	return l.open == nil && !l.isComparing() && !l.IsInTransfer() && !l.needsTest && !l.hasTurn && l.debts.IsEmpty() &&
		!l.isAwaited() && l.sender == l.ledger.id
}

// Delivered returns a result of Ledger.Changes up to which the neighbour is known to have all changes.
func (l *Link) Delivered() uint64 {
	if l.IsIdle() {
		return l.ledger.changes
	}
	return l.delivered
}

// isAwaited reports whether a neighbour that is loading needs a delta, also an empty one: the first, or the first since this
// ledger is loaded.
func (l *Link) isAwaited() bool {
	return !l.isReceiverLoaded && (l.transfer == 0 || l.wasLoaded != l.ledger.IsLoaded)
}

// IsInTransfer reports whether the link has begun a delta of several pages, and not finished it.
func (l *Link) IsInTransfer() bool { return l.page > 0 || l.open != nil && l.open.Page > 0 }

func (l *Link) isComparing() bool { return len(l.writerRanges)+len(l.questions) > 0 }

// Next returns the request to send. It is the same until Handle has got its reply. The caller must not change it.
func (l *Link) Next() *clusterstatev1.Request {
	if l.sender != l.ledger.id {
		l.Reset(l.Receiver())
	}
	if l.open != nil {
		return l.open
	}
	l.open, l.needsTest = &clusterstatev1.Request{Sender: l.sender, Receiver: l.Receiver(), IsClosing: l.ledger.IsClosing}, false
	switch {
	case l.page > 0:
		l.putPage()
	case l.isComparing():
		l.putQuestions()
	case !l.hasTurn && l.debts.isLarge(l.ledger.sizes.smallBytes):
		l.askForTurn()
	default:
		l.ledger.transfers++
		l.sent = l.ledger.changes
		l.sending, l.transfer, l.wasLoaded, l.hasTurn = pager{rest: l.debts.Take()}, l.ledger.transfers, l.ledger.IsLoaded, false
		l.putPage()
	}
	return l.open
}

func (l *Link) putPage() {
	r := l.open
	r.Transfer, r.Page, r.IsLoading, r.Spans = l.transfer, l.page, !l.wasLoaded, l.sending.next(l.ledger.sizes.pageBytes)
	l.page++
	if l.sending.isDone() {
		l.sending, l.page = pager{}, 0
	}
	r.HasMore = l.page > 0
}

func (l *Link) putQuestions() {
	r, room := l.open, l.ledger.sizes.questions
	n := min(len(l.writerRanges), 2*room)
	r.WriterRanges, l.writerRanges = l.writerRanges[:n:n], l.writerRanges[n:]
	n = min(len(l.questions), room-n/2)
	l.asked, l.questions = l.questions[:n:n], l.questions[n:]
	for i, q := range l.asked {
		if i == 0 || q.writer != l.asked[i-1].writer || q.from != l.asked[i-1].to {
			r.Questions = append(r.Questions, clusterstatev1.Question{Writer: q.writer, From: q.from})
		}
		last := &r.Questions[len(r.Questions)-1]
		last.Lengths = append(last.Lengths, q.to-q.from)
	}
}

// askForTurn also asks how much of the owed writes the neighbour has got from others.
func (l *Link) askForTurn() {
	for _, id := range l.debts.writers() {
		if has, head := l.debts.byWriter[id].has, l.ledger.Head(id); has < head {
			l.questions = append(l.questions, question{id, numberRange{has, head}, true})
		}
	}
	l.putQuestions()
	l.open.WantsTurn, l.hasUnaskedHeads, l.questions = true, len(l.questions) > 0, nil
}

// Handle takes the reply to a result of Next.
func (l *Link) Handle(request *clusterstatev1.Request, reply *clusterstatev1.Reply) Outcome {
	if request != l.open {
		return Continue // the link has begun again meanwhile
	}
	asked, ranges := l.asked, len(request.WriterRanges)/2
	l.open, l.asked = nil, nil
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
		isBehind = isBehind || reply.Counts[ranges+i] < q.to
	}
	if request.WantsTurn {
		return l.takeTurn(reply.HasTurn, isBehind)
	}
	return Continue
}

func (l *Link) takeTurn(isGranted, isBehind bool) Outcome {
	if l.hasUnaskedHeads && !(isGranted && isBehind) {
		l.Reset(l.Receiver()) // another member sends the data, and a comparison shows that without asking for each writer
	} else {
		l.hasTurn = isGranted && !l.debts.IsEmpty()
	}
	if !isGranted {
		return Deferred
	}
	return Continue
}

func (l *Link) compareWriters(first, last, count, fingerprint uint64) {
	own, fanout := l.ledger.writers.between(first, last), l.ledger.sizes.fanout
	switch {
	case own.fingerprint() == fingerprint:
	case count == 0:
		for _, w := range own {
			l.debts.of(w).has = 0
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

// compareWrites takes the neighbour's head and fingerprint, which are of one instant.
func (l *Link) compareWrites(q question, head, fingerprint uint64) {
	w, to := l.ledger.writers.find(q.writer), min(q.to, head)
	if q.isTail {
		owed := l.debts.of(w)
		owed.has = to
		if to == w.head && len(owed.ends) == 0 {
			delete(l.debts.byWriter, w.id)
		}
	}
	if w.fingerprint(q.from, to) != fingerprint {
		l.narrow(w, q, to)
	}
}

// narrow looks for the ends that the neighbour lacks in the range of a question, up to a number.
func (l *Link) narrow(w *writer, q question, to uint64) {
	cells, from, sizes := w.between(q.from, to), q.from, &l.ledger.sizes
	if len(cells) <= sizes.leafCells {
		l.debts.oweEnds(w, from, to)
		return
	}
	for part := range slices.Chunk(cells, (len(cells)+sizes.fanout-1)/sizes.fanout) {
		end := part[len(part)-1].number
		if end == cells[len(cells)-1].number {
			end = to
		}
		l.questions, from = append(l.questions, question{w.id, numberRange{from, end}, false}), end
	}
}
