package udp

import (
	"bytes"
	"encoding/hex"
	"log/slog"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/mismatch"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/frame"
)

// receiver is the receiving path of a transport, without a socket.
type receiver struct {
	t    rapid.TB
	node *Transport
	now  time.Time
	fed  uint64
}

func newReceiver(t rapid.TB, format frame.Format) *receiver {
	inbox, err := transport.NewInbox(transport.InboxConfig{MaxEnvelopeBytes: DefaultReceiveMaxBytes})
	if err != nil {
		t.Fatal(err)
	}
	now := time.Unix(1000, 0)
	return &receiver{t: t, now: now, node: &Transport{
		config: Config{}.withDefaults(), format: format, inbox: inbox, sources: newSourceLimiter(bounds.MaxUDPUnknownSourceRate, now),
		mismatches: mismatch.NewLog(slog.New(slog.DiscardHandler)),
	}}
}

// feed passes a datagram to the receiving path. It returns the envelope that Poll then
// returns, if any. It checks that the datagram was counted exactly once.
func (r *receiver) feed(datagram []byte) (transport.Inbound, bool) {
	r.t.Helper()
	r.fed++
	r.node.receive(addressOf4, bytes.Clone(datagram), r.now)
	batch := make([]transport.Inbound, 2)
	n, err := r.node.inbox.Poll(batch)
	if err != nil {
		r.t.Fatal(err)
	}
	stats := r.node.inbox.Stats()
	counted := stats.Received
	for _, count := range stats.Dropped {
		counted += count
	}
	if counted != r.fed || n > 1 {
		r.t.Fatalf("%d datagrams, %d polled, counted as %+v", r.fed, n, stats)
	}
	return batch[0], n == 1
}

func (r *receiver) dropped(cause transport.DropCause) uint64 {
	return r.node.inbox.Stats().Dropped[cause]
}

// FuzzReceive passes arbitrary datagrams to a plaintext transport. An accepted envelope
// must be accepted again after it is encoded again.
func FuzzReceive(f *testing.F) {
	format := frame.NewPlain(transporttest.LocalNode("a"))
	valid := transporttest.ProbeEnvelope("b", 1).AppendTo(format.Begin(nil, 1))
	f.Add(valid)
	f.Add(valid[:3])
	f.Add(transporttest.EnvelopeOfSize("b", 600).AppendTo(format.Begin(nil, 1)))
	f.Add(bytes.Repeat([]byte{0xff}, 2000))
	f.Fuzz(func(t *testing.T, datagram []byte) {
		node := newReceiver(t, format)
		in, ok := node.feed(datagram)
		if !ok {
			return
		}
		again := in.Envelope.AppendTo(format.Begin(nil, in.Version))
		if header := format.Overhead(); !bytes.Equal(again[:header], datagram[:header]) {
			t.Fatalf("accepted a datagram that begins with %x", datagram[:header])
		}
		if _, ok := node.feed(again); !ok {
			t.Fatalf("%x was accepted, but not as %x", datagram, again)
		}
	})
}

// authenticDatagram is a datagram from node b, sealed with testKey(2). It is fixed,
// because the fuzzer runs in several processes.
const authenticDatagram = "81fc5d3a9b8901000000000000000100000000000000bca4bf2280fba4062fc7895876c95fd2" +
	"9fb6040cb3361b731d4f0b2e01af1df76820857c0f6ec47a7a14e9a818f837f454e149605d689fca3afd"

// FuzzReceiveSealed passes datagrams to a transport with keys: arbitrary bytes, an
// arbitrary envelope that a member has sealed, the same datagram with a changed byte or
// truncated, and the same datagram again.
func FuzzReceiveSealed(f *testing.F) {
	keys := keyringOf(testKey(1), testKey(2))
	local := transporttest.LocalNode("a")
	envelope := transporttest.ProbeEnvelope("b", 1).AppendTo(nil)
	authentic, err := hex.DecodeString(authenticDatagram)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(authentic, envelope, uint16(3), byte(1), uint16(0))
	f.Add(authentic[:22], envelope[:3], uint16(30), byte(0x80), uint16(1))
	f.Add([]byte{0x81}, []byte{}, uint16(9), byte(7), uint16(40))
	f.Add(bytes.Repeat([]byte{0x81}, 2000), transporttest.EnvelopeOfSize("b", 600).AppendTo(nil), uint16(25), byte(1), uint16(0))
	f.Fuzz(func(t *testing.T, arbitrary, envelope []byte, at uint16, change byte, cut uint16) {
		if len(envelope) > DefaultReceiveMaxBytes {
			return
		}
		node := newReceiver(t, formatOf(local, keys))
		if in, ok := node.feed(arbitrary); ok != bytes.Equal(arbitrary, authentic) {
			t.Fatalf("%x accepted: %v, as %+v", arbitrary, ok, in)
		}
		member := formatOf(local, keyringOf(testKey(2)))
		datagram := member.Finish(append(member.Begin(nil, 1), envelope...))
		forged := bytes.Clone(datagram)
		forged[int(at)%len(forged)] ^= change
		forged = forged[:len(forged)-int(cut)%len(forged)]
		if !bytes.Equal(forged, datagram) {
			if in, ok := node.feed(forged); ok {
				t.Fatalf("%x, forged from %x, was accepted as %+v", forged, datagram, in)
			}
		}
		in, ok := node.feed(datagram)
		if malformed := node.dropped(transport.DropMalformed); !ok && malformed == 0 {
			t.Fatalf("an authentic datagram was dropped: %+v", node.node.inbox.Stats())
		}
		if ok && !bytes.Equal(datagram[:5], authentic[:5]) {
			t.Fatalf("accepted %x as %+v", datagram, in)
		}
		replayed := node.dropped(transport.DropReplayed)
		if in, ok := node.feed(datagram); ok || node.dropped(transport.DropReplayed) != replayed+1 {
			t.Fatalf("a replay was accepted as %+v, or counted under another cause", in)
		}
	})
}
