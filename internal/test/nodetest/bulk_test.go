package nodetest_test

import (
	"context"
	"fmt"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
)

const (
	partBytes   = 250_000
	partsAtOnce = 8
	farAway     = 50 * time.Millisecond
)

// startStores starts three nodes. n1 answers a request of one byte with a part, and all others with nothing.
func startStores(t *testing.T, open func(string) transport.Opener) []*hearsay.Node {
	nodes, part := startCallees(t, open, 3), make([]byte, partBytes)
	must(t, nodes[1].HandleCalls(hearsay.Signature{Name: "test/store"}, func(_ context.Context, request []byte) ([]byte, error) {
		if len(request) == 1 {
			return part, nil
		}
		return nil, nil
	}))
	after(5 * time.Second)
	return nodes
}

// directions has the size of a request for each direction of a transfer.
var directions = map[string]int{"requests": partBytes, "responses": 1}

// transfer moves some megabytes between a node and n1, and returns the megabytes per second.
func transfer(t *testing.T, n *hearsay.Node, requestBytes, megabytes int) float64 {
	var left atomic.Int64
	left.Store(int64(megabytes * 1e6 / partBytes))
	var callers sync.WaitGroup
	began, request := time.Now(), make([]byte, requestBytes)
	for range partsAtOnce {
		callers.Go(func() {
			for left.Add(-1) >= 0 {
				answers, err := n.Call(context.Background(), "test/store", request, "n1")
				if err != nil || len(request)+len(answers[0].Response) < partBytes {
					t.Errorf("a part has not arrived: %v", err)
					return
				}
			}
		})
	}
	callers.Wait()
	return float64(megabytes) / time.Since(began).Seconds()
}

func testRate(t *testing.T, l link, megabytes int, least float64) {
	for direction, size := range directions {
		t.Run(fmt.Sprintf("%d Mbit, loss %v, %s", l.bitsPerSecond/1e6, l.loss, direction), func(t *testing.T) {
			onDatagramLinks(t, link{roundTrip: l.roundTrip}, func(t *testing.T, links *links, open func(string) transport.Opener) {
				nodes := startStores(t, open)
				links.update(func() { links.link, links.sent = l, 0 })
				rate := transfer(t, nodes[0], size, megabytes)
				links.update(func() {
					t.Logf("%.2f MB/s, %d datagrams for each MB, %d dropped by a queue", rate, links.sent/megabytes, links.overflows)
				})
				if rate < least {
					t.Errorf("%.2f MB/s, want at least %v", rate, least)
				}
			})
		})
	}
}

func TestSimulatedTransferOfHundredMegabytes(t *testing.T) {
	testenv.Long(t)
	testRate(t, link{roundTrip: farAway, bitsPerSecond: 1e9}, 100, 10)
	testRate(t, link{roundTrip: farAway, bitsPerSecond: 100e6}, 100, 8) // the link carries 11 MB/s
	testRate(t, link{roundTrip: farAway, bitsPerSecond: 1e9, loss: 0.01}, 100, 0.2)
}

// With 16 streams and a window of 1 MiB, QUIC has less than half of UDP's rate.
func TestSimulatedQUICKeepsUpWithUDPOnALongLink(t *testing.T) {
	testenv.Long(t)
	for direction, size := range directions {
		t.Run(direction, func(t *testing.T) {
			rates := map[string]float64{}
			onDatagramLinks(t, link{roundTrip: farAway}, func(t *testing.T, links *links, open func(string) transport.Opener) {
				nodes := startStores(t, open)
				links.update(func() { links.bitsPerSecond = 1e9 })
				rates[path.Base(t.Name())] = transfer(t, nodes[0], size, 100)
			})
			t.Logf("%.2f MB/s over UDP, %.2f over QUIC", rates["udp"], rates["quic"])
			if rates["quic"] < 0.9*rates["udp"] {
				t.Error("want QUIC at 0.9 of UDP's rate or more")
			}
		})
	}
}

// A window that does not grow moves 0.5 MB/s.
func TestWindowGrowsWithTheRoundTrip(t *testing.T) {
	testenv.Slow(t)
	testRate(t, link{roundTrip: farAway}, 4, 2.5)
}

func TestTransferLeavesRoomOnASlowLink(t *testing.T) {
	testenv.Slow(t)
	testSlowLink(t, 3)
}

func TestSimulatedLongTransferLeavesRoomOnASlowLink(t *testing.T) {
	testenv.Long(t)
	testSlowLink(t, 100)
}

func testSlowLink(t *testing.T, megabytes int) {
	for direction, size := range directions {
		t.Run(direction, func(t *testing.T) {
			onDatagramLinks(t, link{roundTrip: farAway, bitsPerSecond: 10e6}, func(t *testing.T, links *links, open func(string) transport.Opener) {
				nodes := startStores(t, open)
				var isOver atomic.Bool
				var slowest [3]time.Duration
				var callers sync.WaitGroup
				for i, pair := range [][2]int{{0, 1}, {1, 0}, {0, 2}} {
					callers.Go(func() {
						for ; !isOver.Load(); after(30 * time.Millisecond) {
							began := time.Now()
							if _, err := greet.Call(context.Background(), nodes[pair[0]], nodes[pair[1]].ID(), nil); err != nil {
								t.Error(err)
							}
							slowest[i] = max(slowest[i], time.Since(began))
						}
					})
				}
				rate := transfer(t, nodes[0], size, megabytes)
				isOver.Store(true)
				callers.Wait()
				links.update(func() {
					t.Logf("%.2f MB/s, the slowest small calls %v, %d dropped by a queue", rate, slowest, links.overflows)
				})
				if longest := max(slowest[0], slowest[1], slowest[2]); longest > 4*farAway || rate < 0.75 { // the link carries 1.1 MB/s
					t.Errorf("a small call has taken %v during a transfer of %.2f MB/s", longest, rate)
				}
				for _, n := range nodes {
					if count := n.Stats().Membership.Accusations; count > 0 {
						t.Errorf("%s has accused a member %d times", n.ID(), count)
					}
				}
			})
		})
	}
}
