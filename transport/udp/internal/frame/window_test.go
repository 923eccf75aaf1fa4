package frame

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

// simpleWindow does the same as a replayWindow, with a map.
type simpleWindow struct {
	seen    map[uint64]bool
	highest uint64
}

func (w *simpleWindow) isNew(counter uint64) bool {
	return counter > w.highest || w.highest-counter < windowDatagrams && !w.seen[counter]
}

func (w *simpleWindow) mark(counter uint64) {
	w.seen[counter] = true
	w.highest = max(w.highest, counter)
}

func TestReplayWindowAgainstModel(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		var window replayWindow
		model := simpleWindow{seen: map[uint64]bool{}}
		at := rapid.Uint64Range(1, math.MaxUint64-1<<25).Draw(t, "start")
		for range rapid.IntRange(1, 400).Draw(t, "datagrams") {
			step := rapid.OneOf(
				rapid.Int64Range(-3, 3),
				rapid.Int64Range(-70, 70),
				rapid.Int64Range(-windowDatagrams-5, windowDatagrams+5),
				rapid.Int64Range(-5000, 5000),
				rapid.Int64Range(1<<16-5, 1<<16+5), // the same lowest bits
			).Draw(t, "step")
			counter := at + uint64(step)
			if step < 0 && counter > at || counter == 0 {
				continue // before the first counter
			}
			if got, want := window.isNew(counter), model.isNew(counter); got != want {
				t.Fatalf("counter %d after %d: new %v, want %v", counter, model.highest, got, want)
			}
			if model.isNew(counter) {
				window.mark(counter)
				model.mark(counter)
			}
			at = model.highest
		}
	})
}

// Among 128 members, a node gets one in 127 of a member's datagrams.
func TestReplayWindowTakesBlocksOnlyForABusySender(t *testing.T) {
	var w replayWindow
	model := simpleWindow{seen: map[uint64]bool{}}
	receive := func(datagrams int, step uint64) {
		for range datagrams {
			counter := model.highest + step
			w.mark(counter)
			model.mark(counter)
			for earlier := counter - min(counter-1, windowDatagrams); earlier <= counter; earlier++ {
				if w.isNew(earlier) != model.isNew(earlier) {
					t.Fatalf("counter %d after %d: new %v", earlier, counter, w.isNew(earlier))
				}
			}
		}
	}
	receive(600, 127) // beyond 16 bits
	if w.blocks != nil {
		t.Error("a few counters have taken the blocks")
	}
	receive(2*listedCounters, 3)
	receive(20, 127)
}

func TestReplayWindowAtItsLimits(t *testing.T) {
	var w replayWindow
	w.mark(5000)
	for _, test := range []struct {
		counter uint64
		isNew   bool
	}{
		{5000, false}, {5001, true}, {4999, true},
		{5000 - windowDatagrams, false}, {5000 - windowDatagrams + 1, true},
		{1, false}, {math.MaxUint64, true},
	} {
		if got := w.isNew(test.counter); got != test.isNew {
			t.Errorf("counter %d: new %v, want %v", test.counter, got, test.isNew)
		}
	}
	w.mark(math.MaxUint64)
	if w.isNew(math.MaxUint64) || w.isNew(5001) || !w.isNew(math.MaxUint64-1) {
		t.Error("the window is wrong after the highest counter")
	}
}
