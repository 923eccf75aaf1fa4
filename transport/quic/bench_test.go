package quic_test

import (
	"context"
	"flag"
	"fmt"
	"net"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	quicgo "github.com/quic-go/quic-go"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
)

// filled returns an envelope of n of at most size encoded bytes, and few bytes
// less.
func (n *node) filled(size int) *hearsayv1.Envelope {
	overhead := n.sized(1, size).Size() - size
	return n.sized(1, size-overhead)
}

// pollOne waits for Ready and polls, as a driver does.
func (n *node) pollOne() (count int) {
	for {
		count, err := n.Poll(n.batch[:])
		if err != nil {
			n.tb.Fatal(err)
		}
		if count > 0 {
			return count
		}
		<-n.Ready()
	}
}

// percentile sorts the durations and returns the given percentile in microseconds.
func percentile(took []time.Duration, of int) float64 {
	slices.Sort(took)
	return float64(took[len(took)*of/100].Nanoseconds()) / 1000
}

// percentiles reports the p50 and p99 of the durations.
func percentiles(b *testing.B, took []time.Duration) {
	b.ReportMetric(percentile(took, 50), "p50-µs")
	b.ReportMetric(percentile(took, 99), "p99-µs")
}

// pinger returns a function that sends 200 bytes over this package and waits for
// the answer.
func pinger(b *testing.B) (ping func()) {
	ca := onKernel(b)
	x, y := ca.open("x", nil), ca.open("y", nil)
	exchange(b, x, y, 1)
	exchange(b, y, x, 2)
	there, back := x.filled(200), y.filled(200)
	stop := make(chan struct{})
	var echo sync.WaitGroup
	echo.Go(func() {
		for {
			select {
			case <-y.Ready():
				count, _ := y.Poll(y.batch[:])
				for range count {
					_ = y.Send(transport.Outbound{Target: x.addr(), ExpectedID: "x", Envelope: back})
				}
			case <-stop:
				return
			}
		}
	})
	b.Cleanup(func() {
		close(stop)
		echo.Wait()
	})
	target := y.addr()
	return func() {
		x.send(target, "y", there)
		x.pollOne()
	}
}

// rawPinger returns the same function for quic-go alone.
func rawPinger(b *testing.B) (ping func()) {
	x, y := rawPair(b)
	payload := make([]byte, 200)
	go func() {
		for {
			got, err := y.ReceiveDatagram(context.Background())
			if err != nil || y.SendDatagram(got) != nil {
				return
			}
		}
	}()
	return func() {
		if err := x.SendDatagram(payload); err != nil {
			b.Fatal(err)
		}
		if _, err := x.ReceiveDatagram(context.Background()); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkRoundTrip measures a round trip of 200 bytes, for this package and for
// quic-go alone. The last case alternates between both, so that other load on the
// machine affects them equally.
func BenchmarkRoundTrip(b *testing.B) {
	for name, newPinger := range map[string]func(*testing.B) func(){"hearsay": pinger, "quic-go": rawPinger} {
		b.Run(name, func(b *testing.B) {
			ping := newPinger(b)
			var took []time.Duration
			b.ReportAllocs()
			for b.Loop() {
				start := time.Now()
				ping()
				took = append(took, time.Since(start))
			}
			percentiles(b, took)
		})
	}
	b.Run("in turn", func(b *testing.B) {
		pings := [2]func(){pinger(b), rawPinger(b)}
		var took [2][]time.Duration
		for b.Loop() {
			for i, ping := range pings {
				start := time.Now()
				ping()
				took[i] = append(took[i], time.Since(start))
			}
		}
		for _, of := range []int{50, 99} {
			own, raw := percentile(took[0], of), percentile(took[1], of)
			b.ReportMetric(own, fmt.Sprintf("p%d-µs", of))
			b.ReportMetric(own/raw, fmt.Sprintf("p%d-of-quic-go", of))
		}
	})
}

// rawPair connects two quic-go transports.
func rawPair(b *testing.B) (dialled, accepted *quicgo.Conn) {
	b.Helper()
	ca, err := devca.New("prod", devca.Options{})
	if err != nil {
		b.Fatal(err)
	}
	pair, err := ca.Issue("x", devca.Options{})
	if err != nil {
		b.Fatal(err)
	}
	config := rawTLSConfig(ca, pair, "prod")
	engine := &quicgo.Transport{Conn: listenUDP(b), ConnectionIDLength: 8}
	listener, err := engine.Listen(config, rawQUICConfig())
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = engine.Close() })
	dialled, err = rawDial(b, listenUDP(b), listener.Addr().(*net.UDPAddr).AddrPort(), config)
	if err != nil {
		b.Fatal(err)
	}
	accepted, err = listener.Accept(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	return dialled, accepted
}

// BenchmarkFlood measures the number of datagrams of 1,100 bytes that arrive per
// second.
func BenchmarkFlood(b *testing.B) {
	b.Run("hearsay", func(b *testing.B) {
		ca := onKernel(b)
		x, y := ca.open("x", func(c *quic.Config) { c.QueueEnvelopes, c.QueueBytes = 1024, 4<<20 }), ca.open("y", nil)
		exchange(b, x, y, 1)
		out := transport.Outbound{Target: y.addr(), Envelope: x.filled(1100)}
		// The sender keeps a window of envelopes in flight. Repeated calls of Send
		// on a full queue would distort the result. The ticker replaces the credit
		// of lost datagrams.
		const window = 128
		credit := make(chan int, 1<<16)
		stop, sent := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(sent)
			lost := time.NewTicker(20 * time.Millisecond)
			defer lost.Stop()
			for free := window; ; {
				for ; free > 0 && x.Send(out) == nil; free-- {
				}
				select {
				case n := <-credit:
					free = min(free+n, window)
				case <-lost.C:
					free = min(free+1, window)
				case <-stop:
					return
				}
			}
		}()
		b.ReportAllocs()
		for arrived := 0; b.Loop(); arrived-- {
			if arrived <= 0 {
				arrived = y.pollOne()
				credit <- arrived
			}
		}
		b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "received/s")
		close(stop)
		<-sent
	})
	b.Run("quic-go", func(b *testing.B) {
		x, y := rawPair(b)
		payload := make([]byte, 1100)
		go func() {
			for x.SendDatagram(payload) == nil {
			}
		}()
		b.ReportAllocs()
		for b.Loop() {
			if _, err := y.ReceiveDatagram(context.Background()); err != nil {
				b.Fatal(err)
			}
		}
		b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "received/s")
		_ = x.CloseWithError(0, "")
	})
}

