package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/transport/tcp"
)

// parseFlags reads flags with spaces between them.
func parseFlags(flags string) (*Settings, error) {
	return Parse("", nil, nil, strings.Fields("node_id=n1 "+flags))
}

const (
	quicFlags = " quic.listen=10.0.0.1:7000 quic.cert_file={node_id}.pem quic.key_file={node_id}.key quic.ca_file=ca.pem "
	tcpFlags  = " tcp.cert_file=t.pem tcp.key_file=t.key tcp.ca_file=t-ca.pem "
	udpFlags  = " udp.listen=10.0.0.2:8000 udp.key_file=keys udp.advertise=192.0.2.2:80 udp.allow=10.0.0.0/8 "
)

func TestTCPInheritsWhatItsSectionLacks(t *testing.T) {
	for _, test := range []struct{ name, flags, want string }{
		{"one changed setting", "transport=tcp quic.allow=10.1.0.0/16 quic.advertise=192.0.2.1:70" + quicFlags, "10.0.0.1:7000 192.0.2.1:70 n1.pem n1.key ca.pem [10.1.0.0/16]"},
		{"beside QUIC", "transport=quic additional_transports=tcp" + quicFlags, "10.0.0.1:7000 n1.pem n1.key ca.pem []"},
		{"beside UDP", "additional_transports=tcp" + udpFlags + tcpFlags, "10.0.0.2:8000 192.0.2.2:80 t.pem t.key t-ca.pem [10.0.0.0/8]"},
		{"beside both", "additional_transports=quic,tcp" + udpFlags + quicFlags, "10.0.0.1:7000 n1.pem n1.key ca.pem [10.0.0.0/8]"},
		{"own settings", "additional_transports=tcp tcp.listen=10.0.0.3:9 tcp.allow=[]" + udpFlags + quicFlags + tcpFlags, "10.0.0.3:9 t.pem t.key t-ca.pem []"},
		{"plaintext", "transport=tcp tcp.insecure=true quic.post_quantum=true" + quicFlags, "10.0.0.1:7000 []"},
		{"nothing to inherit", "transport=tcp" + tcpFlags, "[::]:7946 t.pem t.key t-ca.pem []"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s, err := parseFlags(test.flags)
			if err != nil {
				t.Fatal(err)
			}
			node, err := s.Config()
			if err != nil {
				t.Fatal(err)
			}
			c, ok := node.Transport.(tcp.Config)
			if !ok {
				c = node.AdditionalTransports[len(node.AdditionalTransports)-1].(tcp.Config)
			}
			got := fmt.Sprintln(c.Listen, formatAddress(node.AdvertiseBy["tcp"]), c.CertFile, c.KeyFile, c.CAFile, c.Filter.Allow)
			if !slices.Equal(strings.Fields(got), strings.Fields(test.want)) {
				t.Errorf("got %swant %s", got, test.want)
			}
		})
	}
}

func TestProblemsOfTCP(t *testing.T) {
	for flags, want := range map[string]string{
		"":                                    "tcp.cert_file: is missing: TCP needs a certificate",
		"tcp.post_quantum=true":               "tcp.cert_file: is missing",
		"udp.insecure=true":                   "tcp.cert_file: is missing",
		"tcp.listen=127.0.0.1:1":              "tcp.cert_file: is missing",
		"cluster=it's":                        `hearsay cert node -cluster 'it'\''s' -dir certs -id n1`,
		udpFlags:                              "cannot use the shared key",
		"tcp.cert_file=a tcp.key_file=b":      "tcp.ca_file: is missing",
		"tcp.insecure=perhaps":                "tcp.insecure: ",
		"tcp.insecure=true" + tcpFlags:        "tcp.insecure",
		quicFlags + "quic.dial_timeout=1":     "quic.dial_timeout: 1 has no unit",
		quicFlags + "quic.listen=224.0.0.1:1": "quic.listen: ",
	} {
		_, err := parseFlags("transport=tcp " + flags)
		if all, ok := err.(*Error); !ok || len(all.Problems) != 1 || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v\nwant one problem with %s", flags, err, want)
		}
	}
}

func TestWarningsAboutTCP(t *testing.T) {
	const sidecar = "transport=tcp tcp.insecure=true tcp.listen=127.0.0.1:1 "
	for flags, want := range map[string]string{
		"transport=tcp" + quicFlags:                                              "",
		"transport=tcp quic.keep_alive=10s" + quicFlags:                          "quic.keep_alive: has no effect",
		"transport=tcp" + udpFlags + tcpFlags:                                    "udp.key_file: has no effect",
		"tcp.insecure=true":                                                      "write transport: tcp",
		"additional_transports=tcp tcp.insecure=true udp.insecure=true":          "",
		"additional_transports=tcp tcp.insecure=true" + udpFlags:                 "udp is encrypted, but",
		"transport=tcp additional_transports=quic tcp.insecure=true" + quicFlags: "quic is encrypted, but",
		sidecar + "tcp.allow=127.0.0.0/8":                                        "",
		sidecar + "advertise=10.0.0.1:1 tcp.allow=[]":                            "",
		sidecar + "advertise=10.0.0.1:1 tcp.allow=10.0.0.0/8":                    "tcp.allow: cannot tell peers apart",
		sidecar + "tcp.advertise=10.0.0.1:1 udp.deny=10.0.0.0/8":                 "udp.deny: cannot tell peers apart",
	} {
		s, err := parseFlags(flags)
		if err != nil {
			t.Fatal(err)
		}
		if len(s.Warnings) != min(len(want), 1) || !strings.Contains(fmt.Sprint(s.Warnings), want) {
			t.Errorf("%s: got %v, want %q", flags, s.Warnings, want)
		}
	}
}
