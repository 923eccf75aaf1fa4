package mesh

import "time"

// sentEntries contains copies of the envelopes that were sent over an unconfirmed
// connection. The peer may still refuse such a connection, and the envelopes would
// be lost. They are then sent again over the next connection.
type sentEntries struct {
	entries []entry
	bytes   int
}

// add keeps an entry, unless the bounds of the peer's queue are reached.
func (s *sentEntries) add(e entry, c Config) {
	s.discardBefore(e.queued.Add(-c.QueueExpiry))
	if len(s.entries) >= c.QueueEnvelopes || s.bytes+len(*e.payload) > c.QueueBytes {
		FreePayload(e.payload)
		return
	}
	s.entries = append(s.entries, e)
	s.bytes += len(*e.payload)
}

// discardBefore discards the entries that were queued before an instant.
func (s *sentEntries) discardBefore(before time.Time) {
	for len(s.entries) > 0 && s.entries[0].queued.Before(before) {
		s.bytes -= len(*s.entries[0].payload)
		FreePayload(s.entries[0].payload)
		s.entries = s.entries[1:]
	}
}

func (s *sentEntries) discardAll() {
	for _, e := range s.entries {
		FreePayload(e.payload)
	}
	*s = sentEntries{}
}

// requeue moves the entries that have not expired to the front of q.
func (s *sentEntries) requeue(q *queue, now time.Time, expiry time.Duration) {
	s.discardBefore(now.Add(-expiry))
	for i := len(s.entries) - 1; i >= 0; i-- {
		q.pushFront(s.entries[i])
	}
	*s = sentEntries{}
}
