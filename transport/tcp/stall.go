package tcp

import (
	"errors"
	"sync"
	"time"
)

const (
	// stallTick is the time between two looks at a bulk socket that waits for the peer.
	stallTick = 200 * time.Millisecond
	// Each stall within stallMemory of the last doubles the patience, at most maxStalls times. The link may be slow or lossy.
	stallMemory = time.Minute
	maxStalls   = 4
)

var errStalled = errors.New("nothing arrives although this node sends")

// bulkSocket is a socket that ends when it stalls. A firewall can forget it while the main socket works.
type bulkSocket struct {
	*socket
	addedAt   time.Time
	roundTrip time.Duration
	stalls    *stalls

	mu                   sync.Mutex
	isWatched, isSending bool
	// heardAtSend and heardAtTick are values of rawConn.heard. It has not changed for the time quiet.
	heardAtSend, heardAtTick uint64
	quiet                    time.Duration
}

// sendWatched sends an envelope, and watches until the peer reacts.
func (s *bulkSocket) sendWatched(payload []byte) error {
	s.beginSend()
	defer s.endSend()
	return s.send(frameEnvelope, payload)
}

func (s *bulkSocket) beginSend() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isSending, s.heardAtSend = true, s.raw.heard.Load()
	if s.heardAtSend != s.heardAtTick {
		s.heardAtTick, s.quiet = s.heardAtSend, 0
	}
	if !s.isWatched {
		s.isWatched = true
		time.AfterFunc(stallTick, s.tick)
	}
}

func (s *bulkSocket) endSend() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isSending = false
}

// tick counts ticks instead of time, so that a pause of this process is no stall.
func (s *bulkSocket) tick() {
	s.mu.Lock()
	defer s.mu.Unlock()
	heard := s.raw.heard.Load()
	s.quiet += stallTick
	if heard != s.heardAtTick {
		s.heardAtTick, s.quiet = heard, 0
	}
	switch {
	case s.open.Err() != nil, !s.isSending && heard != s.heardAtSend:
		s.isWatched = false
	case s.stalls.exceeds(s.quiet-4*s.roundTrip, time.Now()):
		s.end(errStalled)
	default:
		time.AfterFunc(stallTick, s.tick)
	}
}

// stalls counts the recent stalls of a connection's bulk sockets.
type stalls struct {
	mu     sync.Mutex
	count  int
	lastAt time.Time
}

// exceeds reports whether a quiet time is a stall, and counts it if so.
func (s *stalls) exceeds(quiet time.Duration, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.lastAt) > stallMemory {
		s.count = 0
	}
	if quiet < silenceLimit<<s.count {
		return false
	}
	s.count, s.lastAt = min(s.count+1, maxStalls), now
	return true
}
