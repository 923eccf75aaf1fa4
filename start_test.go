package hearsay

import (
	"bytes"
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/nodefiles"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// twoNetworks describes a transport that combines UDP and QUIC.
func twoNetworks(udp, quic string) transport.Info {
	first := transport.Info{Networks: []string{"udp"}, LocalAddr: netip.MustParseAddrPort(udp)}
	second := transport.Info{Networks: []string{"quic"}, LocalAddr: netip.MustParseAddrPort(quic)}
	return transport.Info{Networks: []string{"udp", "quic"}, LocalAddr: first.LocalAddr, Parts: []transport.Info{first, second}}
}

func TestEachNetworkHasItsOwnAddress(t *testing.T) {
	for _, test := range []struct {
		name       string
		udp, quic  string // bound
		advertise  string
		by         map[string]string
		want       []string
		needsGuess bool
	}{
		{"bound addresses", "10.0.0.1:7000", "10.0.0.1:8000", "", nil, []string{"udp none", "quic none"}, false},
		{"one unspecified address", "0.0.0.0:7000", "10.0.0.5:8000", "", nil, []string{"udp none", "quic none"}, true},
		{"Advertise with a port for the first network", "0.0.0.0:7000", "0.0.0.0:8000", "203.0.113.5:9000", nil,
			[]string{"udp 203.0.113.5:9000", "quic 203.0.113.5:0"}, false},
		{"AdvertiseBy for one network", "0.0.0.0:7000", "0.0.0.0:8000", "203.0.113.5:9000", map[string]string{"quic": "203.0.113.5:9001"},
			[]string{"udp 203.0.113.5:9000", "quic 203.0.113.5:9001"}, false},
		{"AdvertiseBy for one network, and no address for the other", "0.0.0.0:7000", "0.0.0.0:8000", "", map[string]string{"quic": "203.0.113.5:0"},
			[]string{"udp none", "quic 203.0.113.5:0"}, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			cfg := Config{AdvertiseBy: make(map[string]netip.AddrPort)}
			if test.advertise != "" {
				cfg.Advertise = netip.MustParseAddrPort(test.advertise)
			}
			for network, address := range test.by {
				cfg.AdvertiseBy[network] = netip.MustParseAddrPort(address)
			}
			networks, err := cfg.networks(twoNetworks(test.udp, test.quic))
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			needsGuess := false
			for _, n := range networks {
				text := "none"
				if n.Configured.IsValid() {
					text = n.Configured.String()
				}
				got, needsGuess = append(got, n.Name+" "+text), needsGuess || n.IsGuess()
			}
			if !slices.Equal(got, test.want) || needsGuess != test.needsGuess {
				t.Errorf("configured %q, needs a guess: %v, want %q, %v", got, needsGuess, test.want, test.needsGuess)
			}
		})
	}
}

func TestAdvertiseByAcceptsOnlyNetworksOfTheNode(t *testing.T) {
	cfg := Config{AdvertiseBy: map[string]netip.AddrPort{"tcp": netip.MustParseAddrPort("203.0.113.5:1")}}
	_, err := cfg.networks(twoNetworks("10.0.0.1:7000", "10.0.0.1:8000"))
	if err == nil || !strings.Contains(err.Error(), `AdvertiseBy has an address for "tcp"`) || !strings.Contains(err.Error(), "udp and quic") {
		t.Errorf("error %v", err)
	}
}

// A node with a wrong Config.Advertise says so itself, and which address members see.
func TestWrongAdvertiseIsReported(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
		if err != nil {
			t.Fatal(err)
		}
		go memory.Drive(t.Context(), network, time.Millisecond)
		seed, wrong := netip.MustParseAddrPort("10.0.0.1:7946"), netip.MustParseAddrPort("10.9.9.9:7946")
		start := func(id, address string, advertise netip.AddrPort) *Node {
			n, err := Start(t.Context(), Config{
				NodeID: id, Cluster: "test", Seeds: []string{seed.String()}, Advertise: advertise, Seed: testnode.Seed(t),
				Transport: memory.Config{Network: network, Address: netip.MustParseAddrPort(address)},
			})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = n.Close() })
			return n
		}
		start("a", seed.String(), netip.AddrPort{})
		b := start("b", "10.0.0.2:7946", wrong)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for event := range b.Events(ctx, 0) {
			if e, ok := event.(AddressUnreachable); ok {
				problem, hasProblem := b.AddressProblem()
				if e.Recovered || e.Advertised[0].Address != wrong || e.Observed.String() != "10.0.0.2:7946" || !hasProblem || problem.Observed != e.Observed {
					t.Errorf("event %+v, problem %+v", e, problem)
				}
				return
			}
		}
		t.Error("no event")
	})
}

// The goroutine that writes the log may start late. It must still log the events after
// startLog.
func TestLogHasEveryEventAfterStartLog(t *testing.T) {
	var written bytes.Buffer
	network, err := memory.NewNetwork(memory.NetworkConfig{})
	if err != nil {
		t.Fatal(err)
	}
	opened, err := memory.Config{Network: network}.Open(transport.LocalNode{NodeID: "a", Cluster: "test"})
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	n, err := newNode(t.Context(), Config{NodeID: "a", Cluster: "test"}.withDefaults(), nil, &nodefiles.State{}, opened, slog.New(slog.NewTextHandler(&written, nil)))
	if err != nil {
		t.Fatal(err)
	}
	n.startLog()
	n.events.Publish(Isolated{})
	n.events.Close()
	n.driver().Log(slog.LevelInfo, "beside")
	n.helpers.Wait()
	for _, line := range []string{"node isolated", "finding=cut_off", "beside"} {
		if got := written.String(); strings.Count(got, line) != 1 || strings.Count(got, "node=a") != 2 {
			t.Errorf("%q is missing of %q", line, got)
		}
	}
}
