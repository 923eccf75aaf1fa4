package clusterstate

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func (r *rig) writeFor(i, key, valueBytes int, lifetime time.Duration) error {
	op := setOp(key, valueBytes)
	op.Expires = r.node(i).Now().Add(lifetime).UnixMilli()
	return writeOps(r.store(i), op)
}

func TestOneClockAheadDestroysNothing(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		r := newRig(t, sim.Options{Nodes: 3, Seed: seed}, nil)
		r.must(errors.Join(r.writeFor(0, 1, 1, time.Second), r.writeFor(0, 2, 1, time.Hour)))
		r.node(2).ShiftClock(10 * oneYear)
		r.must(r.Run(expiryMargin + (sweepSeconds+3)*time.Second))
		r.node(2).CutOff(3 * time.Minute)
		r.must(r.Run(4 * time.Minute))
		for i := range 3 {
			if s := r.store(i); hasKey(s, 1) || !hasKey(s, 2) || s.ledger.Writers() != 1 {
				t.Errorf("node %d has the expired entry: %v, the other: %v, and %d writers", i, hasKey(s, 1), hasKey(s, 2), s.ledger.Writers())
			}
		}
	})
}

func TestLoneMemberEndsExpiredEntriesWhenItIsFull(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)}, func(int) (Config, bool) { return Config{Memory: minMemory}, true })
	r.must(errors.Join(r.writeFor(0, 1, 30_000, time.Minute), r.writeFor(0, 2, 30_000, time.Hour)))
	if err := r.writeFor(0, 3, 30_000, time.Hour); !errors.Is(err, ErrFull) {
		t.Fatalf("the third write gives %v", err)
	}
	if r.must(r.Run(5 * time.Minute)); !hasKey(r.store(0), 1) {
		t.Error("the entry has ended without need")
	}
	if err := r.writeFor(0, 3, 30_000, time.Hour); err != nil || hasKey(r.store(0), 1) || !hasKey(r.store(0), 2) {
		t.Errorf("after the expiry, the third write gives %v", err)
	}
}

func TestMemberThatIsCutOffDoesNotTrustItsClockWhenItIsFull(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, func(int) (Config, bool) { return Config{Memory: minMemory}, true })
	r.must(r.writeFor(0, 1, 30_000, time.Hour))
	r.untilEqual(time.Second)
	r.node(1).ShiftClock(oneYear)
	r.node(1).CutOff(time.Minute)
	r.must(r.Until(func() bool { return r.node(1).View().Len() == 1 }, time.Minute))
	if err := writeOps(r.store(1), setOp(2, 60_000)); !errors.Is(err, ErrFull) || !hasKey(r.store(1), 1) {
		t.Errorf("the write gives %v, and the member has the entry: %v", err, hasKey(r.store(1), 1))
	}
}

// survivorOfTwo returns a cluster whose first member is full of entries that last for two minutes, and whose other one has crashed.
func survivorOfTwo(t *testing.T) *rig {
	r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, func(int) (Config, bool) { return Config{Memory: minMemory}, true })
	r.must(errors.Join(r.writeFor(0, 1, 30_000, 2*time.Minute), r.writeFor(1, 2, 30_000, 2*time.Minute)))
	r.untilEqual(time.Second)
	r.node(1).Crash()
	return r
}

func TestSurvivorOfTwoEndsExpiredEntries(t *testing.T) {
	r := survivorOfTwo(t)
	if r.must(r.Run(2*time.Minute + 15*time.Second)); r.finding(0, "clusterstate-full") != "" {
		t.Errorf("a member without keys has the finding %q", r.finding(0, "clusterstate-full"))
	}
	r.write(0, setOp(3, 60_000))
}

func TestSurvivorOfTwoMakesRoomForAnImport(t *testing.T) {
	r := survivorOfTwo(t)
	r.must(r.Run(3 * time.Minute))
	input := `{"key":"k","value":"` + strings.Repeat("v", 60_000) + `"}`
	_, err := r.store(0).planImport(t.Context(), strings.NewReader(input), ImportOptions{})
	r.must(err)
}

func TestSurvivorWhoseClockHasJumpedKeepsItsEntries(t *testing.T) {
	r := survivorOfTwo(t)
	r.node(0).ShiftClock(time.Hour)
	r.must(r.Run(115 * time.Second))
	if err := writeOps(r.store(0), setOp(3, 60_000)); !errors.Is(err, ErrFull) {
		t.Errorf("the write gives %v", err)
	}
}

func TestSurvivorThatHasComparedNoClockSaysWhatItWaitsFor(t *testing.T) {
	config := Config{Memory: minMemory}
	r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, func(i int) (Config, bool) { return config, i == 1 })
	r.node(1).Crash()
	r.must(r.Run(time.Minute))
	store, err := Open(r.node(0), config)
	r.must(err)
	r.stores[r.node(0)] = store
	now, _ := store.runtime.Clocks()
	nodecore.Of(r.node(0)).Coordinator.AcceptView(now)
	r.must(r.Until(store.IsLoaded, time.Minute))
	r.must(r.writeFor(0, 1, 30_000, 2*time.Minute))
	r.node(0).ShiftClock(time.Hour)
	if err := writeOps(r.store(0), setOp(3, 60_000)); !errors.Is(err, ErrFull) || !strings.Contains(err.Error(), "expired entries wait for a second clock: start or forget n1") {
		t.Errorf("the write gives %v", err)
	}
}
