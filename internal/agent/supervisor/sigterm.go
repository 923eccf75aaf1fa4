package supervisor

import (
	"os"
	"time"
)

// sigterm decides when the command's first SIGTERM goes on to the program. By default, systemd signals each process of a unit, and
// many programs take a second SIGTERM as the order to quit at once. The supervisor recognises that by getting the signal too.
type sigterm struct {
	// own receives the supervisor's SIGTERM, which has last come at ownAt.
	own   <-chan os.Signal
	ownAt time.Time
	// isUnit: the command is the main process of a systemd unit.
	isUnit bool

	// orderedAt is when the command has reported its signal, or zero.
	orderedAt time.Time
	// due receives when the signal must go on.
	due <-chan time.Time
}

const (
	// broadcastTime is the time in which one sender signals all processes.
	broadcastTime = 100 * time.Millisecond
	// After reminderDelay, the program gets the signal anyway, except in a unit: a sender such as killall has left it out.
	reminderDelay = 5 * time.Second
)

func (s *sigterm) noteOrder() {
	s.orderedAt = time.Now()
	s.due = time.After(broadcastTime)
	s.detectBroadcast()
}

func (s *sigterm) noteOwn() {
	s.ownAt = time.Now()
	s.detectBroadcast()
}

func (s *sigterm) detectBroadcast() {
	switch {
	case s.ownAt.Sub(s.orderedAt).Abs() >= broadcastTime:
	case s.isUnit:
		s.due = nil
	default:
		s.due = time.After(reminderDelay)
	}
}
