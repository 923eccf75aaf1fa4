package calls

import "time"

// Call is a call of some members. Only its Caller changes it, and no longer when it is over.
type Call struct {
	// Number rises with each call of a process.
	Number    uint64
	Method    uint32
	StartedAt Instant
	// Results has one element for each receiver.
	Results []Result

	request    []byte
	deadline   Instant
	deliveries []delivery
	open       int
}

// IsOver reports whether all results are final.
func (c *Call) IsOver() bool { return c.open == 0 }

// Result is the end of a call at one receiver.
type Result struct {
	// Member is the ID of the receiver.
	Member  string
	Outcome Outcome
	// Payload is the response with Done, and the text of the error with Failed.
	Payload []byte
	// MayHaveRun is false if it is certain that no handler has run, or will.
	MayHaveRun bool
}

// Outcome tells how a call has ended at a receiver.
type Outcome uint8

const (
	// Open means that the call has not ended.
	Open Outcome = iota
	// Done means that the handler has returned a response.
	Done
	// Failed means that the handler has returned an error.
	Failed
	// NoHandler means that the receiver does not handle the method.
	NoHandler
	// Unsupported means that the receiver has a version without calls.
	Unsupported
	// NoMember means that the caller knows no member with the ID.
	NoMember
	// Gone means that the receiver has died, left or restarted.
	Gone
	// NoRoute means that the caller cannot send to the receiver.
	NoRoute
	// Canceled means that the caller has given up.
	Canceled
	// Silent means that the receiver has given no sign for silencePeriods.
	Silent
	// Lost means that the answer can no longer arrive.
	Lost
)

// Target is a receiver of a call.
type Target struct {
	// Member is its ID.
	Member  string
	Process Process
	// IsSelf reports whether it is the caller.
	IsSelf bool
	// Refusal ends the call at once, unless it is Open.
	Refusal Outcome
}

// Reach tells whether messages can go to a process.
type Reach uint8

const (
	// Reachable processes get calls.
	Reachable Reach = iota
	// Unheard processes may not exist. They get only greetings, so that invented members cannot direct large
	// datagrams at other hosts.
	Unheard
	// Unroutable processes are in quarantine, or share no network with the caller.
	Unroutable
	// Ended processes have died, left or restarted.
	Ended
)

// delivery is a call at one receiver.
type delivery struct {
	call   *Call
	result *Result
	// peer is nil if the node calls itself.
	peer    *peer
	slot    uint32
	hasSlot bool
	phase   phase
	// The exchanges for the pieces from next to below end have not begun. open are those that have.
	next, end uint32
	open      []*exchange
	// serial is that of the next message, and begunAt the time of the first one.
	serial   uint32
	begunAt  Instant
	response assembly
}

func (d *delivery) isOver() bool { return d.result.Outcome != Open }

// begin opens the exchange for a piece.
func (d *delivery) begin(piece uint32) *exchange {
	x := &exchange{delivery: d, piece: piece}
	d.open = append(d.open, x)
	return x
}

// find returns the open exchange for a piece, or nil.
func (d *delivery) find(piece uint32) *exchange {
	for _, x := range d.open {
		if x.piece == piece {
			return x
		}
	}
	return nil
}

// phase is the progress of a delivery. It only rises, and small calls skip all but the first.
type phase uint8

const (
	offering phase = iota // the first piece of the request
	sending               // its other pieces
	polling               // the first piece of the response, while the handler runs
	fetching              // its other pieces
)

// exchange is a message that the caller repeats until it is answered.
type exchange struct {
	delivery *delivery
	piece    uint32
	state    exchangeState
	// tries counts the sends since the last answer. first and last are two of them.
	tries       int
	first, last send
	// order is the number of the last send in the window. isCounted: it takes a place there. isGreeting: a greeting
	// was sent instead of the message. isAlone: few others were in flight.
	order                          uint64
	isCounted, isGreeting, isAlone bool
	timeout                        time.Duration
	// dueAt is the end of the flight or rest, and index the place in the timers.
	dueAt Instant
	index int
}

type send struct {
	serial uint32
	at     Instant
}

type exchangeState uint8

const (
	due     exchangeState = iota // it waits for its turn
	flying                       // it waits for its answer
	resting                      // the receiver has asked for patience
	closed
)

// timers is a heap of the flying and resting exchanges, the next one first.
type timers []*exchange

// Len implements heap.Interface.
func (t timers) Len() int { return len(t) }

// Less implements heap.Interface.
func (t timers) Less(i, j int) bool {
	return t[i].dueAt < t[j].dueAt || t[i].dueAt == t[j].dueAt && t[i].order < t[j].order
}

// Swap implements heap.Interface.
func (t timers) Swap(i, j int) {
	t[i], t[j] = t[j], t[i]
	t[i].index, t[j].index = i, j
}

// Push implements heap.Interface.
func (t *timers) Push(x any) {
	x.(*exchange).index = len(*t)
	*t = append(*t, x.(*exchange))
}

// Pop implements heap.Interface.
func (t *timers) Pop() any {
	last := len(*t) - 1
	x := (*t)[last]
	(*t)[last], *t = nil, (*t)[:last]
	return x
}
