package membership

import (
	"math"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestDistantDownloadTakesFewRoundTripsAndFloodsNoLink(t *testing.T) {
	testenv.Slow(t)
	const size, roundTrip, bytes = 10_000, 80 * time.Millisecond, 2_500_000
	for _, byteTime := range []time.Duration{0, 80, 800, 4000} { // no limit, and 100, 10 and 2 Mbit/s
		c := newCluster(t, 470)
		c.latency = time.Microsecond
		m := newMultitude(c, size)
		m.distance, m.byteTime = roundTrip, byteTime
		n := c.start(c.config(0), m.address(0))
		took := c.within(maxStatePeriods*period, "joined", n.Joined)
		m.checkHeldBy(n)
		t.Logf("%v for a byte: %v", byteTime, took)
		if took > 20*roundTrip+bytes*byteTime*3/2 {
			t.Errorf("with %v for a byte, the join takes %v", byteTime, took)
		}
	}
}

func TestPageWindowShrinksAfterTrouble(t *testing.T) {
	for name, answer := range map[string]func(*pageWindow){
		"lost page":      func(w *pageWindow) { w.notePage(time.Second, true, []hearsayv1.KeyRange{{First: 3, Last: 5}}) },
		"lost last page": func(w *pageWindow) { w.notePage(time.Second, false, nil) },
		"queue":          func(w *pageWindow) { w.notePage(3*time.Second, true, nil) },
	} {
		w := pageWindow{doublings: 2, quickest: time.Second, isAnswered: true}
		w.noteRequest(10)
		answer(&w)
		w.noteRequest(20)
		if w.doublings != 1 {
			t.Errorf("%s: %d doublings", name, w.doublings)
		}
	}
}

func TestRequesterCannotAskForUnlimitedPages(t *testing.T) {
	for usual, want := range map[int]int{4: 32, 16: 128, 64: 128, 256: 256} {
		if got := doublePages(usual, math.MaxUint32); got != want {
			t.Errorf("%d pages become %d, want %d", usual, got, want)
		}
	}
}
