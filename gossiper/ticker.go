package gossiper

import "time"

// systemTicker is a Ticker on the system clock.
type systemTicker struct{ *time.Ticker }

func newSystemTicker(d time.Duration) Ticker { return systemTicker{time.NewTicker(d)} }

func (t systemTicker) C() <-chan time.Time { return t.Ticker.C }
