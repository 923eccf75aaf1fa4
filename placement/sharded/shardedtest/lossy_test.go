package shardedtest_test

import (
	"flag"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
)

var lossySeeds = flag.Uint64("lossy-seeds", 4, "the number of seeds of TestLossyHolderLosesNoConfirmedWrite")

// A member with a lossy link steps out without a verdict. That is a single failure, so it excuses nothing.
func TestLossyHolderLosesNoConfirmedWrite(t *testing.T) {
	testenv.Long(t)
	losses := []shardedtest.Loss{{In: 0.65}, {Out: 0.65}, {In: 0.5, Out: 0.5}, {In: 0.8}, {Out: 0.8}}
	var sum shardedtest.Summary
	allStepOuts := 0
	for i := range *lossySeeds {
		seed := testenv.Seed(i)
		options := shardedtest.Options{Seed: seed, Copies: 2 + int(seed%2), Start: variantOf(seed).start}
		first := int(seed % uint64(len(losses)-1))
		s, stepOuts, err := shardedtest.RunLossy(options, 2*time.Minute, losses[first:first+2]...)
		if err != nil || s.Excused > 0 {
			t.Errorf("seed %d: %+v: %v", seed, s, err)
		}
		sum, allStepOuts = add(sum, s), allStepOuts+stepOuts
	}
	t.Logf("members have stepped out %d times: %+v", allStepOuts, sum)
	if allStepOuts == 0 || sum.Confirmed < sum.Operations/4 {
		t.Error("that proves too little")
	}
}
