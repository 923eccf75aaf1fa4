package clusterstate

import (
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func TestFullStoreRefusesUntilEntriesAreRemoved(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, func(i int) (Config, bool) { return Config{Memory: minMemory << (3 * (1 - i))}, true })
	var err error
	entries := 0
	for ; err == nil; entries++ {
		err = writeOps(r.store(0), setOp(entries, 10_000))
	}
	r.must(r.Run(40 * time.Second))
	if !errors.Is(err, ErrFull) || entries != 52 || r.store(1).snapshot().Len() != 0 {
		t.Fatalf("write %d gives %v, and the smaller store has %d entries", entries, err, r.store(1).snapshot().Len())
	}
	if r.finding(0, "clusterstate-full") == "" || r.finding(1, "clusterstate-full") == "" || !strings.Contains(r.finding(0, "clusterstate-differs"), "is full") {
		t.Error("a finding is missing")
	}
	for key := 2; key < entries; key++ {
		r.write(0, ledger.Op{Kind: ledger.Remove, Field: plainField, Key: setOp(key, 0).Key})
	}
	r.untilEqual(maxFullPause + time.Second)
	r.must(r.Run(fullSeconds * time.Second))
	if stays := r.finding(0, "clusterstate-full") + r.finding(1, "clusterstate-full") + r.finding(0, "clusterstate-differs"); stays != "" {
		t.Errorf("a finding stays: %s", stays)
	}
}

// A copy of node 0 writes while that node sleeps, as the original of a snapshot does before the snapshot is restored.
func TestRestoredSnapshotReusesNoNumbers(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		r := newRig(t, sim.Options{Nodes: 3, Seed: seed}, nil)
		r.write(0, setOp(1, 1))
		r.untilEqual(time.Second)
		original := ledger.New(r.store(0).ledger.ID, defaultMemory)
		r.must(original.Load(r.store(0).ledger.Everything()))
		r.must(original.Write(0, setOp(2, 1)))
		r.node(0).Sleep(maxClockStep + time.Second)
		r.must(r.store(1).ledger.Load(original.Everything()))
		r.must(r.Run(maxClockStep + time.Second - 1))
		r.write(0, setOp(3, 1)) // before any timer or message
		r.must(r.Run(time.Minute))
		for i := range 3 {
			if got := r.store(i).snapshot().Len(); got != 3 {
				t.Errorf("node %d has %d of 3 writes", i, got)
			}
		}
	})
}

func TestRunningProcessKeepsItsWriterID(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, nil)
	for range 5 {
		r.write(0, setOp(1, 1))
		r.node(0).Pause(maxClockStep - 2*time.Second)
		r.must(r.Run(time.Minute))
	}
	if got := r.store(1).ledger.Writers(); got != 1 {
		t.Errorf("there are %d writers", got)
	}
}

// Real nodes write, wait, read and close at the same time. A reader always sees both keys of an update, and never takes the
// lock that a merge holds.
func TestConcurrentUseOfRealNodes(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		const members, writes = 3, 50
		var seeds []string
		var stores []*Store
		for _, id := range []string{"a", "b", "c"} {
			node, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: id, Cluster: "test", Seeds: seeds, Seed: testnode.Seed(t),
				Transport: udp.Config{Conn: testnode.Socket(t), Insecure: true}})
			if err != nil {
				t.Fatal(err)
			}
			defer node.Close()
			s, err := openInMemory(node, Config{File: "state.db"}, new(logfile.Memory))
			if err != nil || s.WaitLoaded(t.Context()) != nil {
				t.Fatal("the store is not loaded:", err)
			}
			seeds, stores = []string{node.LocalAddr().String()}, append(stores, s)
		}
		time.Sleep(time.Second)
		var group sync.WaitGroup
		for i := range 3 * members {
			s, random := stores[i%members], rand.New(rand.NewPCG(testenv.Seed(1), uint64(i)))
			group.Go(func() {
				for range writes {
					key := 2 * random.IntN(100)
					if err := errors.Join(writeOps(s, setOp(key, 500), setOp(key+1, 1), addOp(1)), s.Wait(t.Context(), 1+random.IntN(members))); err != nil {
						t.Error(err)
					}
					if snapshot := s.snapshot(); len(snapshot.Get(plainField, setOp(key, 0).Key)) != len(snapshot.Get(plainField, setOp(key+1, 0).Key)) {
						t.Error("a reader sees half an update")
					}
				}
				if err := s.Wait(t.Context(), All); err != nil {
					t.Error(err)
				}
			})
		}
		group.Wait()
		for _, s := range append(stores, stores...) {
			s.mu.Lock()
			sum := sumOf(s)
			s.mu.Unlock()
			group.Go(func() {
				if err := s.Close(t.Context()); err != nil || sum != 3*members*writes {
					t.Errorf("the sum is %d, and Close gives %v", sum, err)
				}
			})
		}
		group.Wait()
	})
}
