package ledger

import (
	"errors"
	"maps"
	"math"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
)

const (
	// turnSeconds is the silence of a sender after which another one gets the turn.
	turnSeconds = 10
	// TransferSeconds is the silence after which the pages of an unfinished transfer are dropped.
	TransferSeconds = 120
)

// receiver is the other end of all links to a ledger.
type receiver struct {
	// arriving has the unfinished transfer of each sender.
	arriving map[uint64]*arrival
	// turn is the sender that may send a large delta, or 0.
	turn        uint64
	turnSilence int
}

// arrival has the pages of a transfer until its last one.
type arrival struct {
	transfer, pages uint64
	delta           Delta
	memory, silence int
}

// Tick tells the ledger that a second has passed.
func (l *Ledger) Tick() {
	r := &l.receiver
	r.turnSilence++
	if r.turnSilence > turnSeconds {
		r.turn = 0
	}
	maps.DeleteFunc(r.arriving, func(_ uint64, a *arrival) bool {
		a.silence++
		return a.silence > TransferSeconds
	})
}

// EndTurn takes the turn from a sender, if it has it.
func (l *Ledger) EndTurn(sender uint64) {
	if l.receiver.turn == sender {
		l.receiver.turn = 0
	}
}

var errRequest = errors.New("the request is malformed")

// Answer handles a request of a link. Requests may be late, and may be repeated. An error means that it is malformed.
func (l *Ledger) Answer(request *clusterstatev1.Request) (*clusterstatev1.Reply, error) {
	if request.Sender == 0 {
		return nil, errRequest
	}
	if !l.isAddressed(request) {
		return l.refuse(request, clusterstatev1.RefusalOutdated), nil
	}
	if l.receiver.turn == request.Sender {
		l.receiver.turnSilence = 0
	}
	if request.Transfer != 0 {
		return l.takePage(request)
	}
	return l.answerQuestions(request)
}

// isAddressed reports whether a request is for this process. What the sender knows of an earlier one does not hold.
func (l *Ledger) isAddressed(request *clusterstatev1.Request) bool { return request.Receiver == l.id }

func (l *Ledger) refuse(request *clusterstatev1.Request, reason clusterstatev1.Refusal) *clusterstatev1.Reply {
	l.EndTurn(request.Sender)
	return &clusterstatev1.Reply{Refusal: reason, Receiver: l.id}
}

func (l *Ledger) answerQuestions(request *clusterstatev1.Request) (*clusterstatev1.Reply, error) {
	if n := len(request.WriterRanges); n%2 != 0 || n > 2*maxQuestions {
		return nil, errRequest
	}
	reply := &clusterstatev1.Reply{IsLoading: !l.IsLoaded}
	put := func(count, fingerprint uint64) {
		reply.Counts, reply.Fingerprints = append(reply.Counts, count), append(reply.Fingerprints, fingerprint)
	}
	for r := request.WriterRanges; len(r) > 0; r = r[2:] {
		writers := l.writers.between(r[0], r[1])
		put(uint64(len(writers)), writers.fingerprint())
	}
	isBehind := false
	for _, q := range request.Questions {
		w, from := l.writers.find(q.Writer), q.From
		for _, length := range q.Lengths {
			if length > math.MaxUint64-from || len(reply.Counts) == maxQuestions {
				return nil, errRequest
			}
			to := from + length
			put(min(w.head, to), w.fingerprint(from, to))
			isBehind, from = isBehind || w.head < to, to
		}
	}
	if request.WantsTurn {
		reply.HasTurn = !isBehind || l.receiver.grantTurn(request.Sender)
	}
	return reply, nil
}

func (r *receiver) grantTurn(sender uint64) bool {
	if r.turn == 0 {
		r.turn, r.turnSilence = sender, 0
	}
	return r.turn == sender
}

func (l *Ledger) takePage(request *clusterstatev1.Request) (*clusterstatev1.Reply, error) {
	r := &l.receiver
	a := r.arrivalOf(request)
	switch {
	case a == nil || request.Page > a.pages:
		return l.refuse(request, clusterstatev1.RefusalOutdated), nil
	case request.Page < a.pages:
		return new(clusterstatev1.Reply), nil // its reply was lost
	}
	delete(r.arriving, request.Sender)
	memory, err := a.delta.add(request.Spans)
	if err != nil {
		return nil, err
	}
	a.pages, a.memory, a.silence = a.pages+1, a.memory+memory, 0
	if !request.HasMore {
		return l.finish(request, a.delta), nil
	}
	return l.keep(request, a), nil
}

// arrivalOf returns the transfer to which a page belongs, or nil if it has ended.
func (r *receiver) arrivalOf(request *clusterstatev1.Request) *arrival {
	a := r.arriving[request.Sender]
	switch {
	case a != nil && a.transfer == request.Transfer:
		return a
	case request.Page == 0 && (a == nil || a.transfer < request.Transfer):
		return &arrival{transfer: request.Transfer}
	}
	return nil
}

// keep stores an unfinished transfer. All of them together may take twice the limit, and the one with the turn comes first.
func (l *Ledger) keep(request *clusterstatev1.Request, a *arrival) *clusterstatev1.Reply {
	r, total := &l.receiver, a.memory
	for _, other := range r.arriving {
		total += other.memory
	}
	switch {
	case a.memory > 2*l.limit:
		return l.refuse(request, clusterstatev1.RefusalFull)
	case total > 2*l.limit && r.turn != request.Sender:
		return l.refuse(request, clusterstatev1.RefusalOutdated)
	case total > 2*l.limit || r.arriving == nil:
		r.arriving = make(map[uint64]*arrival)
	}
	r.arriving[request.Sender] = a
	return new(clusterstatev1.Reply)
}

// finish merges a complete delta.
func (l *Ledger) finish(request *clusterstatev1.Request, delta Delta) *clusterstatev1.Reply {
	growth, err := l.growth(delta)
	if err != nil {
		return l.refuse(request, clusterstatev1.RefusalOutdated)
	}
	if growth > 0 && l.memory+growth > 2*l.limit {
		return l.refuse(request, clusterstatev1.RefusalFull)
	}
	l.EndTurn(request.Sender)
	head := l.Head(l.id)
	l.merge(delta, request.Sender)
	l.IsLoaded = l.IsLoaded || !request.IsLoading
	if l.Head(l.id) != head {
		l.Renew() // a copy of this process has written
	}
	return new(clusterstatev1.Reply)
}
