package rtt

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// keptSamples is the number of round trips that are kept for a member and for a zone.
	keptSamples = 8
	// MaxZones bounds the zones of a Table, whose names come from other members. A further zone replaces the one
	// whose last answer is the oldest.
	MaxZones = 64
	// peakPeriods is the least number of probe intervals for which a zone keeps its longest round trip.
	peakPeriods = 60
)

// Table measures how far away members and zones are. The failure detector uses it to wait longer for distant members
// (Longest), and applications to find near ones (RoundTrip). It takes 24 bytes for each member that has responded.
//
// A slow response can also come from load or a pause, which must not lengthen later waits. So a round trip counts as
// distance only when a second response confirms it. In a large cluster most members are probed rarely, so the values of a
// zone stand in for its members.
//
// One goroutine, the owner, calls all methods. Other goroutines may call only RoundTrip. Times are durations since any origin.
type Table struct {
	// Period is the probe interval.
	Period time.Duration

	// mu is held for each change, and by RoundTrip. The owner reads without it.
	mu sync.RWMutex
	// members are sorted by key.
	members []member
	// zones has at most MaxZones elements, in no order.
	zones []zone
	// last is the previous argument of Observe, without its zone.
	last Answer
}

// Answer is a member's ack of a probe.
type Answer struct {
	// Key identifies the member.
	Key uint64
	// Zone is the member's zone. "" is a zone like any other.
	Zone string
	// SentAt is when the probe was sent.
	SentAt time.Duration
	// ArrivedAt is when the ack arrived.
	ArrivedAt time.Duration
}

// isHeldUpWith reports whether an answer has arrived together with an earlier one of the same member, although its probe
// was sent later. Both have then waited for the end of a pause, or for a connection. Distance would keep them apart.
func (a Answer) isHeldUpWith(earlier Answer) bool {
	return a.Key == earlier.Key && 2*(a.ArrivedAt-earlier.ArrivedAt) < a.SentAt-earlier.SentAt
}

// sample is a round trip in 16 bits, precise to 0.4 %: the exponent and the first eight bits of the mantissa of its
// nanoseconds as a float32. Samples compare like their durations. 0 means that there is no sample.
type sample uint16

// sampleOf rounds a duration to the nearest sample, which is never 0.
func sampleOf(d time.Duration) sample {
	return sample((math.Float32bits(float32(max(d, 1))) + 1<<14) >> 15)
}

func (s sample) duration() time.Duration { return time.Duration(math.Float32frombits(uint32(s) << 15)) }

// push adds a sample at the front, and drops the last one.
func push(samples []sample, s sample) {
	copy(samples[1:], samples)
	samples[0] = s
}

// member has the latest round trips to one member.
type member struct {
	key uint64
	// samples[0] and samples[1] are from the latest and the previous probe. The rest are from older probes and from calls, the
	// latest first. Calls cannot displace the first two, on which the failure detector relies.
	samples [keptSamples]sample
}

// least returns the member's shortest round trip, or 0 if there is no sample.
func (m *member) least() (least sample) {
	for _, s := range m.samples {
		isLeast := least == 0 || s < least
		if s != 0 && isLeast {
			least = s
		}
	}
	return least
}

// confirmed returns the lesser round trip of the last two probes, or 0. A single late answer says nothing about distance.
func (m *member) confirmed() time.Duration { return min(m.samples[0], m.samples[1]).duration() }

// zone has the latest round trips to the members of one zone.
type zone struct {
	// name is the zone as its members announce it.
	name string
	// samples has one value for each of the last acks from the zone, the latest first: the member's confirmed round trip if
	// it has one, and otherwise the time that the ack took.
	samples [keptSamples]sample
	// peaks has the longest confirmed round trip, with jitter, in two windows of time: [0] since peakAt, and [1] before.
	peaks [2]sample
	// peakAt is the start of the current window, which lasts at least peakPeriods.
	peakAt time.Duration
	// answeredAt is the time of the zone's latest ack.
	answeredAt time.Duration
}

// median returns the zone's usual round trip, or 0 if there are fewer than count samples.
func (z *zone) median(count int) time.Duration {
	sorted := z.samples
	slices.Sort(sorted[:])
	if sorted[keptSamples-count] == 0 {
		return 0
	}
	known := sorted[slices.IndexFunc(sorted[:], func(s sample) bool { return s != 0 }):]
	return known[(len(known)-1)/2].duration()
}

// peak returns the zone's longest recent round trip, or 0.
func (z *zone) peak() time.Duration { return max(z.peaks[0], z.peaks[1]).duration() }

// withJitter returns the longest round trip to expect on a link whose usual round trip is given.
func withJitter(usual time.Duration) time.Duration { return usual + usual/2 }

