package handshakes

import (
	"hash/maphash"
	"net/netip"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/transport/internal/rate"
)

// Limits of incoming handshakes in progress. Each one takes about 60 KiB. Each kind of client has its own
// limit, so that strangers cannot lock out members.
const (
	// maxUnproven is the number of handshakes whose clients have not proven their
	// addresses. From then on, each further client must do so.
	maxUnproven = 512
	// StrangerPlaces is the usual number of handshakes of unknown clients with proven addresses.
	StrangerPlaces = 512
	// maxIncomplete is the number of handshakes of one origin with a proven address and
	// an incomplete ClientHello. quic-go cannot end such a handshake before its timeout.
	maxIncomplete = 32
	// provenRate is the number of handshakes per second that one origin may start with a
	// proven address, unless a member is known there.
	provenRate = 50
	// originBuckets is the number of token buckets for origins. Origins with the same
	// hash share a bucket.
	originBuckets = 256
)

// Handshake is an incoming handshake in progress.
type Handshake struct {
	origin netip.Prefix
	places *places // nil if the address is not proven
	// End aborts the handshake without blocking. quic-go can do that only when the ClientHello is complete.
	End func()
	// hasBegun is set by Table.Begin.
	hasBegun  bool
	isRemoved bool
}

// Table limits the incoming handshakes in progress and their rate. It is not safe for
// concurrent use.
type Table struct {
	perSecond float64 // HandshakeRate
	seed      maphash.Seed
	startedAt time.Time // the origin of time for the buckets

	unprovenRate       rate.Bucket
	originRates        [originBuckets]rate.Bucket
	unproven           int
	strangers, members places
}

// NewTable returns a table with a number of places for strangers, and half as many for members.
func NewTable(perSecond float64, strangers int, now time.Time) *Table {
	return &Table{
		perSecond: perSecond, seed: maphash.MakeSeed(), startedAt: now,
		strangers: places{limit: strangers, byOrigin: make(map[netip.Prefix][]*Handshake)},
		members:   places{limit: max(1, strangers/2), byOrigin: make(map[netip.Prefix][]*Handshake)},
	}
}

// NeedsProof reports whether a client must prove that it receives packets at its address.
func (t *Table) NeedsProof(now time.Time) bool {
	at := now.Sub(t.startedAt)
	if t.unproven >= maxUnproven || !t.unprovenRate.Has(t.perSecond, at) {
		return true
	}
	t.unprovenRate.Take(t.perSecond, at)
	return false
}

// bucketOf returns the token bucket for the origin of a client.
func (t *Table) bucketOf(client netip.Addr) *rate.Bucket {
	return &t.originRates[maphash.Comparable(t.seed, originOf(client))%originBuckets]
}

// takeFromOrigin reports whether the origin of a client may begin another handshake now.
func (t *Table) takeFromOrigin(client netip.Addr, now time.Time) bool {
	bucket, at := t.bucketOf(client), now.Sub(t.startedAt)
	if !bucket.Has(provenRate, at) {
		return false
	}
	bucket.Take(provenRate, at)
	return true
}

// Add adds a handshake of a client, or returns nil if the client must try again later.
// displaced is another handshake that gave way, or nil. The caller must end it.
func (t *Table) Add(client netip.Addr, isProven, isMember bool, now time.Time) (added, displaced *Handshake) {
	h := &Handshake{origin: originOf(client)}
	switch {
	case !isProven:
		t.unproven++
		return h, nil
	case isMember:
		h.places = &t.members
	case !t.takeFromOrigin(client, now):
		return nil, nil
	default:
		h.places = &t.strangers
	}
	displaced, ok := h.places.add(h)
	if !ok {
		return nil, nil
	}
	return h, displaced
}

// Len returns the number of handshakes in progress.
func (t *Table) Len() int { return t.unproven + t.strangers.count + t.members.count }

// Remove removes a handshake that has ended. Further calls have no effect.
func (t *Table) Remove(h *Handshake) {
	switch {
	case h.isRemoved:
	case h.places == nil:
		t.unproven--
	default:
		h.places.remove(h)
	}
	h.isRemoved = true
}

// places holds a bounded number of handshakes, by origin and the oldest first.
type places struct {
	limit, count int
	byOrigin     map[netip.Prefix][]*Handshake
}

// add adds a handshake if there is a place. If all are taken, the oldest handshake of the
// origin with the most handshakes gives way, unless the new one's origin would then have
// more.
func (p *places) add(h *Handshake) (displaced *Handshake, ok bool) {
	incomplete := 0
	for _, other := range p.byOrigin[h.origin] {
		if other.End == nil {
			incomplete++
		}
	}
	if incomplete >= maxIncomplete {
		return nil, false
	}
	if p.count >= p.limit {
		displaced = p.replaceable(len(p.byOrigin[h.origin]) + 1)
		if displaced == nil {
			return nil, false
		}
		p.remove(displaced)
		displaced.isRemoved = true
	}
	p.count++
	p.byOrigin[h.origin] = append(p.byOrigin[h.origin], h)
	return displaced, true
}

// replaceable returns the oldest handshake that can be ended, of the origin with the most
// handshakes. It returns nil if no origin has more than the given number.
func (p *places) replaceable(most int) (found *Handshake) {
	for _, all := range p.byOrigin {
		if len(all) <= most {
			continue
		}
		if i := slices.IndexFunc(all, func(h *Handshake) bool { return h.End != nil }); i >= 0 {
			found, most = all[i], len(all)
		}
	}
	return found
}

func (p *places) remove(h *Handshake) {
	p.count--
	all := p.byOrigin[h.origin]
	if len(all) == 1 {
		delete(p.byOrigin, h.origin)
		return
	}
	i := slices.Index(all, h)
	p.byOrigin[h.origin] = slices.Delete(all, i, i+1)
}

// originOf returns the addresses that usually belong to one host: an IPv4 address, or an
// IPv6 /64 network.
func originOf(address netip.Addr) netip.Prefix {
	bits := 64
	if address.Is4() {
		bits = 32
	}
	prefix, _ := address.WithZone("").Prefix(bits) // fails only for the zero Addr
	return prefix
}
