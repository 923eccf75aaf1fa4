package config

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// migrating is the file of a node that listens on two transports.
const migrating = `
cluster: demo
node_id: n1
transport: quic
additional_transports: [udp]
advertise: 203.0.113.7:9000
udp:
  listen: 127.0.0.1:0
  insecure: true
  advertise: 203.0.113.7:9001
quic:
  listen: 127.0.0.1:0
  cert_file: "{node_id}.pem"
  key_file: "{node_id}.key"
  ca_file: ca.pem
`

func TestNodeListensOnAdditionalTransports(t *testing.T) {
	s, err := Parse("hearsay.yaml", []byte(migrating), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	got, err := s.Config()
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := got.Transport.(quic.Config); !ok || len(got.AdditionalTransports) != 1 {
		t.Fatalf("transport is a %T, the others are %v", got.Transport, got.AdditionalTransports)
	}
	if _, ok := got.AdditionalTransports[0].(udp.Config); !ok {
		t.Errorf("the additional transport is a %T", got.AdditionalTransports[0])
	}
	if want := netip.MustParseAddrPort("203.0.113.7:9001"); len(got.AdvertiseBy) != 1 || got.AdvertiseBy["udp"] != want {
		t.Errorf("the advertised addresses are %v", got.AdvertiseBy)
	}
}

// A migration changes transport and additional_transports only. The sections
// stay.
func TestOnlyUsedTransportsAreAdvertised(t *testing.T) {
	s, err := Parse("hearsay.yaml", []byte(migrating), nil, []string{"additional_transports="})
	if err != nil {
		t.Fatal(err)
	}
	got, err := s.Config()
	if err != nil {
		t.Fatal(err)
	}
	if len(got.AdditionalTransports) != 0 || len(got.AdvertiseBy) != 0 {
		t.Errorf("a node on QUIC alone has the transports %v and advertises %v", got.AdditionalTransports, got.AdvertiseBy)
	}
}

func TestProblemsOfSeveralTransports(t *testing.T) {
	for _, test := range []struct{ before, after, want string }{
		{"additional_transports: [udp]", "additional_transports: [quic]", `hearsay.yaml:5: additional_transports: repeats "quic": remove it`},
		{"additional_transports: [udp]", "additional_transports: [udp, udp]", `hearsay.yaml:5: additional_transports: repeats "udp": remove it`},
		{"additional_transports: [udp]", "additional_transports: [memory]", `hearsay.yaml:5: additional_transports: entry 1: "memory" is not one of udp, quic`},
		{"additional_transports: [udp]", "additional_transports: {udp: true}", `hearsay.yaml:5: additional_transports: is a section: write a list`},
		{"127.0.0.1:0\n  insecure: true\n", "0.0.0.0:0\n", `hearsay.yaml: udp.key_file: is not set`},
		{"203.0.113.7:9001", "0.0.0.0:9001", `hearsay.yaml:10: udp.advertise: "0.0.0.0:9001" is not the address of one node`},
		{"  ca_file: ca.pem\n", "", `hearsay.yaml: quic.ca_file: is missing`},
	} {
		if !strings.Contains(migrating, test.before) {
			t.Fatalf("the file has no %q", test.before)
		}
		_, err := Parse("hearsay.yaml", []byte(strings.Replace(migrating, test.before, test.after, 1)), nil, nil)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%q for %q:\n got %v\nwant %s", test.after, test.before, err, test.want)
		}
	}
}