// Observe adds the answer to a probe.
func (t *Table) Observe(a Answer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m, took := t.addMember(a.Key), a.ArrivedAt-a.SentAt
	isHeldUp := a.isHeldUpWith(t.last)
	t.last = (Answer{Key: a.Key, SentAt: a.SentAt, ArrivedAt: a.ArrivedAt})
	if isHeldUp { // the two acks must not confirm each other, so this one replaces the earlier one
		m.samples[0] = sampleOf(took)
		return
	}
	z := t.addZone(a.Zone)
	if m.samples[1] != 0 {
		push(m.samples[2:], m.samples[1])
	} else if m.samples[0] == 0 && took <= withJitter(max(z.peak(), z.samples[0].duration())) {
		// The member's first sample fits the rest of its zone. Storing it twice makes it count as confirmed.
		m.samples[0] = sampleOf(took)
	}
	push(m.samples[:2], sampleOf(took))
	push(z.samples[:], sampleOf(min(took, cmp.Or(m.confirmed(), took))))
	z.answeredAt = a.ArrivedAt
	if m.confirmed() == 0 {
		return
	}
	if a.ArrivedAt-z.peakAt >= peakPeriods*t.Period {
		z.peaks = [2]sample{0, z.peaks[0]}
		z.peakAt = a.ArrivedAt
	}
	z.peaks[0] = max(z.peaks[0], sampleOf(min(took, withJitter(m.confirmed()))))
}

// ObserveBetween adds a round trip of which only bounds are known, because the answer to a call includes the time of a
// handler. It counts only if the present value is outside the bounds, and then as the nearer one.
func (t *Table) ObserveBetween(key uint64, zone string, least, most time.Duration) {
	present := t.roundTrip(key, zone)
	isTooVague := present == 0 && least < most // a first value must be exact
	isConsistent := present >= least && present <= most
	if isTooVague || isConsistent {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	push(t.addMember(key).samples[2:], sampleOf(min(max(present, least), most)))
}

// RoundTrip returns the least of a member's last eight round trips. Without any, it returns the median of that value for
// the last eight answers from its zone.
func (t *Table) RoundTrip(key uint64, zone string) (time.Duration, bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	d := t.roundTrip(key, zone)
	return d, d > 0
}

func (t *Table) roundTrip(key uint64, zone string) time.Duration {
	if i, ok := t.find(key); ok {
		return t.members[i].least().duration()
	}
	if z := t.zone(zone); z != nil {
		return z.median(1)
	}
	return 0
}

// Longest returns the longest round trip to expect for a member, or 0 if nothing is known. That is normally the peak of its zone.
// isMeasured reports whether the member has a confirmed round trip of its own.
//
// Pass isMixed if the zone may have both near and far members. A measured member then gets no more than its own round trip
// with jitter.
func (t *Table) Longest(key uint64, zone string, isMixed bool) (longest time.Duration, isMeasured bool) {
	if z := t.zone(zone); z != nil {
		longest = z.peak()
	}
	i, ok := t.find(key)
	if !ok || t.members[i].confirmed() == 0 {
		return longest, false
	}
	usual := t.members[i].confirmed()
	if isMixed {
		longest = min(longest, withJitter(usual))
	}
	return max(longest, usual), true
}

// IsOutdated reports whether a member's round trip is implausibly short compared with the latest acks from its zone, as it
// is after the path has become longer. It may be called from the hasMember function of Keep.
func (t *Table) IsOutdated(key uint64, zone string) bool {
	z := t.zone(zone)
	return z != nil && withJitter(t.roundTrip(key, zone)) < z.median(keptSamples)
}

// Farthest returns the greatest usual round trip of a zone that has answered often enough to tell, or 0.
func (t *Table) Farthest() (usual time.Duration) {
	for i := range t.zones {
		usual = max(usual, t.zones[i].median(keptSamples))
	}
	return usual
}

// Forget removes the round trips of a member.
func (t *Table) Forget(key uint64) {
	if i, ok := t.find(key); ok {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.members = slices.Delete(t.members, i, i+1)
	}
}

// Keep removes the members and zones for which the functions return false.
func (t *Table) Keep(hasMember func(key uint64) bool, hasZone func(name string) bool) {
	kept := slices.DeleteFunc(slices.Clone(t.members), func(m member) bool { return !hasMember(m.key) })
	t.mu.Lock()
	defer t.mu.Unlock()
	t.members = kept
	t.zones = slices.DeleteFunc(t.zones, func(z zone) bool { return !hasZone(z.name) })
}

func (t *Table) find(key uint64) (index int, ok bool) {
	return slices.BinarySearchFunc(t.members, key, func(m member, key uint64) int { return cmp.Compare(m.key, key) })
}

// addMember returns the entry of a member, and adds one if necessary. The pointer is valid until members changes.
func (t *Table) addMember(key uint64) *member {
	i, ok := t.find(key)
	if !ok {
		t.members = slices.Insert(t.members, i, member{key: key})
	}
	return &t.members[i]
}

func (t *Table) zone(name string) *zone {
	for i := range t.zones {
		if t.zones[i].name == name {
			return &t.zones[i]
		}
	}
	return nil
}

// addZone returns the entry of a zone, and adds one if necessary. The pointer is valid until zones changes.
func (t *Table) addZone(name string) *zone {
	if z := t.zone(name); z != nil {
		return z
	}
	if len(t.zones) == MaxZones {
		oldest := slices.MinFunc(t.zones, func(a, b zone) int { return cmp.Compare(a.answeredAt, b.answeredAt) })
		t.zones = slices.DeleteFunc(t.zones, func(z zone) bool { return z.name == oldest.name })
	}
	t.zones = append(t.zones, zone{name: strings.Clone(name)})
	return &t.zones[len(t.zones)-1]
}
