package gossiper

import "time"

// systemTicker is a Ticker on the system clock. Only one of its time.Tickers runs, and each Reset changes to the next.
//
// The loop sets a timeout for each probe and each call, and postpones it when the answer arrives. Go leaves a timer that is reset at
// its old place in the heap, and wakes the process at the old time only to move it. But it drops a stopped timer when it adds
// another. With a single time.Ticker, an idle agent with a quorum wakes about 25% more often.
type systemTicker struct {
	// tickers has so many that each has usually left the heap before its next turn. A new one for each Reset would allocate.
	tickers [8]*time.Ticker
	running int
}

func newSystemTicker(d time.Duration) Ticker {
	t := new(systemTicker)
	for i := range t.tickers {
		t.tickers[i] = time.NewTicker(d)
		t.tickers[i].Stop()
	}
	t.Reset(d)
	return t
}

func (t *systemTicker) C() <-chan time.Time { return t.tickers[t.running].C }

func (t *systemTicker) Reset(d time.Duration) {
	t.Stop()
	t.running = (t.running + 1) % len(t.tickers)
	t.tickers[t.running].Reset(d)
}

func (t *systemTicker) Stop() { t.tickers[t.running].Stop() }
