package main

import (
	"math"
	"slices"
	"time"
)

// never stands for the time of a condition that was not met within its limit.
const never = time.Duration(math.MaxInt64)

// pollInterval is the time between two checks of a condition. It is also the resolution of
// the measured times.
const pollInterval = 2 * time.Millisecond

// await waits until all conditions are met, or until limit has passed since begin. It returns
// for each condition the time from begin until it was met, sorted, and never for the others.
func await(begin time.Time, limit time.Duration, conditions []func() bool) []time.Duration {
	took := make([]time.Duration, 0, len(conditions))
	pending := slices.Clone(conditions)
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for {
		pending = slices.DeleteFunc(pending, func(condition func() bool) bool {
			if !condition() {
				return false
			}
			took = append(took, time.Since(begin))
			return true
		})
		if len(pending) == 0 || time.Since(begin) > limit {
			break
		}
		<-poll.C
	}
	for range pending {
		took = append(took, never)
	}
	return took
}
