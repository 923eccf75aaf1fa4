package scenario

import (
	"fmt"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The rule "calls" checks each delivery.
func TestHundredThousandDeliveriesWithFaults(t *testing.T) {
	testenv.Long(t)
	for _, loss := range []float64{0.05, 0.2} {
		t.Run(fmt.Sprint(loss), func(t *testing.T) {
			t.Parallel()
			r := mustRun(t, Request{Scenario: fmt.Sprintf("calls-faults:loss=%v,every=15ms", loss), Seed: testenv.Seed(1)}).Calls
			if t.Logf("%d answered, %d failed", r.Answered, r.Failed); r.Answered+r.Failed < 100_000 {
				t.Error("want 100,000 deliveries")
			}
		})
	}
}

func TestCallsDelayNoDetection(t *testing.T) {
	testenv.Long(t)
	for i := range uint64(3) {
		seed := testenv.Seed(i)
		quiet := mustRun(t, Request{Scenario: "calls-crash:rate=0", Seed: seed}).Detection[0]
		if loaded := mustRun(t, Request{Scenario: "calls-crash", Seed: seed}).Detection[0]; loaded > quiet+0.05 {
			t.Errorf("seed %d: the crash is detected after %.2f s, and without calls after %.2f s", seed, loaded, quiet)
		}
	}
}

func TestCallCostsLittleMoreThanItsPayload(t *testing.T) {
	testenv.Slow(t)
	const nodes, count, payload = 128, 5, 300
	r := mustRun(t, Request{Scenario: fmt.Sprintf("calls:count=%d", count), Nodes: nodes, Seed: testenv.Seed(1)})
	quiet := mustRun(t, Request{Scenario: "idle:for=1s", Nodes: nodes, Seed: testenv.Seed(1)}).Traffic.Bytes * nodes * count
	const framing = 2 * 5 // of UDP, for the call and its answer
	if each := (float64(r.Windows["calls"].TotalBytes)-quiet)/(count*(nodes-1)) + framing; each > 1.35*payload {
		t.Errorf("a delivery of %d bytes takes %.0f", payload, each)
	}
}
