package multi_test

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/multi"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

// pair is a node on two networks, with one peer on each network.
type pair struct {
	networks map[string]*memory.Network
	node     transport.Transport
	peers    map[string]transport.Transport
	onReady  atomic.Int32 // calls
}

var networkNames = []string{"first", "second"}

func newPair(t testing.TB) *pair {
	t.Helper()
	p := &pair{networks: make(map[string]*memory.Network), peers: make(map[string]transport.Transport)}
	var openers []transport.Opener
	for _, network := range networkNames {
		p.networks[network] = newNetwork(t, network)
		openers = append(openers, memory.Config{Network: p.networks[network]})
		p.peers[network] = opened(t, transporttest.LocalNode("peer"), memory.Config{Network: p.networks[network]})
	}
	local := transporttest.LocalNode("node")
	local.OnReady = func() { p.onReady.Add(1) }
	p.node = opened(t, local, openers...)
	t.Cleanup(func() {
		if err := p.node.Close(); err != nil {
			t.Error(err)
		}
	})
	return p
}

// sendTo makes the peer on a network send one envelope to the node, and
// delivers it.
func (p *pair) sendTo(t testing.TB, network string, sequence uint32) {
	t.Helper()
	err := p.peers[network].Send(transport.Outbound{
		Target: p.address(network), Envelope: transporttest.ProbeEnvelope("peer", sequence),
	})
	if err != nil {
		t.Fatal(err)
	}
	p.networks[network].Advance(0)
}

// address returns the address of the node on a network.
func (p *pair) address(network string) netip.AddrPort {
	return p.node.Info().Parts[slices.Index(networkNames, network)].LocalAddr
}

func TestOutboundNetworkSelectsTransport(t *testing.T) {
	p := newPair(t)
	for _, test := range []struct{ network, want string }{{"", "first"}, {"first", "first"}, {"second", "second"}} {
		target := p.peers[test.want].Info().LocalAddr
		out := transport.Outbound{Target: target, Network: test.network, Envelope: transporttest.ProbeEnvelope("node", 1)}
		if err := p.node.Send(out); err != nil {
			t.Fatal(err)
		}
		p.networks[test.want].Advance(0)
		var got [2]transport.Inbound
		n, err := p.peers[test.want].Poll(got[:])
		if n != 1 || err != nil || got[0].Network != test.want {
			t.Errorf("Network %q: %d arrived, %v, on %q", test.network, n, err, got[0].Network)
		}
	}
	err := p.node.Send(transport.Outbound{Target: p.address("first"), Network: "third", Envelope: transporttest.ProbeEnvelope("node", 1)})
	if !errors.Is(err, transport.ErrInvalidTarget) {
		t.Errorf("an unknown network: %v", err)
	}
}

func TestInboundNamesItsNetwork(t *testing.T) {
	p := newPair(t)
	p.sendTo(t, "second", 2)
	p.sendTo(t, "first", 1)
	var got [4]transport.Inbound
	n, err := p.node.Poll(got[:])
	if n != 2 || err != nil {
		t.Fatalf("%d arrived, %v", n, err)
	}
	for _, in := range got[:n] {
		if want := networkNames[in.Envelope.Sequence-1]; in.Network != want {
			t.Errorf("envelope %d arrived on %q, want %q", in.Envelope.Sequence, in.Network, want)
		}
	}
	if got := p.onReady.Load(); got != 2 {
		t.Errorf("%d calls of OnReady, want 2", got)
	}
}

func TestFloodOnOneNetworkDoesNotBlockOther(t *testing.T) {
	for _, flooded := range networkNames {
		p := newPair(t)
		quiet := networkNames[1-slices.Index(networkNames, flooded)]
		for i := range uint32(200) {
			p.sendTo(t, flooded, i)
		}
		p.sendTo(t, quiet, 7)
		var batch [8]transport.Inbound
		polls, arrived := 0, false
		for ; !arrived && polls < 25; polls++ {
			n, err := p.node.Poll(batch[:])
			if n != len(batch) || err != nil {
				t.Fatalf("poll: %d, %v", n, err)
			}
			arrived = slices.ContainsFunc(batch[:n], func(in transport.Inbound) bool { return in.Network == quiet })
		}
		if polls > len(networkNames) {
			t.Errorf("behind a flood on %s, the envelope on %s arrives in poll %d", flooded, quiet, polls)
		}
	}
}

// Nothing is lost either, and each network keeps its order.
func TestReadyIsFullOnlyWhileItemsWait(t *testing.T) {
	property.Check(t, func(rt *rapid.T) {
		p := newPair(t)
		waiting, sent, polled := 0, map[string]uint32{}, map[string]uint32{}
		for range rapid.IntRange(1, 40).Draw(rt, "steps") {
			if rapid.Bool().Draw(rt, "arrives") {
				network := rapid.SampledFrom(networkNames).Draw(rt, "network")
				sent[network]++
				p.sendTo(t, network, sent[network])
				waiting++
			} else {
				dst := make([]transport.Inbound, rapid.IntRange(0, 5).Draw(rt, "room"))
				n, err := p.node.Poll(dst)
				if want := min(len(dst), waiting); n != want || err != nil {
					rt.Fatalf("poll into %d with %d waiting: %d, %v", len(dst), waiting, n, err)
				}
				for _, in := range dst[:n] {
					if polled[in.Network]++; in.Envelope.Sequence != polled[in.Network] {
						rt.Fatalf("envelope %d on %s, want %d", in.Envelope.Sequence, in.Network, polled[in.Network])
					}
				}
				waiting -= n
			}
			if isReady := len(p.node.Ready()) > 0; isReady != (waiting > 0) {
				rt.Fatalf("ready is %v with %d waiting", isReady, waiting)
			}
		}
	})
}

