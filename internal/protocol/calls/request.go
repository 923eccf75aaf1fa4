package calls

// Request is an incoming call, as the application sees it. It appears in Receiver.Requests, or in Caller.Requests if the node
// calls itself. The application must answer it exactly once.
type Request struct {
	// Caller is the ID of the calling member.
	Caller string
	// Method is the ID of the method, a hash of its name.
	Method uint32
	// Payload is the encoded request.
	Payload []byte
	// Header is what the caller has passed to Call.SetHeader. It must not be changed.
	Header []byte
	// Code is the application's error code. Set it before the request is answered with an error.
	Code uint32
	// Deadline is the time at which the caller gives up, or membership.Never.
	Deadline Instant
	// From is the calling process. It is zero if the node calls itself.
	From Process
	// Number is the sequence number of the call in the calling process.
	Number uint64

	// slot is the Receiver's state of a call from another node, and otherwise nil.
	slot *slot
	// local is the Caller's state of the node's call to itself, and otherwise nil.
	local *delivery
	// onAbandon is the argument of OnAbandon. It is nil again after it has been called.
	onAbandon func()
	// isAbandoned is set once nobody waits for the response any more.
	isAbandoned bool
	// hasPooledResponse is set by PassResponse.
	hasPooledResponse bool
}

// PassResponse declares that the response to a request will be a buffer from the pool of package buffers. Receiver.Answer then
// takes ownership of the buffer, and hands it back through Receiver.Spent.
func PassResponse(r *Request) { r.hasPooledResponse = true }

// IsOwn reports whether the node has called itself. If so, answer the request with Caller.AnswerOwn.
func (r *Request) IsOwn() bool { return r.local != nil }

// OnAbandon calls f once when the caller has given up the call or is gone, at once if that is known already. The
// request still needs its answer. f runs inside a method of the Caller or Receiver, and must not call back into either.
func (r *Request) OnAbandon(f func()) {
	r.onAbandon = f
	if r.isAbandoned {
		r.abandon()
	}
}

func (r *Request) abandon() {
	f := r.onAbandon
	r.isAbandoned = true
	r.onAbandon = nil
	if f != nil {
		f()
	}
}
