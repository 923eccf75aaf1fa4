package nodetest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// If all members keep cluster state, its neighbours are partners. If only some do, each needs at most four connections more.
func TestClusterStateOverQUICNeedsFewConnections(t *testing.T) {
	testenv.Long(t)
	for _, test := range []struct{ participants, handshakesEach int }{{32, 0}, {8, 4}} {
		testenv.Virtual(t, func(t *testing.T) {
			var ids []string
			for i := range 32 {
				ids = append(ids, fmt.Sprint("n", i))
			}
			nodes := startAll(t, openQUIC(t), ids...)
			counters := openCounters(t, nodes[:test.participants])
			after(3 * time.Minute) // while the stores opened, they had other neighbours, whose connections end now
			before := handshakesOf(nodes)
			countOnEach(t, counters)
			if got := handshakesOf(nodes) - before; got > test.participants*test.handshakesEach {
				t.Errorf("%d participants count %d handshakes, want at most %d each", test.participants, got, test.handshakesEach)
			}
		})
	}
}

func handshakesOf(nodes []*hearsay.Node) (sum int) {
	for _, n := range nodes {
		sum += int(n.Stats().Transport.Handshakes)
	}
	return sum
}

func openCounters(t *testing.T, nodes []*hearsay.Node) (counters []*clusterstate.Counter) {
	for _, n := range nodes {
		store, err := clusterstate.Open(n, clusterstate.Config{})
		if err != nil {
			t.Fatal(err)
		}
		counters = append(counters, clusterstate.NewCounter(clusterstate.Bind(store, "test.State"), clusterstate.Field[int64]{Name: "count", Number: 1}))
	}
	return counters
}

// countOnEach adds 1 on each member, and checks the sum on all.
func countOnEach(t *testing.T, counters []*clusterstate.Counter) {
	for _, counter := range counters {
		if err := counter.Add(1); err != nil {
			t.Fatal(err)
		}
	}
	after(2 * time.Second)
	for i, counter := range counters {
		if got := counter.Get(); got != int64(len(counters)) {
			t.Errorf("node %d counts %d, want %d", i, got, len(counters))
		}
	}
}
