package nodetest_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport"
)

// BenchmarkJoin starts n nodes with the same seed in one process. It measures the time
// until all nodes have equal views of all n members, without the creation of
// certificates.
func BenchmarkJoin(b *testing.B) {
	for _, m := range kernelTransports {
		for _, n := range []int{16, 64, 128, 256} {
			b.Run(fmt.Sprintf("%s/n=%d", m.name, n), func(b *testing.B) { benchmarkJoin(b, m, n) })
		}
	}
}

func benchmarkJoin(b *testing.B, m transportCase, n int) {
	var sent, bytes uint64
	for range b.N {
		b.StopTimer()
		open := m.open(b)
		openers := make([]transport.Opener, n)
		for i := range openers {
			openers[i] = open(fmt.Sprintf("node-%03d", i))
		}
		b.StartTimer()
		nodes := startTogether(b, openers)
		for _, node := range nodes {
			awaitEqual(b, node, n, nodes[0])
		}
		b.StopTimer()
		for _, node := range nodes {
			stats := node.Stats().Transport
			sent, bytes = sent+stats.Sent, bytes+stats.SentBytes
		}
		var closing sync.WaitGroup
		for _, node := range nodes {
			closing.Go(func() { _ = node.Close() })
		}
		closing.Wait()
	}
	b.ReportMetric(float64(sent)/float64(b.N), "envelopes/op")
	b.ReportMetric(float64(bytes)/float64(b.N), "wire-B/op")
}

// startTogether starts the first node, and then all others concurrently.
func startTogether(b *testing.B, openers []transport.Opener) []*hearsay.Node {
	nodes := make([]*hearsay.Node, len(openers))
	begin := func(i int, seeds ...string) {
		n, err := hearsay.Start(context.Background(), hearsay.Config{
			NodeID: fmt.Sprintf("node-%03d", i), Cluster: cluster, Transport: openers[i], Seeds: seeds,
		})
		if err != nil {
			b.Error(err)
			return
		}
		nodes[i] = n
	}
	begin(0)
	seed := nodes[0].LocalAddr().String()
	var starting sync.WaitGroup
	for i := range openers[1:] {
		starting.Go(func() { begin(i+1, seed) })
	}
	starting.Wait()
	if b.Failed() {
		b.FailNow()
	}
	return nodes
}

// joinLimit is the maximum time until all nodes have joined. Hundreds of nodes with
// QUIC on two busy cores take more than a minute.
const joinLimit = 5 * time.Minute

// awaitEqual waits until a node sees n members, all up, and compares its view with that
// of first.
func awaitEqual(b *testing.B, node *hearsay.Node, n int, first *hearsay.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), joinLimit)
	defer cancel()
	for range node.Events(ctx, 0) {
		view := node.View()
		if view.Len() != n {
			continue
		}
		isUp := true
		for m := range view.Members() {
			isUp = isUp && m.Status == hearsay.StatusUp
		}
		// The view of first is already complete, so it does not change any more.
		if isUp {
			if view.Hash != first.View().Hash {
				b.Errorf("%s has hash %x, %s has %x", node.ID(), view.Hash, first.ID(), first.View().Hash)
			}
			return
		}
	}
	b.Fatalf("%s does not see all %d members:\n%s", node.ID(), n, dump(node.View()))
}
