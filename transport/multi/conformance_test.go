package multi_test

import (
	"cmp"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/multi"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

var loopback, loopback6 = netip.MustParseAddrPort("127.0.0.1:0"), netip.MustParseAddrPort("[::1]:0")

// opened opens a combined transport.
func opened(t testing.TB, local transport.LocalNode, openers ...transport.Opener) transport.Transport {
	t.Helper()
	one, err := multi.Config{Transports: openers}.Open(local)
	if err != nil {
		t.Fatal(err)
	}
	return one
}

// newNetwork returns a network with the given name that loses nothing.
func newNetwork(t testing.TB, name string) *memory.Network {
	t.Helper()
	network, err := memory.NewNetwork(memory.NetworkConfig{Name: name, Seed: testenv.Seed(1), ReportUnreachable: true})
	if err != nil {
		t.Fatal(err)
	}
	return network
}

func TestConformanceOverMemory(t *testing.T) {
	first, second := newNetwork(t, "first"), newNetwork(t, "second")
	last := uint16(0)
	unused := func(testing.TB) netip.AddrPort {
		last++
		return netip.AddrPortFrom(netip.MustParseAddr("192.0.2.1"), last)
	}
	transporttest.Run(t, transporttest.Harness{
		Open: func(t testing.TB, local transport.LocalNode, options transporttest.Options) transport.Transport {
			address := options.Listen
			if options.IPv6 {
				last++
				address = netip.AddrPortFrom(netip.MustParseAddr("2001:db8::1"), last)
			}
			return opened(t, local,
				memory.Config{Network: first, Filter: options.Filter, Address: address},
				memory.Config{Network: second, Filter: options.Filter})
		},
		Advance: func() {
			first.Advance(first.Now() + time.Millisecond)
			second.Advance(second.Now() + time.Millisecond)
		},
		ClosedPort:       unused,
		ClosedPortNotice: transport.NoticeUnreachable,
		SilentAddress: func(t testing.TB) netip.AddrPort {
			address := unused(t)
			first.Cut(address, netip.AddrPort{})
			return address
		},
		ZeroAlloc: true,
		Synctest:  true,
	})
}

// quicConfigs returns a function that returns the QUIC configuration of a node.
// Both clusters of the suite trust the same authorities, and must still stay
// separate. The certificates are valid in a synctest bubble.
func quicConfigs(t *testing.T) func(local transport.LocalNode) quic.Config {
	dir := t.TempDir()
	authorities := make(map[string]*devca.Authority)
	var trusted []byte
	for _, cluster := range []string{transporttest.Cluster, "another"} {
		ca, err := devca.New(cluster, devca.Options{NotBefore: time.Date(1999, time.December, 31, 0, 0, 0, 0, time.UTC)})
		if err != nil {
			t.Fatal(err)
		}
		authorities[cluster] = ca
		trusted = append(trusted, ca.Pair.CertPEM()...)
	}
	caFile := filepath.Join(dir, "trusted.pem")
	if err := os.WriteFile(caFile, trusted, 0o600); err != nil {
		t.Fatal(err)
	}
	return func(local transport.LocalNode) quic.Config {
		pair, err := authorities[local.Cluster].Issue(local.NodeID, devca.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if err := pair.Write(dir, true); err != nil {
			t.Fatal(err)
		}
		return quic.Config{
			CAFile:   caFile,
			CertFile: filepath.Join(dir, local.NodeID+".pem"), KeyFile: filepath.Join(dir, local.NodeID+".key"),
		}
	}
}

// During a migration a node prefers first one transport and later the other.
func TestConformanceOverSockets(t *testing.T) {
	for _, preferred := range []string{udp.NetworkName, quic.NetworkName} {
		t.Run(preferred+" first", func(t *testing.T) {
			keys, err := udp.NewKeyring(udp.NewKey())
			if err != nil {
				t.Fatal(err)
			}
			newConfig := quicConfigs(t)
			var network memnet.Network
			var silent func(testing.TB) netip.AddrPort
			if preferred == quic.NetworkName { // the queue of UDP does not fill with a silent peer
				silent = func(t testing.TB) netip.AddrPort { return listen(t, &network, loopback).AddrPort() }
			}
			transporttest.Run(t, transporttest.Harness{
				Open: func(t testing.TB, local transport.LocalNode, options transporttest.Options) transport.Transport {
					at := loopback
					if options.IPv6 {
						at = loopback6
					}
					first, second := listen(t, &network, cmp.Or(options.Listen, at)), listen(t, &network, at)
					udpConfig, quicConfig := udp.Config{Keys: keys, Filter: options.Filter}, newConfig(local)
					quicConfig.Filter = options.Filter
					if preferred == quic.NetworkName {
						quicConfig.Conn, udpConfig.Conn = first, second
						return opened(t, local, quicConfig, udpConfig)
					}
					udpConfig.Conn, quicConfig.Conn = first, second
					return opened(t, local, udpConfig, quicConfig)
				},
				SilentAddress: silent,
				ClosedPort: func(t testing.TB) netip.AddrPort {
					conn := listen(t, &network, loopback)
					conn.Close()
					return conn.AddrPort()
				},
				Synctest: true,
			})
		})
	}
}

// listen opens a socket in memory until the end of the test.
func listen(t testing.TB, network *memnet.Network, at netip.AddrPort) *memnet.PacketConn {
	t.Helper()
	conn, err := network.ListenPacket(at)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}
