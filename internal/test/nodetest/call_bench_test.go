package nodetest_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/wire"
)

// BenchmarkCall makes one call after the other between two nodes. The response equals the request.
func BenchmarkCall(b *testing.B) {
	for _, m := range kernelTransports {
		for _, size := range []int{100, 10_000, 250_000} {
			b.Run(fmt.Sprintf("%s/%dB", m.name, size), func(b *testing.B) {
				nodes, request := startCallees(b, m.open(b), 2), &wire.BytesValue{Value: make([]byte, size)}
				b.SetBytes(2 * int64(size))
				for b.Loop() {
					_, err := echo.Call(context.Background(), nodes[0], "n1", request)
					must(b, err)
				}
			})
		}
	}
}

// BenchmarkCallBurst starts 48,000 deliveries of 100 bytes at once, from all nodes to all.
func BenchmarkCallBurst(b *testing.B) {
	for _, m := range kernelTransports {
		for _, n := range []int{16, 64, 128} {
			b.Run(fmt.Sprintf("%s/n%d", m.name, n), func(b *testing.B) {
				nodes, request := startCallees(b, m.open(b), n), &wire.BytesValue{Value: make([]byte, 100)}
				var delivered atomic.Int64
				for b.Loop() {
					var callers sync.WaitGroup
					for i := range 48_000 / n {
						callers.Go(func() {
							answers, err := echo.CallAll(testenv.Context(b), nodes[i%n], request)
							if err != nil || len(answers) < n {
								b.Logf("%d answers: %v", len(answers), err)
							}
							for _, a := range answers {
								if a.Err == nil {
									delivered.Add(1)
								}
							}
						})
					}
					callers.Wait()
				}
				var repeated, deferred, accusations uint64
				for _, node := range nodes {
					s := node.Stats().Membership
					repeated, deferred, accusations = repeated+s.CallsRepeated, deferred+s.CallsDeferred, accusations+s.Accusations
				}
				b.ReportMetric(48_000-float64(delivered.Load())/float64(b.N), "failed/op")
				b.ReportMetric(float64(repeated)/float64(b.N), "repeated/op")
				b.ReportMetric(float64(deferred)/float64(b.N), "deferred/op")
				b.ReportMetric(float64(accusations)/float64(b.N), "accusations/op")
			})
		}
	}
}
