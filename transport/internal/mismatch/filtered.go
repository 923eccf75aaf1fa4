package mismatch

import (
	"net/netip"
	"sync"
	"time"
)

// Filtered remembers the latest source that a transport's filter has dropped. It is not logged, because to drop strangers is
// the job of a filter. The zero value is ready to use, and safe for concurrent use.
type Filtered struct {
	mu     sync.Mutex
	source netip.Addr
	at     time.Time
}

// Note records a dropped packet or connection.
func (f *Filtered) Note(source netip.Addr, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.source, f.at = source, now
}

// Last returns the latest source within Interval, or the zero value.
func (f *Filtered) Last(now time.Time) netip.Addr {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now.Sub(f.at) >= Interval {
		return netip.Addr{}
	}
	return f.source
}
