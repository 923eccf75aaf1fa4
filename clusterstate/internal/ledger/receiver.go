package ledger

import (
	"errors"
	"maps"
	"math"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
)

// This file is the receiving side of anti-entropy; link.go has the sender and describes the exchange. The store passes each
// Sync call to HandleRequest. A request either asks for fingerprints (hashes of ranges of writes), from which the sender
// learns what this ledger lacks, or it carries a page of a delta. The pages of one delta, a transfer, are buffered and
// merged together.
//
// The turn is the permission to send a large delta. One sender has it at a time, so that several peers do not all send the
// same data. Senders are identified by their writer IDs.

const (
	// turnSeconds is the time without a request after which a sender loses the turn.
	turnSeconds = 10
	// TransferSeconds is the time without a new page after which an unfinished transfer is dropped.
	TransferSeconds = 120
)

// receiver is what a ledger remembers between the requests of its peers. The zero value is ready for use.
type receiver struct {
	// incoming has the unfinished transfer of each sender.
	incoming map[uint64]*incomingTransfer
	// turn is the sender that has the turn, or 0 if the turn is free.
	turn uint64
	// turnSilence is the number of seconds since that sender's last request.
	turnSilence int
}

// incomingTransfer collects the pages of a delta until the last page arrives.
type incomingTransfer struct {
	// transfer is the number that the sender gave the transfer. Later transfers have higher numbers.
	transfer uint64
	// pages counts the pages received, and so is the index of the page that must come next.
	pages uint64
	// delta has the content of these pages.
	delta Delta
	// memory is the bytes that delta takes.
	memory int
	// silence is the number of seconds since the last page.
	silence int
}

// Tick tells the ledger that a second has passed.
func (l *Ledger) Tick() {
	r := &l.receiver
	r.turnSilence++
	if r.turnSilence > turnSeconds {
		r.turn = 0
	}
	maps.DeleteFunc(r.incoming, func(_ uint64, a *incomingTransfer) bool {
		a.silence++
		return a.silence > TransferSeconds
	})
}

// EndTransferTurn frees the turn if sender has it.
func (l *Ledger) EndTransferTurn(sender uint64) {
	if l.receiver.turn == sender {
		l.receiver.turn = 0
	}
}

var errRequest = errors.New("the request is malformed")

// HandleRequest returns the reply to a request of a peer's Link. Requests may be late or repeated. It fails only if the
// request is malformed.
func (l *Ledger) HandleRequest(request *clusterstatev1.Request) (*clusterstatev1.Reply, error) {
	if request.Sender == 0 {
		return nil, errRequest
	}
	if !l.isAddressed(request) {
		return l.refuse(request, clusterstatev1.RefusalOutdated), nil
	}
	if l.receiver.turn == request.Sender {
		l.receiver.turnSilence = 0
	}
	// Transfers are numbered from 1. A request without a number only asks for fingerprints or the turn.
	if request.Transfer != 0 {
		return l.receivePage(request)
	}
	return l.answerQuestions(request)
}

// isAddressed reports whether a request is meant for the present writer ID. If not, the sender relies on what an earlier
// process of this member had, which this ledger may lack.
func (l *Ledger) isAddressed(request *clusterstatev1.Request) bool { return request.Receiver == l.id }

// refuse returns a reply that makes the sender start over with a comparison.
func (l *Ledger) refuse(request *clusterstatev1.Request, reason clusterstatev1.Refusal) *clusterstatev1.Reply {
	l.EndTransferTurn(request.Sender)
	return &clusterstatev1.Reply{Refusal: reason, Receiver: l.id}
}

