package calls

// Request is an incoming call. The application must answer it exactly once.
type Request struct {
	// Caller is the ID of the calling member.
	Caller  string
	Method  uint32
	Payload []byte
	// Header is that of Call.SetHeader. It must not be changed.
	Header []byte
	// Code can be set before the request is answered with an error.
	Code uint32
	// Deadline is the time at which the caller gives up, or Never.
	Deadline Instant
	// From is the calling process (zero if the node calls itself), and Number the sequence number of its call.
	From   Process
	Number uint64

	// slot is set for a call from another node, and local for the node's call to itself.
	slot  *slot
	local *delivery
	// onAbandon is nil after it has been called.
	onAbandon         func()
	isAbandoned       bool
	hasPooledResponse bool
}

// PassResponse says that the response to a request is a pooled buffer, whose ownership passes with the answer.
func PassResponse(r *Request) { r.hasPooledResponse = true }

// IsOwn reports whether the node has called itself. If so, answer the request with Caller.AnswerOwn.
func (r *Request) IsOwn() bool { return r.local != nil }

// OnAbandon calls f once when the caller has given up the call or is gone, at once if that is known already. The
// request still needs its answer. f runs within a method of the protocol, and must not call one.
func (r *Request) OnAbandon(f func()) {
	r.onAbandon = f
	if r.isAbandoned {
		r.abandon()
	}
}

func (r *Request) abandon() {
	f := r.onAbandon
	r.isAbandoned, r.onAbandon = true, nil
	if f != nil {
		f()
	}
}
