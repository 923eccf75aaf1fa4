package calls

import "time"

// A receiver stores each response in the call's slot, in case the caller asks for it again. This file tells the receiver to
// release (free) a response of several fragments once the caller has all of them. A new call in the same slot has the same
// effect, so the message can often be saved.

// releaseDelay is how long a caller waits for a new call to reuse the slot, before it sends a separate message.
const releaseDelay = time.Millisecond

// release is a fetched response that its receiver still stores.
type release struct {
	// peer is the receiver.
	peer *peer
	// slot is the index of the receiver's slot that has the response.
	slot uint32
	// number is the Call.Number of the finished call.
	number uint64
	// dueAt is the end of releaseDelay.
	dueAt Instant
}

// releaseResponse is called when a response of several fragments is complete. It tells the receiver at once if the method has
// other calls to that receiver, because they may need the memory. Otherwise it waits for releaseDelay.
func (c *Caller) releaseResponse(now Instant, d *delivery) {
	if d.lane.pending > 0 {
		// sendOver sends the release: a message that says that the call is over.
		c.sendOver(d.peer, d.slot, d.call.Number)
		return
	}
	c.releases = append(c.releases, release{d.peer, d.slot, d.call.Number, now.Add(releaseDelay)})
}

// sendReleases sends the releases that are due and still needed, and returns the time of the next one.
func (c *Caller) sendReleases(now Instant) Instant {
	for len(c.releases) > 0 {
		switch r := c.releases[0]; {
		case r.peer.slots.numbers[r.slot] != r.number:
			// A newer call has taken the slot, which releases the response.
		case now < r.dueAt:
			return r.dueAt
		default:
			c.sendOver(r.peer, r.slot, r.number)
		}
		pop(&c.releases)
	}
	return never
}
