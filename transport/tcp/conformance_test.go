package tcp

import (
	"net"
	"net/netip"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

func harness(template lab) transporttest.Harness {
	in := func(t testing.TB) *lab {
		l := template
		l.TB = t
		return &l
	}
	return transporttest.Harness{
		Open: func(t testing.TB, local transport.LocalNode, options transporttest.Options) transport.Transport {
			return in(t).open(local.NodeID, func(s *setup) {
				s.LocalNode, s.Filter, s.Listen = local, options.Filter, options.Listen
				if options.IPv6 {
					s.Listen = netip.AddrPortFrom(netip.IPv6Loopback(), 0)
				}
			})
		},
		ClosedPort:       func(testing.TB) netip.AddrPort { return netip.AddrPortFrom(loopback, 1) },
		ClosedPortNotice: transport.NoticeUnreachable,
		SilentAddress:    func(t testing.TB) netip.AddrPort { return addrPort(in(t).listen(netip.AddrPort{}).Addr()) },
		Inject: func(t testing.TB, target transport.Transport, _ transport.LocalNode, cause transport.DropCause) bool {
			return in(t).provokeDrop(target.Info().LocalAddr, cause)
		},
		// crypto/tls allocates for each read, and memnet for each deadline.
		ZeroAlloc: template.memnet == nil && template.isInsecure,
		Synctest:  template.memnet != nil,
	}
}

func (l *lab) provokeDrop(to netip.AddrPort, cause transport.DropCause) bool {
	refused := func(change func(*setup)) {
		if _, err := l.open("x", change).Dial(l.Context(), to); err == nil {
			l.Fatal("the handshake has succeeded")
		}
	}
	switch cause {
	case transport.DropMalformed:
		l.check(l.open("x").socketTo(to).send(frameEnvelope, []byte{0xff}))
	case transport.DropOversize:
		_, err := l.open("x").socketTo(to).stream.Write(appendHeader(nil, frameEnvelope, maxEnvelopeBytes+1))
		l.check(err)
	case transport.DropWrongCluster:
		refused(func(s *setup) { s.Cluster = "other" })
	case transport.DropVersion:
		refused(func(s *setup) { s.WireMin, s.WireMax = 9, 9 })
	case transport.DropUnauthenticated:
		refused(func(s *setup) { s.Insecure = !s.Insecure })
	default:
		return false // TLS refuses replays
	}
	return true
}

func TestConformance(t *testing.T) {
	var ca *devca.Authority
	testenv.Virtual(t, func(t *testing.T) { ca = newAuthority(t) }) // valid in every bubble
	t.Run("TLS", func(t *testing.T) { transporttest.Run(t, harness(lab{memnet: new(memnet.Network), ca: ca})) })
	t.Run("plaintext", func(t *testing.T) {
		transporttest.Run(t, harness(lab{memnet: new(memnet.Network), ca: ca, isInsecure: true}))
	})
}

// This run has no silent addresses, because only timeouts end their tests.
func TestConformanceOnKernelSockets(t *testing.T) {
	testenv.Long(t)
	for name, isInsecure := range map[string]bool{"TLS": false, "plaintext": true} {
		h := harness(lab{ca: newAuthority(t), isInsecure: isInsecure})
		h.SilentAddress, h.Timeout = nil, testenv.Hung
		h.ClosedPort = func(t testing.TB) netip.AddrPort { // a connection holds it, so that no other program gets it
			l := &lab{TB: t}
			conn, err := net.Dial("tcp", l.listen(netip.AddrPort{}).Addr().String())
			l.check(err)
			t.Cleanup(func() { conn.Close() })
			return addrPort(conn.LocalAddr())
		}
		t.Run(name, func(t *testing.T) { transporttest.Run(t, h) })
	}
}
