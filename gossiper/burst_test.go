package gossiper

import (
	"testing"
	"time"
)

func TestLoopYieldsOnlyWhileThatGathersCalls(t *testing.T) {
	var b burstDetector
	if b.isLikely(false, 0) || b.isLikely(true, burstGap) || !b.isLikely(true, 0) {
		t.Fatal("only two posts in quick succession begin a burst")
	}
	b.yielded(3, time.Millisecond)
	for i := range burstYields {
		if !b.isLikely(false, time.Second) {
			t.Fatalf("the burst has ended after %d empty yields", i)
		}
		b.yielded(0, 0)
	}
	if b.isLikely(false, 0) {
		t.Error("the burst goes on without calls")
	}
	if b.yielded(3, longestYield); b.isLikely(false, 0) {
		t.Error("the loop keeps yielding to goroutines that compute")
	}
}
