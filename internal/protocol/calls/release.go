package calls

import "time"

// releaseDelay is how long a caller waits for its next call to take the slot of a fetched response. That call tells the receiver
// to release the response, without a datagram which wakes it.
const releaseDelay = time.Millisecond

// release is a fetched response that its receiver still stores.
type release struct {
	peer   *peer
	slot   uint32
	number uint64
	dueAt  Instant
}

// releaseResponse tells the receiver that a response of several fragments has arrived. It does so at once while the method has
// other calls, which may need the memory.
func (c *Caller) releaseResponse(now Instant, d *delivery) {
	if d.lane.pending > 0 {
		c.sendOver(d.peer, d.slot, d.call.Number)
		return
	}
	c.releases = append(c.releases, release{d.peer, d.slot, d.call.Number, now.Add(releaseDelay)})
}

// sendReleases sends the releases that are due and still needed, and returns the time of the next one.
func (c *Caller) sendReleases(now Instant) Instant {
	for ; len(c.releases) > 0; pop(&c.releases) {
		switch r := c.releases[0]; {
		case r.peer.slots.numbers[r.slot] != r.number:
		case now < r.dueAt:
			return r.dueAt
		default:
			c.sendOver(r.peer, r.slot, r.number)
		}
	}
	return never
}
