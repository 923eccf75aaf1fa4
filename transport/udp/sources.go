package udp

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/transport/internal/known"
	"github.com/hearsay-gossip/hearsay/transport/internal/rate"
)

const (
	// prefixBuckets is the number of token buckets for prefixes. Prefixes with the
	// same hash share a bucket.
	prefixBuckets = 256
	// fullRatePrefixes is the number of prefixes that can use their whole rate at
	// the same time.
	fullRatePrefixes = 16
	// prefixBytes4 and prefixBytes6 are the sizes of the prefixes, a /24 and a /64.
	// An attacker who has one address of such a prefix can usually use all of them.
	prefixBytes4, prefixBytes6 = 3, 8
)

// sourceLimiter limits the rate of datagrams from unknown sources: for each prefix, and
// in total because source addresses can be forged. A source is known if an authentic
// datagram came from it, or if the node has sent an envelope with an ExpectedID to it.
// The memory is bounded. A sourceLimiter is safe for concurrent use.
type sourceLimiter struct {
	perSecond float64 // for each prefix
	seed      maphash.Seed
	startedAt time.Time // the origin of time for the buckets

	mu       sync.Mutex
	known    known.Addresses
	total    rate.Bucket
	prefixes map[uint64]rate.Bucket // by hash modulo prefixBuckets; a missing bucket is full
}

func newSourceLimiter(perSecond int, now time.Time) *sourceLimiter {
	return &sourceLimiter{perSecond: float64(perSecond), seed: maphash.MakeSeed(), startedAt: now, prefixes: map[uint64]rate.Bucket{}}
}

func (l *sourceLimiter) addKnown(source netip.AddrPort) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.known.Add(source)
}

// admit reports whether a datagram that arrived from source at now may be
// processed. isRecent reports whether a call of addKnown would change nothing.
func (l *sourceLimiter) admit(source netip.AddrPort, now time.Time) (admitted, isRecent bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if isKnown, isRecent := l.known.Has(source, now); isKnown {
		return true, isRecent
	}
	index := l.hash(source.Addr()) % prefixBuckets
	prefix, at := l.prefixes[index], now.Sub(l.startedAt)
	if !prefix.Has(l.perSecond, at) || !l.total.Has(fullRatePrefixes*l.perSecond, at) {
		return false, false
	}
	prefix.Take(l.perSecond, at)
	l.prefixes[index] = prefix
	l.total.Take(fullRatePrefixes*l.perSecond, at)
	return true, false
}

// hash returns a hash of the prefix of addr. The seed is random, so that an attacker
// cannot choose a prefix that shares the bucket of another one.
func (l *sourceLimiter) hash(addr netip.Addr) uint64 {
	addr = addr.Unmap()
	if addr.Is4() {
		bytes := addr.As4()
		return maphash.Bytes(l.seed, bytes[:prefixBytes4])
	}
	bytes := addr.As16()
	return maphash.Bytes(l.seed, bytes[:prefixBytes6])
}
