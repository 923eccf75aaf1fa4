package udp

import (
	"net/netip"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/socket"
)

// On Linux, the host has all of 127.0.0.0/8, and sends from 127.0.0.1.
var firstSource, secondSource = netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("127.0.0.101")

func openWithSecondSource(t *testing.T, listen string) *Transport {
	local := transporttest.LocalNode("a")
	local.Advertised = func(string) netip.AddrPort { return netip.AddrPortFrom(secondSource, 1) }
	node, err := Config{Listen: netip.MustParseAddrPort(listen), Insecure: true}.Open(local)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { node.Close() })
	return node.(*Transport)
}

func TestPeerThatAdmitsOneSourceGetsAJoin(t *testing.T) {
	testenv.Kernel(t)
	for _, listen := range []string{"0.0.0.0:0", "[::]:0"} {
		for _, admitted := range []netip.Addr{firstSource, secondSource} {
			node := openWithSecondSource(t, listen)
			peer := openLoopback(t, "b", func(c *Config) { c.Filter.Allow = []netip.Prefix{netip.PrefixFrom(admitted, 32)} })
			join := &hearsayv1.Envelope{Sender: 1, Sequence: 1, Join: &hearsayv1.Join{ID: "a"}}
			if err := node.Send(transport.Outbound{Target: peer.Info().LocalAddr, Envelope: join}); err != nil {
				t.Fatal(err)
			}
			testenv.Eventually(t, "the peer has dropped one copy", func() bool { return peer.Info().LastFiltered.IsValid() })
			if got, dropped := await(t, peer).Source.Addr(), peer.Info().LastFiltered; got != admitted || dropped == admitted {
				t.Errorf("the join from %s comes from %v and is dropped from %v, want it from %v", listen, got, dropped, admitted)
			}
		}
	}
}

func TestSealedJoinFromTwoSourcesArrivesOnce(t *testing.T) {
	testenv.Kernel(t)
	keys, err := NewKeyring(NewKey())
	if err != nil {
		t.Fatal(err)
	}
	local := transporttest.LocalNode("a")
	local.Advertised = func(string) netip.AddrPort { return netip.AddrPortFrom(secondSource, 1) }
	node, err := Config{Listen: netip.MustParseAddrPort("0.0.0.0:0"), Keys: keys}.Open(local)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	peer := openLoopback(t, "b", func(c *Config) { c.Keys, c.Insecure = keys, false })
	join := &hearsayv1.Envelope{Sender: 1, Sequence: 1, Join: &hearsayv1.Join{ID: "a"}}
	if err := node.Send(transport.Outbound{Target: peer.Info().LocalAddr, Envelope: join}); err != nil {
		t.Fatal(err)
	}
	await(t, peer)
	testenv.Eventually(t, "the peer has dropped the copy", func() bool { return peer.Info().Stats.Dropped[transport.DropReplayed] == 1 })
}

func TestAckOfATrialProvesTheSource(t *testing.T) {
	testenv.Kernel(t)
	node, peer := openWithSecondSource(t, "0.0.0.0:0"), openLoopback(t, "b", nil)
	out := probe(peer.Info().LocalAddr, 1)
	out.ExpectedID = "b"
	if err := node.Send(out); err != nil {
		t.Fatal(err)
	}
	first, duplicate := await(t, peer).Source, await(t, peer).Source
	trial := await(t, peer)
	if first.Addr() != firstSource || duplicate.Addr() != secondSource || trial.Source != duplicate {
		t.Fatalf("the probe comes from %v and %v, and the trial from %v", first, duplicate, trial.Source)
	}
	ack := &hearsayv1.Envelope{Sender: 2, Ack: trial.Envelope.Sequence}
	if err := peer.Send(transport.Outbound{Target: trial.Source, Envelope: ack}); err != nil {
		t.Fatal(err)
	}
	before := node.selector.sweptAt // the time of the probe
	await(t, node)
	if plan := node.selector.plan(out, before); plan.use != useSecond {
		t.Errorf("the plan after the ack is %+v", plan)
	}
}

func TestTrainKeepsItsSourceAndALostSourceLosesNothing(t *testing.T) {
	testenv.Kernel(t)
	node, peer := openWithSecondSource(t, "[::]:0"), openLoopback(t, "b", nil)
	bytes := node.format.Finish(transporttest.ProbeEnvelope("a", 1).AppendTo(node.format.Begin(nil, 1)))
	var batch []*socket.Datagram
	var want []netip.Addr
	for _, train := range [][2]netip.Addr{{secondSource, secondSource}, {{}, firstSource}, {netip.MustParseAddr("192.0.2.1"), firstSource}} {
		for range 5 {
			batch = append(batch, &socket.Datagram{Target: peer.Info().LocalAddr, Source: train[0], Bytes: bytes})
			want = append(want, train[1])
		}
	}
	node.write(batch) // the writer is idle
	for i, source := range want {
		if got := await(t, peer).Source.Addr(); got != source {
			t.Errorf("datagram %d comes from %v, want %v", i, got, source)
		}
	}
}
