package tcp

import (
	"net/netip"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// On Linux, the host has all of 127.0.0.0/8, and sends from 127.0.0.1.
func TestDialComesFromTheSourceThatThePeerAdmits(t *testing.T) {
	testenv.Kernel(t)
	l := &lab{TB: t, ca: newAuthority(t)}
	second := netip.MustParseAddr("127.0.0.101")
	for _, admitted := range []netip.Addr{second, loopback} {
		a := l.open("a", advertises(netip.AddrPortFrom(second, 1)), func(s *setup) { s.Listen = netip.MustParseAddrPort("0.0.0.0:0") })
		b := l.open("b", func(s *setup) { s.Filter.Allow = []netip.Prefix{netip.PrefixFrom(admitted, 32)} })
		testenv.Eventually(t, "a handshake succeeds", func() bool { // on a slow machine, the other source can win
			d, err := a.dialSocket(t.Context(), b.address, a.newHello(flagDialBack, 0))
			return err == nil && addrPort(d.socket.raw.LocalAddr()).Addr() == admitted
		})
	}
}

func TestFilterRemembersWhatItHasDropped(t *testing.T) {
	testenv.Kernel(t)
	l := &lab{TB: t, isInsecure: true}
	a := l.open("a")
	b := l.open("b", func(s *setup) { s.Filter.Deny = []netip.Prefix{netip.PrefixFrom(loopback, 32)} })
	_, err := a.dialSocket(t.Context(), b.address, a.newHello(0, 1))
	if got := b.Info().LastFiltered; err == nil || got != loopback {
		t.Errorf("the dial ends with %v, and the peer has dropped %v", err, got)
	}
}
