package main

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestTally(t *testing.T) {
	const a, b, slow, crashed hostID = 0, 1, 2, 3
	const crashTime, healTime, endTime = 10, 20, 30 // in seconds
	type report struct {
		second            int
		observer, subject hostID
		isShown           bool
	}
	for name, c := range map[string]struct {
		reports []report
		want    tally
	}{
		"repetitions, own entries and unhealthy observers do not count": {
			[]report{{1, a, b, true}, {1, a, a, false}, {1, slow, a, false}, {1, crashed, a, false}},
			tally{},
		},
		"overlapping drops are one": {
			[]report{{1, a, slow, false}, {2, b, slow, false}, {3, a, slow, true}, {6, b, slow, true}},
			tally{impairedDrops: 1, absence: 3 * time.Second, viewChanges: 2},
		},
		"separate drops are two": {
			[]report{{1, a, slow, false}, {3, a, slow, true}, {19, b, slow, false}, {25, b, slow, true}},
			tally{impairedDrops: 2, absence: 4 * time.Second, recovery: 5 * time.Second, viewChanges: 2},
		},
		"one view change drops two members for good": {
			[]report{{5, a, b, false}, {5, a, slow, false}},
			tally{impairedDrops: 1, healthyDrops: 1, absence: 25 * time.Second, viewChanges: 1},
		},
		"the last view decides the detection time": {
			[]report{{12, a, crashed, false}, {17, b, crashed, false}},
			tally{detection: 7 * time.Second, viewChanges: 1},
		},
		"a drop is false until the crash": {
			[]report{{6, a, crashed, false}},
			tally{healthyDrops: 1, absence: 2 * time.Second, viewChanges: 1},
		},
	} {
		testenv.Virtual(t, func(t *testing.T) {
			h := newHistory()
			for _, r := range c.reports {
				h.record(sight{r.observer, r.subject}, true)
			}
			began := time.Now().Add(time.Minute)
			at := func(second int) time.Time { return began.Add(time.Duration(second) * time.Second) }
			for _, r := range c.reports {
				time.Sleep(time.Until(at(r.second)))
				h.record(sight{r.observer, r.subject}, r.isShown)
			}
			time.Sleep(time.Until(at(endTime)))
			facts := truth{members: 4, began: began, healed: at(healTime),
				impaired: map[hostID]bool{slow: true}, gone: map[hostID]time.Time{crashed: at(crashTime)}}
			if got := facts.tally(h); got != c.want {
				t.Errorf("%s: got %+v, want %+v", name, got, c.want)
			}
		})
	}
}