// answerQuestions returns a count and a fingerprint for each range in a request. For a range of writers, the count is their
// number. For a range of one writer's writes, it is the highest sequence number seen, capped at the end of the range.
func (l *Ledger) answerQuestions(request *clusterstatev1.Request) (*clusterstatev1.Reply, error) {
	if n := len(request.WriterRanges); n%2 != 0 || n > 2*maxQuestions {
		return nil, errRequest
	}
	reply := &clusterstatev1.Reply{IsLoading: !l.IsLoaded}
	put := func(count, fingerprint uint64) {
		reply.Counts = append(reply.Counts, count)
		reply.Fingerprints = append(reply.Fingerprints, fingerprint)
	}
	for r := request.WriterRanges; len(r) > 0; r = r[2:] {
		writers := l.writers.between(r[0], r[1])
		put(uint64(len(writers)), writers.fingerprint())
	}
	isBehind := false
	for _, q := range request.Questions {
		w := l.writers.find(q.Writer)
		from := q.From
		for _, length := range q.Lengths {
			if length > math.MaxUint64-from || len(reply.Counts) == maxQuestions {
				return nil, errRequest
			}
			to := from + length
			put(min(w.head, to), w.fingerprint(from, to))
			if w.head < to {
				isBehind = true
			}
			from = to
		}
	}
	if request.WantsTurn {
		reply.HasTurn = true // a sender without new writes for this ledger need not wait for the others
		if isBehind {
			reply.HasTurn = l.receiver.grantTurn(request.Sender)
		}
	}
	return reply, nil
}

// grantTurn gives sender the turn if it is free, and reports whether sender has it now.
func (r *receiver) grantTurn(sender uint64) bool {
	if r.turn == 0 {
		r.turn = sender
		r.turnSilence = 0
	}
	return r.turn == sender
}

// receivePage adds a page to its transfer, and merges the transfer if that page is the last.
func (l *Ledger) receivePage(request *clusterstatev1.Request) (*clusterstatev1.Reply, error) {
	r := &l.receiver
	a := r.transferOf(request)
	switch {
	case a == nil || request.Page > a.pages:
		return l.refuse(request, clusterstatev1.RefusalOutdated), nil
	case request.Page < a.pages:
		return new(clusterstatev1.Reply), nil // a repeated page, whose first reply was lost
	}
	delete(r.incoming, request.Sender)
	memory, err := a.delta.add(request.Spans)
	if err != nil {
		return nil, err
	}
	a.pages++
	a.memory += memory
	a.silence = 0
	if !request.HasMore {
		return l.finishTransfer(request, a.delta), nil
	}
	return l.bufferTransfer(request, a), nil
}

// transferOf returns the transfer that a page continues or begins, or nil if that transfer was dropped or superseded.
func (r *receiver) transferOf(request *clusterstatev1.Request) *incomingTransfer {
	known := r.incoming[request.Sender]
	if known != nil && known.transfer == request.Transfer {
		return known
	}
	isNewer := known == nil || known.transfer < request.Transfer
	if isNewer && request.Page == 0 {
		return &incomingTransfer{transfer: request.Transfer}
	}
	return nil
}

// bufferTransfer keeps an unfinished transfer until its next page. All unfinished transfers together may take twice the
// memory limit. Beyond that, the sender with the turn displaces the other transfers, and any other sender is refused.
func (l *Ledger) bufferTransfer(request *clusterstatev1.Request, a *incomingTransfer) *clusterstatev1.Reply {
	r := &l.receiver
	total := a.memory
	for _, other := range r.incoming {
		total += other.memory
	}
	switch {
	case a.memory > 2*l.limit:
		return l.refuse(request, clusterstatev1.RefusalFull)
	case total > 2*l.limit && r.turn != request.Sender:
		return l.refuse(request, clusterstatev1.RefusalOutdated)
	case total > 2*l.limit || r.incoming == nil:
		r.incoming = make(map[uint64]*incomingTransfer)
	}
	r.incoming[request.Sender] = a
	return new(clusterstatev1.Reply)
}

// finishTransfer merges a complete delta, unless it builds on missing writes or does not fit the memory.
func (l *Ledger) finishTransfer(request *clusterstatev1.Request, delta Delta) *clusterstatev1.Reply {
	growth, err := l.growth(delta)
	if err != nil {
		return l.refuse(request, clusterstatev1.RefusalOutdated)
	}
	if growth > 0 && l.memory+growth > 2*l.limit {
		return l.refuse(request, clusterstatev1.RefusalFull)
	}
	l.EndTransferTurn(request.Sender)
	head := l.Head(l.id)
	l.merge(delta, request.Sender)
	// The sender had the cluster's existing state, so this ledger now has it too.
	if !request.IsLoading {
		l.IsLoaded = true
	}
	if l.Head(l.id) != head {
		// Another process has written under our ID, so one of the two was restored from a memory snapshot.
		l.Renew()
	}
	return new(clusterstatev1.Reply)
}
