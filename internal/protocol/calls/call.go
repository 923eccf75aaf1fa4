package calls

import (
	"math"
	"time"
)

// This file has the types through which the user of a Caller describes a call and reads its results.

// Call is one RPC to any number of members. Only its Caller modifies it, and never after IsOver is true.
type Call struct {
	// Number is the sequence number of the call. It increases with each call of a Caller.
	Number uint64
	// Method is the ID of the method, a hash of its name.
	Method uint32
	// StartedAt is the time at which the call was started. It may be sent much later.
	StartedAt Instant
	// Results has one element for each receiver.
	Results []Result

	// request is shared by all receivers. It is cleared when the call is over.
	request content
	// deadline is when the application stops waiting, or never.
	deadline Instant
	// deliveries has the protocol state for each receiver, in the order of Results.
	deliveries []delivery
	// pending is the number of Results whose Outcome is still Open.
	pending int
}

// newCall returns a call with a result and a delivery for each receiver. Most calls have one receiver, so that case takes a
// single allocation.
func newCall(receivers int) *Call {
	if receivers != 1 {
		return &Call{Results: make([]Result, receivers), deliveries: make([]delivery, receivers), pending: receivers}
	}
	one := new(struct {
		call      Call
		result    [1]Result
		delivery  [1]delivery
		exchanges [1]*exchange
	})
	one.delivery[0].exchanges = one.exchanges[:0]
	one.call.Results = one.result[:]
	one.call.deliveries = one.delivery[:]
	one.call.pending = 1
	return &one.call
}

// SetHeader gives the request a header of at most MaxHeaderBytes, and retains the slice. Call it directly after the call is
// started.
func (c *Call) SetHeader(header []byte) {
	c.request.header = header[:min(len(header), MaxHeaderBytes)]
	for i := range c.deliveries {
		if local := c.deliveries[i].localRequest; local != nil {
			local.Header = c.request.header
		}
	}
}

// IsOver reports whether all results are final.
func (c *Call) IsOver() bool { return c.pending == 0 }

// timeout returns the time from the start of a call to its deadline. It is meaningless for a call without a deadline.
func (c *Call) timeout() time.Duration { return c.deadline.Sub(c.StartedAt) }

// millisLeft returns the timeout for a request that is sent now, or 0 without a deadline.
func (c *Call) millisLeft(now Instant) uint32 {
	if c.deadline == never {
		return 0
	}
	return uint32(min(c.deadline.Sub(now).Milliseconds()+1, math.MaxUint32))
}

// Result is the result of a call at one receiver.
type Result struct {
	// Member is the ID of the receiver.
	Member string
	// Outcome is Open until the call ends at this receiver, and then never changes.
	Outcome Outcome
	// Payload is the response if Outcome is Done, and the error text if it is Failed.
	Payload []byte
	// Code is the application's error code (Request.Code) if Outcome is Failed.
	Code uint32
	// MayHaveRun is false if it is certain that no handler has run, or will.
	MayHaveRun bool
	// HasNoLink is true if the receiver answered another member's probe while this node got no reply from it.
	HasNoLink bool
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
	// NoMember means that the caller knows no member with the ID.
	NoMember
	// Gone means that the receiver has died, left or restarted.
	Gone
	// NoRoute means that the caller cannot send to the receiver.
	NoRoute
	// Canceled means that the call was canceled, or that its deadline has expired.
	Canceled
	// Silent means that there is no link to the receiver, or that a call without a deadline got no reply for
	// 10 probe intervals.
	Silent
	// Lost means that the receiver has discarded the call or sent an invalid reply, or the caller's generation changed.
	Lost
	// Leaving means that the receiver is leaving, and has refused the call.
	Leaving
	// Overloaded means that the call was not sent, because it would have missed its deadline behind the earlier ones.
	Overloaded
)

// Target is a receiver of a call.
type Target struct {
	// Member is the node ID of the receiver.
	Member string
	// Process is the generation of the member that gets the call. A restarted member does not get the call again.
	Process Process
	// IsSelf reports whether the node is calling itself.
	IsSelf bool
	// Refusal is set if the call is known to be impossible, as with NoMember. It becomes the outcome at once, and nothing is
	// sent. The zero value, Open, lets the call proceed.
	Refusal Outcome
}

// Reach tells whether messages can be sent to a process.
type Reach uint8

const (
	// Reachable processes can be called.
	Reachable Reach = iota
	// Untrusted processes are known only through gossip, and may not exist. They get only small probes, so that a
	// forged member record cannot direct large datagrams at another host.
	Untrusted
	// Unroutable processes are in quarantine, or share no network with the caller.
	Unroutable
	// Ended processes have died, left or restarted.
	Ended
	// Lingering processes have just left. They take no new calls, but may still reply to those that were sent.
	Lingering
)
