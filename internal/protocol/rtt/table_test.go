package rtt

import (
	"fmt"
	"testing"
	"time"
	"unsafe"
)

const ms = time.Millisecond

// prober feeds a table with one answer in each second.
type prober struct {
	Table
	now time.Duration
}

func newProber() *prober { return &prober{Table: Table{Period: time.Second}} }

func (p *prober) answer(key uint64, zone string, roundTrips ...time.Duration) {
	for _, d := range roundTrips {
		p.now += time.Second
		p.Observe(Answer{key, zone, p.now, p.now + d})
	}
}

func want(t *testing.T, what string, got, want time.Duration) {
	t.Helper()
	if (got - want).Abs() > want/250 {
		t.Errorf("%s is %v, want %v", what, got, want)
	}
}

func first(d time.Duration, _ bool) time.Duration { return d }

func TestRoundTripIsTheLeastOfEight(t *testing.T) {
	p := newProber()
	p.answer(1, "a", 10*ms, 50*ms, 40*ms, 50*ms, 50*ms, 50*ms, 50*ms, 50*ms)
	want(t, "the least", first(p.RoundTrip(1, "a")), 10*ms)
	p.answer(1, "a", 50*ms)
	want(t, "the least after nine", first(p.RoundTrip(1, "a")), 40*ms)
}

func TestZoneStandsInForAMemberWithoutAnswers(t *testing.T) {
	p := newProber()
	for key, d := range []time.Duration{900 * ms, 80 * ms, ms} {
		p.answer(uint64(key), "a", d)
	}
	p.Forget(0)
	want(t, "the median", first(p.RoundTrip(0, "a")), 80*ms)
	if _, ok := p.RoundTrip(9, "b"); ok {
		t.Error("another zone is known")
	}
}

func TestPauseIsNoDistance(t *testing.T) {
	p := newProber()
	p.answer(1, "", ms, ms, 900*ms)
	for _, sentAt := range []time.Duration{0, 20 * ms, 60 * ms} { // the first probe of a member that is paused
		p.Observe(Answer{2, "", time.Minute + sentAt, time.Minute + 900*ms})
	}
	for key := range uint64(3) {
		if longest, _ := p.Longest(key, "", true); longest > 2*ms {
			t.Errorf("member %d can take %v", key, longest)
		}
	}
}

func TestMixedZoneHasNearAndFarMembers(t *testing.T) {
	p := newProber()
	p.answer(1, "", ms, ms)
	p.answer(2, "", 200*ms, 250*ms)
	want(t, "the near member", first(p.Longest(1, "", true)), 1500*time.Microsecond)
	want(t, "the far member", first(p.Longest(2, "", true)), 250*ms)
	want(t, "an unknown member", first(p.Longest(3, "", true)), 250*ms)
	for range 2 * peakPeriods {
		p.answer(1, "", ms)
	}
	want(t, "the far member, later", first(p.Longest(2, "", true)), 200*ms)
	want(t, "an unknown member, later", first(p.Longest(3, "", true)), ms)
}

func TestCallsCountOnlyWhereTheyContradict(t *testing.T) {
	p := newProber()
	p.answer(1, "", 5*ms, 5*ms)
	for range 2 * keptSamples {
		p.ObserveBetween(1, "", 90*ms, 100*ms) // queues
		p.ObserveBetween(2, "", 0, 9*ms)       // a handler
	}
	want(t, "the probed member", first(p.RoundTrip(1, "")), 5*ms)
	want(t, "the called member", first(p.RoundTrip(2, "")), 5*ms)
	p.ObserveBetween(1, "", 0, 2*ms)
	want(t, "the member after a quick call", first(p.RoundTrip(1, "")), 2*ms)
}

func TestTableIsSmallAndBounded(t *testing.T) {
	p := newProber()
	for key := range uint64(127) {
		p.answer(key, fmt.Sprint(key), ms)
	}
	if _, ok := p.RoundTrip(999, "126"); !ok || len(p.zones) != MaxZones {
		t.Errorf("%d zones; the latest is known: %v", len(p.zones), ok)
	}
	if bytes := uintptr(cap(p.members)) * unsafe.Sizeof(member{}); bytes > 3<<10 {
		t.Errorf("127 members take %d bytes", bytes)
	}
	p.Keep(func(key uint64) bool { return key == 1 }, func(string) bool { return false })
	if len(p.members) != 1 || len(p.zones) != 0 {
		t.Errorf("%d members and %d zones are left", len(p.members), len(p.zones))
	}
}

func TestAnyGoroutineReadsRoundTrips(t *testing.T) {
	p, done := newProber(), make(chan struct{})
	go func() {
		defer close(done)
		for key := range uint64(1000) {
			p.RoundTrip(key, "a")
		}
	}()
	for key := range uint64(1000) {
		p.answer(key, "a", ms)
		p.Forget(key / 2)
	}
	<-done
}

func TestMemberIsOutdatedWhenThePathToItsZoneIsLonger(t *testing.T) {
	table := Table{Period: time.Second}
	var now time.Duration
	answer := func(key uint64, took time.Duration) {
		now += time.Second
		table.Observe(Answer{Key: key, Zone: "far", SentAt: now, ArrivedAt: now + took})
	}
	for key := range uint64(20) {
		answer(key, 100*time.Millisecond)
	}
	before := table.IsOutdated(19, "far")
	for key := range uint64(20) {
		answer(key%10, 380*time.Millisecond)
	}
	table.Keep(func(key uint64) bool { return !table.IsOutdated(key, "far") }, func(string) bool { return true })
	if d, _ := table.RoundTrip(19, "far"); before || d < 370*time.Millisecond {
		t.Errorf("outdated before the change: %v; round trip %v", before, d)
	}
}
