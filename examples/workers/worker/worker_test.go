package worker_test

import (
	"io"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang/mock/gomock"

	"github.com/hearsay-gossip/hearsay"
	pb "github.com/hearsay-gossip/hearsay/examples/workers/gen"
	"github.com/hearsay-gossip/hearsay/examples/workers/worker"
	"github.com/hearsay-gossip/hearsay/gen/mocks/mocktransport"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

func TestRefusedDeltaIsSentAgain(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		link := mocktransport.NewMockTransport(gomock.NewController(t))
		delta := transporttest.Delta(&pb.Worker{Capacity: 8})
		link.EXPECT().Send(delta).Return(transport.ErrQueueFull)
		link.EXPECT().Send(delta).MinTimes(1)
		link.EXPECT().Send(gomock.Any()).AnyTimes() // probes, and all else

		_, n2 := startPair(t, link)
		time.Sleep(10 * time.Second)
		if got, ok := n2.Of("n1"); !ok || got.Capacity != 8 {
			t.Errorf("n2 knows %v of n1", got)
		}
	})
}

func TestFinishedJobIsDeleted(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		link := mocktransport.NewMockTransport(gomock.NewController(t))
		backup := &pb.Worker{Jobs: map[string]string{"backup": "running"}}
		gomock.InOrder(
			link.EXPECT().Send(transporttest.Delta(backup)).MinTimes(1),
			link.EXPECT().Send(transporttest.Deletion(backup)).MinTimes(1),
		)
		link.EXPECT().Send(gomock.Any()).AnyTimes()

		n1, _ := startPair(t, link)
		check(t, n1.SetJobsEntry("backup", "running"))
		time.Sleep(10 * time.Second)
		check(t, n1.RemoveJobsEntry("backup"))
		time.Sleep(10 * time.Second)
	})
}

// startPair starts two workers on a network in memory. n1 has the capacity 8, and sends through link.
func startPair(t *testing.T, link transport.Transport) (n1, n2 *pb.WorkerReplica) {
	network, err := memory.NewNetwork(memory.NetworkConfig{})
	check(t, err)
	go memory.Drive(t.Context(), network, time.Millisecond)
	var seeds []string
	start := func(id string, capacity uint64, opener transport.Opener) *pb.WorkerReplica {
		node, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: id, Cluster: "test", Seeds: seeds, Transport: opener})
		check(t, err)
		t.Cleanup(func() { node.Close() })
		seeds = append(seeds, node.LocalAddr().String())
		workers, err := worker.Start(node, capacity, io.Discard)
		check(t, err)
		return workers
	}
	n1 = start("n1", 8, transporttest.Watch(memory.Config{Network: network}, link))
	n2 = start("n2", 2, memory.Config{Network: network})
	return n1, n2
}

// inVirtualTime runs a test in which time.Sleep returns as soon as the nodes have done what is due until then.
func inVirtualTime(t *testing.T, test func(*testing.T)) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // on several cores, virtual timers can crash the race detector of Go 1.26
	synctest.Test(t, test)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
