package placement

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var found string

func TestLookupsDoNotAllocate(t *testing.T) {
	table := newTable(64, 2, randomMembers(rand.New(rand.NewPCG(testenv.Seed(1), 1)), 5, 1, 2), nil)
	s := &Shards{}
	s.current.Store(&snapshot{Table: table})
	key := "a string of more than thirty-two bytes"
	allocations := testing.AllocsPerRun(100, func() {
		found = s.Owner([]byte(key))
		found = s.Owners([]byte(key))[1]
	})
	if allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func BenchmarkOwner(b *testing.B) {
	s := &Shards{}
	s.current.Store(&snapshot{Table: newTable(4096, 3, randomMembers(rand.New(rand.NewPCG(testenv.Seed(1), 1)), 50, 1, 3), nil)})
	key := []byte("user-17")
	b.ReportAllocs()
	before := rusage.CPU()
	for b.Loop() {
		found = s.Owner(key)
	}
	b.ReportMetric(float64(rusage.CPU()-before)/float64(b.N), "cpu-ns/op")
}

// BenchmarkTable computes the owners after a change of the members.
func BenchmarkTable(b *testing.B) {
	for _, size := range []struct{ members, copies, zones, shards int }{
		{50, 3, 3, 4096}, {1000, 1, 1, 4096}, {1000, 3, 1, 4096}, {1000, 3, 3, 4096}, {1000, 3, 3, 65536}, {10000, 3, 3, 65536},
	} {
		b.Run(fmt.Sprintf("members=%d/copies=%d/zones=%d/shards=%d", size.members, size.copies, size.zones, size.shards), func(b *testing.B) {
			members := randomMembers(rand.New(rand.NewPCG(testenv.Seed(1), 1)), size.members, 1, size.zones)
			before := rusage.CPU()
			for b.Loop() {
				newTable(size.shards, size.copies, members, nil)
			}
			b.ReportMetric(float64((rusage.CPU()-before).Microseconds())/1000/float64(b.N), "cpu-ms/op")
		})
	}
}
