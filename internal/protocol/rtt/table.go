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
	// peakPeriods is the least time for which a zone keeps its longest round trip.
	peakPeriods = 60
)

// Table has the round trips to members and to their zones. It takes 24 bytes for each member that has answered.
//
// One goroutine changes it, and any goroutine may call RoundTrip. Times are durations since any origin.
type Table struct {
	// Period is the probe interval.
	Period time.Duration

	// mu is held for each change, and by RoundTrip.
	mu sync.RWMutex
	// members are sorted by key.
	members []member
	zones   []zone
	last    Answer
}

// Answer is the answer of a member to a probe.
type Answer struct {
	Key               uint64
	Zone              string
	SentAt, ArrivedAt time.Duration
}

// isHeldUpWith reports whether an answer has arrived together with an earlier one of the same member, although its probe
// was sent later. Both have then waited for the end of a pause, or for a connection. Distance would keep them apart.
func (a Answer) isHeldUpWith(earlier Answer) bool {
	return a.Key == earlier.Key && 2*(a.ArrivedAt-earlier.ArrivedAt) < a.SentAt-earlier.SentAt
}

// sample is a round trip to 0.4 %: the exponent and eight more bits of a float32. 0 means none.
type sample uint16

func sampleOf(d time.Duration) sample {
	return sample((math.Float32bits(float32(max(d, 1))) + 1<<14) >> 15)
}

func (s sample) duration() time.Duration { return time.Duration(math.Float32frombits(uint32(s) << 15)) }

// push adds a sample at the front, and drops the last one.
func push(samples []sample, s sample) {
	copy(samples[1:], samples)
	samples[0] = s
}

type member struct {
	key uint64
	// samples has the latest one first. The first two places are for probes, so that no burst of calls replaces them.
	samples [keptSamples]sample
}

// least returns 0 if there is no sample.
func (m *member) least() (least sample) {
	for _, s := range m.samples {
		if s != 0 && (least == 0 || s < least) {
			least = s
		}
	}
	return least
}

// confirmed returns the lesser round trip of the last two probes, or 0. A single late answer says nothing about distance.
func (m *member) confirmed() time.Duration { return min(m.samples[0], m.samples[1]).duration() }

type zone struct {
	name string
	// samples has the values of the members that have answered last.
	samples [keptSamples]sample
	// peaks are the longest round trips that distance explains: since peakAt, and in the time before.
	peaks              [2]sample
	peakAt, answeredAt time.Duration
}

// median returns 0 if there are fewer than count samples.
func (z *zone) median(count int) time.Duration {
	sorted := z.samples
	slices.Sort(sorted[:])
	if sorted[keptSamples-count] == 0 {
		return 0
	}
	known := sorted[slices.IndexFunc(sorted[:], func(s sample) bool { return s != 0 }):]
	return known[(len(known)-1)/2].duration()
}

func (z *zone) peak() time.Duration { return max(z.peaks[0], z.peaks[1]).duration() }

// withJitter returns the longest round trip that jitter explains on a link with a usual one.
func withJitter(usual time.Duration) time.Duration { return usual + usual/2 }

// Observe adds the answer to a probe.
func (t *Table) Observe(a Answer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m, took := t.addMember(a.Key), a.ArrivedAt-a.SentAt
	isHeldUp := a.isHeldUpWith(t.last)
	t.last = (Answer{Key: a.Key, SentAt: a.SentAt, ArrivedAt: a.ArrivedAt})
	if isHeldUp {
		m.samples[0] = sampleOf(took)
		return
	}
	z := t.addZone(a.Zone)
	if m.samples[1] != 0 {
		push(m.samples[2:], m.samples[1])
	} else if m.samples[0] == 0 && took <= withJitter(max(z.peak(), z.samples[0].duration())) { // other members of the zone confirm it
		m.samples[0] = sampleOf(took)
	}
	push(m.samples[:2], sampleOf(took))
	push(z.samples[:], sampleOf(min(took, cmp.Or(m.confirmed(), took))))
	z.answeredAt = a.ArrivedAt
	if m.confirmed() == 0 {
		return
	}
	if a.ArrivedAt-z.peakAt >= peakPeriods*t.Period {
		z.peaks, z.peakAt = [2]sample{0, z.peaks[0]}, a.ArrivedAt
	}
	z.peaks[0] = max(z.peaks[0], sampleOf(min(took, withJitter(m.confirmed()))))
}

// ObserveBetween adds a round trip of which only bounds are known, because the answer to a call includes the time of a
// handler. It counts only if the present value is outside the bounds, and then as the nearer one.
func (t *Table) ObserveBetween(key uint64, zone string, least, most time.Duration) {
	present := t.roundTrip(key, zone)
	if present == 0 && least < most || present >= least && present <= most {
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

// Longest returns the longest round trip to a member that distance explains, or 0. isMeasured reports whether the member
// itself has confirmed that. A zone is mixed if it can have near and far members. A near one is then not taken for far.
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

// IsOutdated reports whether the value of a member is less than jitter explains, by the last answers from its zone. The
// function for members of Keep may call it.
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
