package mismatch

import (
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
)

const (
	// Interval is the minimum time between two lines with the same cause.
	Interval = time.Minute
	// MaxPeers is the maximum number of addresses in a line.
	MaxPeers = 8
	// Lasting is the time after which ReportLasting reports a peer. It is longer than a handshake.
	Lasting = 15 * time.Second
	// maxBeginners is the number of peers that ReportLasting remembers.
	maxBeginners = 64
	// maxErrorBytes is the maximum length of an error in a line. A peer can choose a
	// part of the text.
	maxErrorBytes = 256
)

// Log writes one line for a cause at once. Until the interval ends, it collects the
// addresses of further peers for the next line. So an attacker that forges addresses
// can neither fill the log nor the memory.
//
// A slow logger does not delay the callers of Report.
type Log struct {
	logger *slog.Logger

	mu       sync.Mutex
	isClosed bool
	causes   map[string]*state
	writers  sync.WaitGroup
	// beginners are the latest peers of ReportLasting.
	beginners []beginner
}

// state describes the reports of a cause since its last line.
type state struct {
	loggedAt  time.Time
	isWriting bool
	count     int
	peers     []netip.AddrPort
	// recent has the latest peers, whether logged or not, and err the latest error.
	recent []report
	err    error
}

type report struct {
	peer netip.AddrPort
	at   time.Time
}

type beginner struct {
	report
	since time.Time
}

// NewLog returns a Log that writes to logger.
func NewLog(logger *slog.Logger) *Log {
	return &Log{logger: logger, causes: make(map[string]*state)}
}

// Report reports a mismatch with a peer. cause is the text of the line: a constant,
// because the Log remembers each one. err may be nil.
func (l *Log) Report(cause string, peer netip.AddrPort, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.causes[cause]
	if s == nil {
		s = new(state)
		l.causes[cause] = s
	}
	s.count++
	s.recent = slices.DeleteFunc(s.recent, func(r report) bool { return r.peer == peer })
	s.recent = slices.Delete(s.recent, 0, max(0, len(s.recent)-MaxPeers+1))
	s.recent, s.err = append(s.recent, report{peer, time.Now()}), err
	if len(s.peers) < MaxPeers && !slices.Contains(s.peers, peer) {
		s.peers = append(s.peers, peer)
	}
	if l.isClosed || s.isWriting || time.Since(s.loggedAt) < Interval {
		return
	}
	args := []any{"peers", texts(s.peers), "count", s.count}
	if err != nil {
		args = append(args, "error", shortText(err))
	}
	*s = state{loggedAt: time.Now(), isWriting: true, recent: s.recent, err: err}
	l.writers.Go(func() {
		l.logger.Warn(cause, args...)
		l.mu.Lock()
		defer l.mu.Unlock()
		s.isWriting = false
	})
}

// Withdraw ends the problem of a cause until its next report.
func (l *Log) Withdraw(cause string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.causes[cause]; s != nil {
		s.recent = nil
	}
}

// ReportLasting is Report for a mismatch that is normal for a moment: a node with two transports tries both at the
// address of a seed. A Log has at most one such cause.
func (l *Log) ReportLasting(cause string, peer netip.AddrPort) {
	now := time.Now()
	l.mu.Lock()
	l.beginners = slices.DeleteFunc(l.beginners, func(b beginner) bool { return now.Sub(b.at) >= Interval })
	i := slices.IndexFunc(l.beginners, func(b beginner) bool { return b.peer == peer })
	if i < 0 && len(l.beginners) < maxBeginners {
		l.beginners = append(l.beginners, beginner{report{peer, now}, now})
	}
	isLasting := i >= 0 && now.Sub(l.beginners[i].since) >= Lasting
	if i >= 0 {
		l.beginners[i].at = now
	}
	l.mu.Unlock()
	if isLasting {
		l.Report(cause, peer, nil)
	}
}

// texts leaves out the port 0, which stands for any port of a host.
func texts(peers []netip.AddrPort) (all []string) {
	for _, peer := range peers {
		all = append(all, strings.TrimSuffix(peer.String(), ":0"))
	}
	return all
}

func shortText(err error) string {
	text := err.Error()
	return text[:min(len(text), maxErrorBytes)]
}

// Problems returns those of the known problems whose Text was reported within the last Interval, with their peers.
func (l *Log) Problems(known []transport.Problem) (found []transport.Problem) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range known {
		s := l.causes[p.Text]
		if s == nil {
			continue
		}
		for _, r := range s.recent {
			if time.Since(r.at) < Interval {
				p.Peers = append(p.Peers, r.peer)
			}
		}
		if s.err != nil {
			p.Text += ": " + shortText(s.err)
			if p.PeerText != "" {
				p.PeerText += ": " + shortText(s.err)
			}
		}
		if len(p.Peers) > 0 {
			found = append(found, p)
		}
	}
	return found
}

// Close waits for the logger. Later reports are ignored.
func (l *Log) Close() {
	l.mu.Lock()
	l.isClosed = true
	l.mu.Unlock()
	l.writers.Wait()
}
