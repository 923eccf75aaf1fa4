package settings

import (
	"net/netip"
	"strings"
	"testing"
)

func TestNetworks(t *testing.T) {
	for _, c := range []struct{ network, inside, outside string }{
		{"private", "10.0.0.1 172.17.0.2 192.168.1.1 100.64.0.1 169.254.1.1 fd00::1 fe80::1", "192.0.2.1 172.32.0.1 100.128.0.1 2001:db8::1"},
		{"192.0.2.7", "192.0.2.7", "192.0.2.8 10.0.0.1"},
		{"::ffff:192.0.2.0/120", "192.0.2.7", "192.0.3.7"},
	} {
		n, err := parseNetwork(c.network)
		if err != nil {
			t.Fatal(err)
		}
		for addresses, want := range map[string]bool{c.inside: true, c.outside: false} {
			for ip := range strings.FieldsSeq(addresses) {
				if n.Contains(netip.MustParseAddr(ip)) != want {
					t.Errorf("%v contains %s: %v", n, ip, !want)
				}
			}
		}
	}
}