func TestInfoDescribesAllTransports(t *testing.T) {
	small, err := memory.NewNetwork(memory.NetworkConfig{Name: "small", DatagramBudget: 600, MaxEnvelopeBytes: 1000})
	if err != nil {
		t.Fatal(err)
	}
	node := opened(t, transporttest.LocalNode("node"), memory.Config{Network: newNetwork(t, "large")}, memory.Config{Network: small})
	defer node.Close()
	got := node.Info()
	if got.DatagramBudget != 600 || got.MaxEnvelopeBytes != 1000 {
		t.Errorf("sizes %d and %d, want the smallest of all", got.DatagramBudget, got.MaxEnvelopeBytes)
	}
	if !slices.Equal(got.Networks, []string{"large", "small"}) || got.LocalAddr != got.Parts[0].LocalAddr {
		t.Errorf("networks %v at %v, want the networks of both and the address of the first", got.Networks, got.LocalAddr)
	}
	seen := make(map[string]netip.AddrPort)
	for network, part := range got.ByNetwork() {
		seen[network] = part.LocalAddr
	}
	if len(seen) != 2 || seen["large"] != got.Parts[0].LocalAddr || seen["small"] != got.Parts[1].LocalAddr {
		t.Errorf("ByNetwork returns %v", seen)
	}
	out := transport.Outbound{Target: netip.MustParseAddrPort("192.0.2.1:1"), Envelope: transporttest.EnvelopeOfSize("node", 800)}
	if err := node.Send(out); err != nil {
		t.Fatal(err)
	}
	if got = node.Info(); got.Stats.Sent != 1 || got.Parts[0].Stats.Sent != 1 || got.Parts[1].Stats.Sent != 0 {
		t.Errorf("sent %d in total, %d and %d by the parts", got.Stats.Sent, got.Parts[0].Stats.Sent, got.Parts[1].Stats.Sent)
	}
}

// broken fails to open, or its transport fails to close.
type broken struct {
	transport.Opener
	opens bool
}

var errBroken = errors.New("broken")

func (b broken) Open(local transport.LocalNode) (transport.Transport, error) {
	if !b.opens {
		return nil, errBroken
	}
	one, err := b.Opener.Open(local)
	return failingClose{one}, err
}

type failingClose struct{ transport.Transport }

func (s failingClose) Close() error { return errors.Join(errBroken, s.Transport.Close()) }

func TestOpenOpensAllTransportsOrNone(t *testing.T) {
	network := newNetwork(t, "first")
	address := netip.MustParseAddrPort("10.0.0.1:7946")
	first := memory.Config{Network: network, Address: address}
	for _, test := range []struct {
		name    string
		openers []transport.Opener
		want    string
	}{
		{"no transport", nil, "Transports is empty"},
		{"a single nil", []transport.Opener{nil}, "Transports[0] is nil"},
		{"nil after a transport", []transport.Opener{first, nil}, "Transports[1] is nil"},
		{"a transport that fails", []transport.Opener{first, broken{}}, "broken"},
		{"two transports with one network", []transport.Opener{first, memory.Config{Network: network}}, "Transports[1] has the network \"first\""},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, err := multi.Config{Transports: test.openers}.Open(transporttest.LocalNode("node"))
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("error %v, want one with %q", err, test.want)
			}
			// The address of the first transport is free again.
			if err := opened(t, transporttest.LocalNode("node"), first).Close(); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestCloseClosesAllPartsAndReturnsTheirErrors(t *testing.T) {
	node := opened(t, transporttest.LocalNode("node"),
		broken{memory.Config{Network: newNetwork(t, "first")}, true}, memory.Config{Network: newNetwork(t, "second")})
	if err := node.Close(); !errors.Is(err, errBroken) {
		t.Errorf("close: %v", err)
	}
	if err := node.Close(); err != nil {
		t.Errorf("a second close: %v", err)
	}
	select {
	case <-node.Ready():
	default:
		t.Error("Close does not signal Ready")
	}
}

// ending is a transport that has ended by a failure.
type ending struct{ transport.Transport }

func (ending) Poll([]transport.Inbound) (int, error) {
	return 0, errors.Join(errBroken, transport.ErrClosed)
}

type endingOpener struct{ memory.Config }

func (o endingOpener) Open(local transport.LocalNode) (transport.Transport, error) {
	t, err := o.Config.Open(local)
	return ending{t}, err
}

// A node that silently lost one of its networks would seem healthy.
func TestFailureOfOnePartIsReported(t *testing.T) {
	first, second := newNetwork(t, "first"), newNetwork(t, "second")
	node := opened(t, transporttest.LocalNode("node"), memory.Config{Network: first}, endingOpener{memory.Config{Network: second}})
	defer node.Close()
	peer := opened(t, transporttest.LocalNode("peer"), memory.Config{Network: first})
	defer peer.Close()
	target := node.Info().Parts[0].LocalAddr
	if err := peer.Send(transport.Outbound{Target: target, Envelope: transporttest.ProbeEnvelope("peer", 1)}); err != nil {
		t.Fatal(err)
	}
	first.Advance(0)
	n, err := node.Poll(make([]transport.Inbound, 2))
	if n != 1 || !errors.Is(err, errBroken) || !errors.Is(err, transport.ErrClosed) {
		t.Errorf("poll: %d, %v, want one envelope and the failure", n, err)
	}
}
