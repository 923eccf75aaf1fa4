package mesh

import "time"

// dialWindow limits the number of outgoing handshakes, as a congestion window
// limits packets. A handshake is the most expensive operation between two nodes.
// When many nodes start at once, too many parallel handshakes delay each other
// until they time out and must be repeated.
//
// The window starts small, grows with each fast dial, and is halved by a slow one.
// A size below 1 is a fraction of time: with 1/4, a dial is in flight for a quarter
// of the time. Several hundred nodes on one machine need that.
//
// A dial is not slow if the distance explains its duration. Only the network can tell
// that (Handshake.PathTime), because a busy host delays single round trips just as much.
//
// A dial without an answer gives no information about the load. It no longer counts in
// the window after overdueDialTime. From then on, only MaxDialsInFlight limits it.
type dialWindow struct {
	maxSize      float64 // MaxDialsInFlight
	size         float64 // minWindow to maxSize
	activeCount  int     // dials that count in the window
	overdueCount int     // dials that have taken longer than overdueDialTime
	halvedAt     time.Time
	// nextDialAt is the earliest start of the next dial. dialTime is the smoothed
	// duration of a successful dial.
	nextDialAt time.Time
	dialTime   time.Duration
}

const (
	initialWindow = 2
	minWindow     = 1.0 / 4
	// slowDialTime is longer than a handshake takes besides the time on its path, unless
	// one of its ends is overloaded.
	slowDialTime = 300 * time.Millisecond
	// overdueDialTime is the time after which an answer is unlikely. A later answer
	// shows that an end is overloaded, unless the path takes that long.
	overdueDialTime = time.Second
)

func newDialWindow(limit int) dialWindow {
	return dialWindow{maxSize: float64(limit), size: min(initialWindow, float64(limit))}
}

// hasRoom reports whether another dial may start.
func (w *dialWindow) hasRoom(now time.Time) bool {
	return w.activeCount < max(1, int(w.size)) && w.activeCount+w.overdueCount < int(w.maxSize) && !now.Before(w.nextDialAt)
}

// expectedDelay returns the estimated time that a new dial spends behind the
// waiting ones.
func (w *dialWindow) expectedDelay(waiting int) time.Duration {
	return time.Duration(float64(w.dialTime) / w.size * float64(waiting+1))
}

// recordSuccess adjusts the window to the duration of a successful dial. Slow dials
// that started together halve the window once.
func (w *dialWindow) recordSuccess(took, pathTime time.Duration, now time.Time) {
	if w.dialTime == 0 {
		w.dialTime = took
	}
	w.dialTime += (took - w.dialTime) / 4
	delay := took
	if pathTime >= took*3/4 { // with more delay than that, the load has probably inflated pathTime too
		delay -= pathTime
	}
	switch {
	case delay < slowDialTime:
		w.size = min(w.size+min(w.size, 1/w.size), w.maxSize)
	case now.Sub(w.halvedAt) >= took:
		least := 1.0
		if delay >= overdueDialTime {
			least = minWindow
		}
		w.size, w.halvedAt = min(w.size, max(w.size/2, least)), now
	}
	if w.size < 1 {
		w.nextDialAt = now.Add(time.Duration(float64(min(took, overdueDialTime)) * (1/w.size - 1)))
	}
}

// dialAttempt is one dial that occupies the dial window.
type dialAttempt struct {
	startedAt             time.Time
	isOverdue, isFinished bool
	timer                 *time.Timer // sets isOverdue
}

// startAttempt occupies a place in the dial window. The caller must hold the lock.
func (m *Mesh) startAttempt(now time.Time) *dialAttempt {
	m.dialWindow.activeCount++
	a := &dialAttempt{startedAt: now}
	a.timer = time.AfterFunc(overdueDialTime, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if a.isFinished || m.isClosed.Load() {
			return
		}
		a.isOverdue = true
		m.dialWindow.activeCount--
		m.dialWindow.overdueCount++
		m.startDials(time.Now())
	})
	return a
}

// finishAttempt releases the place. c is nil if the dial has failed. The caller must hold the lock.
func (m *Mesh) finishAttempt(a *dialAttempt, c *Connection, now time.Time) {
	a.isFinished = true
	a.timer.Stop()
	if a.isOverdue {
		m.dialWindow.overdueCount--
	} else {
		m.dialWindow.activeCount--
	}
	if c == nil {
		return
	}
	m.dialWindow.recordSuccess(now.Sub(a.startedAt), c.pathTime, now)
	if delay := m.dialWindow.nextDialAt.Sub(now); delay > 0 {
		time.AfterFunc(delay, func() {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.startDials(time.Now())
		})
	}
}

// LongestSteadyRTT returns the greatest Activity.SteadyRTT of the connections. It shows how distant the peers are.
func (m *Mesh) LongestSteadyRTT() (longest time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for c := range m.connections {
		longest = max(longest, c.conn.Activity().SteadyRTT)
	}
	return longest
}
