package memory

import (
	"context"
	"fmt"
	"time"
)

// Drive advances the network with the wall clock, once per interval. It blocks
// until ctx is done and returns the error of ctx. The network's time continues
// from its current value. Programs that run nodes in real time use it; tests
// and simulators call Advance themselves.
func Drive(ctx context.Context, network *Network, interval time.Duration) error {
	if interval <= 0 {
		return fmt.Errorf("memory: interval = %v: give more than 0", interval)
	}
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	begin := network.Now()
	var start time.Time
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case tick := <-ticker.C:
			if start.IsZero() {
				start = tick.Add(-interval)
			}
			network.Advance(begin + tick.Sub(start))
		}
	}
}