// BenchmarkSend measures one call of Send, to a connected peer and to one that
// never answers.
func BenchmarkSend(b *testing.B) {
	send := func(b *testing.B, x *node, out transport.Outbound, after func()) {
		var took []time.Duration
		b.ReportAllocs()
		for b.Loop() {
			start := time.Now()
			_ = x.Send(out) // includes ErrQueueFull and ErrBackoff
			took = append(took, time.Since(start))
			after()
		}
		percentiles(b, took)
	}
	b.Run("connected", func(b *testing.B) {
		ca := onKernel(b)
		x, y := ca.open("x", nil), ca.open("y", nil)
		exchange(b, x, y, 1)
		// Gossip also sends one envelope at a time.
		send(b, x, transport.Outbound{Target: y.addr(), Envelope: x.filled(200)}, func() { y.pollOne() })
	})
	b.Run("never answers", func(b *testing.B) {
		ca := onKernel(b)
		x := ca.open("x", nil)
		send(b, x, transport.Outbound{Target: listenUDP(b).LocalAddr().(*net.UDPAddr).AddrPort(), Envelope: x.filled(200)}, func() {})
	})
}

// BenchmarkHandshake measures one new connection. Both ends run in this process.
func BenchmarkHandshake(b *testing.B) {
	for _, postQuantum := range []bool{false, true} {
		b.Run(fmt.Sprintf("postQuantum=%v", postQuantum), func(b *testing.B) {
			ca := onKernel(b)
			change := func(c *quic.Config) { c.PostQuantum, c.HandshakeRate = postQuantum, 100_000 }
			x, y := ca.open("x", change), ca.open("y", change)
			target, e := y.addr(), x.envelope(1)
			before := rusage.CPU()
			for b.Loop() {
				x.send(target, "y", e)
				y.pollOne()
				x.Forget(target)
			}
			b.ReportMetric(float64((rusage.CPU()-before).Microseconds())/float64(b.N), "cpu-µs/op")
		})
	}
}

var peers = flag.Int("peers", 50, "how many peers the node of BenchmarkIdleConnection has")

// BenchmarkIdleConnection measures the cost of an idle connection per end, on one
// node and all of its peers.
func BenchmarkIdleConnection(b *testing.B) {
	const quiet = 2 * time.Second
	for b.Loop() {
		ca := onKernel(b)
		nodes := make([]*node, *peers+1)
		for i := range nodes {
			nodes[i] = ca.open(fmt.Sprintf("n%04d", i), func(c *quic.Config) { c.HandshakeRate = 100_000 })
		}
		heap, stack, goroutines := inUse()
		for i, n := range nodes[1:] {
			exchange(b, nodes[0], n, uint32(i))
			exchange(b, n, nodes[0], uint32(i))
		}
		heap2, stack2, goroutines2 := inUse()
		before := rusage.CPU()
		<-time.After(quiet)
		used := rusage.CPU() - before
		ends := float64(2 * *peers)
		b.ReportMetric(float64(heap2-heap)/(ends*1024), "heap-KiB/end")
		b.ReportMetric(float64(stack2-stack)/(ends*1024), "stack-KiB/end")
		b.ReportMetric(float64(goroutines2-goroutines)/ends, "goroutines/end")
		b.ReportMetric(float64(used.Microseconds())/quiet.Seconds()/ends, "idle-µs/s/end")
		if got := quic.Connections(nodes[0].Transport); got != *peers {
			b.Errorf("%d connections to %d peers", got, *peers)
		}
		for _, n := range nodes {
			_ = n.Close()
		}
	}
}

// inUse returns the live heap, the stacks and the number of goroutines. It collects
// several times, because each collection only halves the large stacks that the
// handshakes leave.
func inUse() (heap, stack, goroutines int64) {
	for range 4 {
		runtime.GC()
	}
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc), int64(stats.StackInuse), int64(runtime.NumGoroutine())
}
