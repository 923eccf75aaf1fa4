package quic_test

import (
	"net/netip"
	"runtime"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

// suiteNode opens a node of the conformance suite. All clusters share one authority, and must still
// be separate.
func suiteNode(l *lab, local transport.LocalNode, options transporttest.Options, change func(*quic.Config)) *node {
	config := l.forCluster(local.Cluster).config(local.NodeID)
	config.Filter = options.Filter
	switch {
	case options.Listen.IsValid():
		config.Listen = options.Listen
	case options.IPv6:
		config.Listen = netip.AddrPortFrom(loopback6, 0)
	}
	change(&config)
	return l.openWith(config, local)
}

func TestConformance(t *testing.T) {
	var shared *devca.Authority
	testenv.Virtual(t, func(t *testing.T) { shared = newAuthority(t, transporttest.Cluster).ca }) // valid in every bubble
	network := new(memnet.Network)
	in := func(t testing.TB) *lab { return &lab{&authority{tb: t, ca: shared}, network} }
	transporttest.Run(t, transporttest.Harness{
		Open: func(t testing.TB, local transport.LocalNode, options transporttest.Options) transport.Transport {
			return suiteNode(in(t), local, options, func(*quic.Config) {})
		},
		ClosedPort:       func(testing.TB) netip.AddrPort { return netip.AddrPortFrom(loopback, 1) },
		ClosedPortNotice: transport.NoticeExpired,
		SilentAddress:    func(t testing.TB) netip.AddrPort { return in(t).silentAddress() },
		Inject: func(t testing.TB, target transport.Transport, local transport.LocalNode, cause transport.DropCause) bool {
			return provokeDrop(t, in(t).socket(), shared, target, local.Cluster, cause)
		},
		Synctest: true,
	})
}

// flushing is a node whose Close waits for its peers as long as the test runs.
type flushing struct{ *node }

func (f flushing) Close() error {
	if f.tb.Context().Err() != nil {
		quic.SetFlushTimeout(f.Transport, 0)
	}
	return f.node.Close()
}

// This run has no silent addresses, because only timeouts end their tests.
func TestConformanceOnKernelSockets(t *testing.T) {
	testenv.Long(t)
	shared := newAuthority(t, transporttest.Cluster).ca
	h := transporttest.Harness{
		Open: func(t testing.TB, local transport.LocalNode, options transporttest.Options) transport.Transport {
			if options.IPv6 {
				needIPv6(t)
			}
			n := suiteNode(&lab{authority: &authority{tb: t, ca: shared}}, local, options, patient)
			quic.SetFlushTimeout(n.Transport, bounds.MaxDialTimeout)
			return flushing{n}
		},
		ClosedPort:       func(t testing.TB) netip.AddrPort { return closedPort(t, loopback) },
		ClosedPortNotice: transport.NoticeExpired,
		Inject: func(t testing.TB, target transport.Transport, local transport.LocalNode, cause transport.DropCause) bool {
			return provokeDrop(t, listenUDP(t), shared, target, local.Cluster, cause)
		},
		Timeout: testenv.Hung,
	}
	if runtime.GOOS == "linux" {
		h.ClosedPortNotice = transport.NoticeUnreachable
	}
	transporttest.Run(t, h)
}
