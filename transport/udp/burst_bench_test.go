package udp

import (
	"fmt"
	"net/netip"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/wire"
)

const (
	// pieceBytes is the payload that makes an envelope of about 1,150 bytes.
	pieceBytes = 1130
	// piecesEachAck is the largest number of pieces that one acknowledgement covers.
	piecesEachAck = 64
)

// piece returns an outbound from "a" with a part of a large call.
func piece(target netip.AddrPort, sequence uint32, bytes int) transport.Outbound {
	return transport.Outbound{Target: target, ExpectedID: "b", Class: transport.ClassBulk, Envelope: &hearsayv1.Envelope{
		Sender: wire.Key("a"), Sequence: sequence, App: []hearsayv1.AppMessage{{LastPiece: 1, Payload: make([]byte, bytes)}},
	}}
}

// smallCall returns an outbound from "a" with a whole call.
func smallCall(target netip.AddrPort, bytes int) transport.Outbound {
	return transport.Outbound{Target: target, ExpectedID: "b", Class: transport.ClassCall, Envelope: &hearsayv1.Envelope{
		Sender: wire.Key("a"), Sequence: 1, App: []hearsayv1.AppMessage{{Payload: make([]byte, bytes)}},
	}}
}

// BenchmarkBurst sends bursts of sealed pieces as a large call does, and waits for their acknowledgements. The CPU
// time includes both ends, from Send to Poll, and the acknowledgements.
func BenchmarkBurst(b *testing.B) {
	for _, sizes := range [][]int{{8}, {64}, {256}, {256, 8, 16, 32, 8, 8, 8, 64, 8, 8, 8, 16, 8, 8, 8, 8, 8, 8, 8, 8, 8, 8, 8, 8}} {
		name := fmt.Sprint(sizes[0])
		if len(sizes) > 1 {
			name = "mixed"
		}
		b.Run(name, func(b *testing.B) {
			burst, datagrams := openBursts(b), 0
			burst(256) // both ends allocate their buffers
			before := rusage.CPU()
			b.ReportAllocs()
			for b.Loop() {
				for _, size := range sizes {
					burst(size)
					datagrams += size
				}
			}
			b.ReportMetric(float64(rusage.CPU()-before)/float64(datagrams), "cpu-ns/datagram")
		})
	}
}

// openBursts opens two transports. The result sends a burst from one to the other, and returns when it is acknowledged.
func openBursts(tb testing.TB) (burst func(pieces int)) {
	keys := keyringOf(NewKey())
	sealed := func(c *Config) { c.Keys, c.Insecure = keys, false }
	sender, receiver := openLoopback(tb, "a", sealed), openLoopback(tb, "b", sealed)
	go acknowledge(receiver)
	out, batch := piece(receiver.Info().LocalAddr, 0, pieceBytes), make([]transport.Inbound, 16)
	return func(pieces int) {
		for left := pieces; left > 0; left-- {
			out.Envelope.Sequence = uint32(1 + (left-1)%piecesEachAck)
			if err := sender.Send(out); err != nil {
				tb.Fatal(err)
			}
		}
		for missing := (pieces + piecesEachAck - 1) / piecesEachAck; missing > 0; {
			<-sender.Ready()
			n, err := sender.Poll(batch)
			if err != nil {
				tb.Fatal(err)
			}
			missing -= n
		}
	}
}

// acknowledge answers each envelope with the sequence number 1, until the transport is closed.
func acknowledge(node transport.Transport) {
	ack, batch := smallCall(netip.AddrPort{}, 8), make([]transport.Inbound, 16)
	for {
		<-node.Ready()
		n, err := node.Poll(batch)
		if err != nil {
			return
		}
		for _, in := range batch[:n] {
			if in.Envelope != nil && in.Envelope.Sequence == 1 {
				ack.Target = in.Source
				_ = node.Send(ack)
			}
		}
	}
}
