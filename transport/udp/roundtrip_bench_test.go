package udp

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/socket"
)

// tripBytes is the size of an envelope in both directions.
const tripBytes = 200

// trips are the ways to make a round trip. Each open function opens both ends and
// returns a function that makes one round trip.
var trips = []struct {
	name string
	open func(b *testing.B) (trip func() error)
}{
	{"bare", bareTrip},
	// This adds a channel between the reader and the driver at both ends, which every
	// transport with Ready has. Nearly all of its cost, and of the 99th percentile, is
	// the time in which Go wakes another thread if a processor is idle. With
	// GOMAXPROCS=1 it takes half a microsecond.
	{"bare with readers", readersTrip},
	{"plaintext", func(b *testing.B) func() error { return transportTrip(b, nil, socket.New) }},
	{"sealed", func(b *testing.B) func() error { return transportTrip(b, keyringOf(NewKey()), socket.New) }},
	{"sealed by the writer", func(b *testing.B) func() error { return transportTrip(b, keyringOf(NewKey()), withoutTryWrite) }},
}

// BenchmarkRoundTrip makes round trips without a pause, so that no processor becomes
// idle.
func BenchmarkRoundTrip(b *testing.B) {
	for _, way := range trips {
		b.Run(way.name, func(b *testing.B) { timeEach(b, func() {}, way.open(b)) })
	}
}

// BenchmarkPacedRoundTrip makes one round trip per millisecond, so that goroutines have
// to be woken as in a quiet cluster. "nothing" measures the cost of the ticker. The CPU
// time includes both ends.
func BenchmarkPacedRoundTrip(b *testing.B) {
	ticker := time.NewTicker(time.Millisecond)
	defer ticker.Stop()
	wait := func() { <-ticker.C }
	paced := func(b *testing.B, trip func() error) {
		before := rusage.CPU()
		timeEach(b, wait, trip)
		b.ReportMetric(float64(rusage.CPU()-before)/float64(b.N), "cpu-ns/op")
	}
	b.Run("nothing", func(b *testing.B) { paced(b, func() error { return nil }) })
	for _, way := range trips {
		b.Run(way.name, func(b *testing.B) { paced(b, way.open(b)) })
	}
}

// timeEach reports percentiles of the duration of operation, without prepare.
func timeEach(b *testing.B, prepare func(), operation func() error) {
	var times []time.Duration
	b.ReportAllocs()
	for b.Loop() {
		prepare()
		began := time.Now()
		if err := operation(); err != nil {
			b.Fatal(err)
		}
		times = append(times, time.Since(began))
	}
	reportPercentiles(b, times)
}

func bareTrip(b *testing.B) func() error {
	client, server := listen(b), listen(b)
	go func() {
		buffer := make([]byte, 2000)
		for {
			n, source, err := server.ReadFromUDPAddrPort(buffer)
			if err != nil {
				return
			}
			if _, err := server.WriteToUDPAddrPort(buffer[:n], source); err != nil {
				return
			}
		}
	}()
	payload, buffer := make([]byte, tripBytes), make([]byte, 2000)
	target := addressOf(server)
	return func() error {
		if _, err := client.WriteToUDPAddrPort(payload, target); err != nil {
			return err
		}
		_, _, err := client.ReadFromUDPAddrPort(buffer)
		return err
	}
}

func readersTrip(b *testing.B) func() error {
	client, server := listen(b), listen(b)
	answers, requests := readAll(client), readAll(server)
	payload, target := make([]byte, tripBytes), addressOf(server)
	go func() {
		for source := range requests {
			if _, err := server.WriteToUDPAddrPort(payload, source); err != nil {
				return
			}
		}
	}()
	return func() error {
		_, err := client.WriteToUDPAddrPort(payload, target)
		<-answers
		return err
	}
}

// readAll reads conn until it is closed, and returns the source of each datagram.
func readAll(conn *net.UDPConn) <-chan netip.AddrPort {
	sources := make(chan netip.AddrPort, 1)
	go func() {
		defer close(sources)
		buffer := make([]byte, 2000)
		for {
			_, source, err := conn.ReadFromUDPAddrPort(buffer)
			if err != nil {
				return
			}
			sources <- source
		}
	}()
	return sources
}

// writerOnly is a socket to which only the writer goroutine can write.
type writerOnly struct{ socket.Socket }

func (writerOnly) TryWrite(*socket.Datagram) bool { return false }

func withoutTryWrite(conn net.PacketConn, options socket.Options) (socket.Socket, error) {
	s, err := socket.New(conn, options)
	return writerOnly{s}, err
}

func transportTrip(b *testing.B, keys *Keyring, newSocket newSocket) func() error {
	h := kernelHarness(newSocket, keys)
	client, server := h.Open(b, transporttest.LocalNode("a"), transporttest.Options{}), h.Open(b, transporttest.LocalNode("b"), transporttest.Options{})
	b.Cleanup(func() { client.Close(); server.Close() })
	go echo(server)
	batch := make([]transport.Inbound, 64)
	out := transport.Outbound{Target: server.Info().LocalAddr, Envelope: transporttest.EnvelopeOfSize("a", tripBytes)}
	return func() error {
		if err := client.Send(out); err != nil {
			return err
		}
		<-client.Ready()
		_, err := client.Poll(batch)
		return err
	}
}

// echo returns every envelope to its sender until the transport is closed.
func echo(node transport.Transport) {
	batch := make([]transport.Inbound, 64)
	for {
		<-node.Ready()
		n, err := node.Poll(batch)
		if err != nil {
			return
		}
		for _, in := range batch[:n] {
			if in.Envelope != nil {
				_ = node.Send(transport.Outbound{Target: in.Source, Envelope: in.Envelope})
			}
		}
	}
}
