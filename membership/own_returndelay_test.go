package membership

import (
	"testing"
	"time"
)

// returnBench is the return delay of a node with a period of one second.
type returnBench struct {
	returnDelay
	t   *testing.T
	now Instant
}

func newReturnBench(t *testing.T) *returnBench {
	return &returnBench{returnDelay: returnDelay{period: time.Second}, t: t, now: 1}
}

// die lets the node live for a time, and then die of a silence.
func (b *returnBench) die(alive, silent time.Duration) {
	b.now = b.now.Add(alive + silent)
	b.begin(b.now, silence{length: silent, endedAt: b.now})
}

// flap starts the first penalty.
func (b *returnBench) flap() {
	b.die(0, 10*time.Second)
	b.expect(time.Second / 2)
	b.die(0, 10*time.Second)
}

// expect checks the rest of the delay, and lets it pass.
func (b *returnBench) expect(want time.Duration) {
	b.t.Helper()
	got := max(b.liveAt.Sub(b.now), 0)
	if got != want {
		b.t.Errorf("the delay is %v, want %v", got, want)
	}
	b.now = b.now.Add(got)
	if _, hasEnded := b.step(b.now, b.now, false, false); got > 0 && !hasEnded {
		b.t.Errorf("the delay of %v has ended: %v", got, hasEnded)
	}
	b.end(b.now)
}

func TestDeathsWithAMinuteBetweenThemDelayNoReturn(t *testing.T) {
	b := newReturnBench(t)
	for _, silent := range []time.Duration{3, 10, 20, 39, 40, 3600, 6, 6, 6} {
		b.die(time.Minute, silent*time.Second)
		b.expect(time.Second / 2)
	}
}

func TestPenaltyDoublesWithEachFlapAndDecays(t *testing.T) {
	const shortest, soon = time.Second / 2, 59 * time.Second
	b := newReturnBench(t)
	for _, death := range []struct{ alive, want time.Duration }{
		{0, shortest}, {soon, 30 * time.Second}, {soon, time.Minute}, {soon, 2 * time.Minute}, {soon, 2 * time.Minute},
		{4 * time.Minute, shortest}, {soon, time.Minute},
		{4 * time.Minute, shortest}, {soon, 30 * time.Second},
	} {
		b.die(death.alive, 10*time.Second)
		b.expect(death.want)
	}
}

func TestOnlyANewFaultAfterAReturnIsAFlap(t *testing.T) {
	b := newReturnBench(t)
	b.beginShortest(b.now) // a forged verdict
	b.expect(time.Second / 2)
	b.die(0, 10*time.Second)
	b.die(0, 10*time.Second) // while it is out
	last := silence{length: 10 * time.Second, endedAt: b.now}
	b.expect(time.Second / 2)
	b.begin(b.now, last) // a late verdict for the same silence
	b.expect(time.Second / 2)
}

// A node that has not caught up at the end of its delay stays out, and one that did so too early must do
// it again.
func TestNodeCatchesUpBeforeItReturns(t *testing.T) {
	b := newReturnBench(t)
	b.flap()
	tooEarly := b.now.Add(29 * time.Second)
	b.now = b.now.Add(35 * time.Second)
	if _, hasEnded := b.step(b.now, tooEarly, false, false); hasEnded || !b.mustCatchUp(b.now, tooEarly) {
		t.Errorf("the delay has ended: %v", hasEnded)
	}
	if _, hasEnded := b.step(b.now, b.now, false, false); !hasEnded || b.mustCatchUp(b.now, b.now) {
		t.Errorf("the delay has ended: %v", hasEnded)
	}
}

func TestAccusationRestartsTheReturnDelay(t *testing.T) {
	b := newReturnBench(t)
	b.flap()
	b.now = b.now.Add(29 * time.Second)
	b.restart(b.now)
	b.expect(firstPenalty)
}

func TestReturnDelayEndsAfterTwoMinutesDespiteAccusations(t *testing.T) {
	b := newReturnBench(t)
	b.flap()
	for range 11 {
		b.now = b.now.Add(10 * time.Second)
		b.restart(b.now)
	}
	b.expect(10 * time.Second)
}

func TestReturnDelayDoesNotEndDuringASilence(t *testing.T) {
	b := newReturnBench(t)
	b.flap()
	b.now = b.now.Add(time.Hour)
	b.step(b.now, b.now, true, false)
	b.expect(firstPenalty)
}

func TestOverdueReturnIsNotAnnouncedAgain(t *testing.T) {
	b := newReturnBench(t)
	b.flap()
	until, isFirst := b.announce(b.now)
	if _, isRepeated := b.announce(until); !isFirst || isRepeated {
		t.Errorf("announced %v, and again at its end %v", isFirst, isRepeated)
	}
}
