package config

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/transport/quic"
)

const (
	tlsLine      = "tls: {ca_file: ca.pem, cert_file: '{node_id}.pem', key_file: '{node_id}.key'}\n"
	anyTransport = "listen: 10.0.0.1:7000\n" + tlsLine + "udp: {key_file: keys}\n"
)

// parseWords reads an agent's file x.yaml, and its variables and flags with spaces between them.
func parseWords(file, words string) (*Settings, error) {
	flags := slices.DeleteFunc(strings.Fields("node_id=n1 "+words), func(word string) bool { return strings.HasPrefix(word, variablePrefix) })
	return parse(func() []Setting { return []Setting{} }, oneFile("x.yaml", []byte(file+"\n#")), strings.Fields(words), flags)
}

func TestTransportsInheritCommonSettings(t *testing.T) {
	const sections = tlsLine + "udp: {key_file: keys, listen: 1}\nquic: {listen: 2}"
	for _, test := range []struct{ file, words, want, warning string }{
		{anyTransport, "transport=udp", "udp.listen=10.0.0.1:7000 udp.key_file=keys udp.insecure=false", ""},
		{anyTransport, "transport=quic", "quic.listen=10.0.0.1:7000 quic.cert_file=n1.pem quic.key_file=n1.key quic.ca_file=ca.pem", ""},
		{anyTransport, "transport=tcp", "tcp.listen=10.0.0.1:7000 tcp.cert_file=n1.pem tcp.key_file=n1.key tcp.ca_file=ca.pem", ""},
		{anyTransport, "transport=memory", "transport=memory", ""},
		{anyTransport, "transport=quic HEARSAY_LISTEN=9 HEARSAY_TLS_CRL_FILE=crl", "quic.listen=[::]:9 quic.crl_file=crl", ""},
		{anyTransport, "additional_transports=tcp tls.reload_interval=7s tls.post_quantum=true",
			"udp.reload_interval=10s tcp.reload_interval=7s tcp.post_quantum=true", ""},
		{anyTransport, "transport=quic udp.allow=10.0.0.0/8", "quic.allow=[]", "udp.allow: the settings of udp have no effect"},

		// The defaults.
		{tlsLine, "transport=quic additional_transports=tcp", "quic.listen=[::]:7946 tcp.listen=[::]:7946", ""},
		{tlsLine, "transport=tcp additional_transports=udp udp.key_file=keys", "udp.listen=[::]:7946", ""},

		// A section overrides them for its own transport.
		{anyTransport, "additional_transports=quic,tcp quic.listen=2 quic.ca_file=q quic.advertise=192.0.2.1:2 udp.advertise=192.0.2.1:1",
			"quic.listen=[::]:2 quic.ca_file=q quic.key_file=n1.key tcp.listen=10.0.0.1:7000 tcp.ca_file=ca.pem tcp.advertise=192.0.2.1:1", ""},
		{"udp.listen: localhost:1", "listen=localhost:2", "udp.listen=127.0.0.1:1", "listen: has no effect, because udp.listen (from x.yaml:1)"},
		{tlsLine + "quic.ca_file: q", "transport=quic tls.ca_file=t", "quic.ca_file=q", "tls.ca_file: has no effect"},
		{anyTransport, "tls.key_file=other", "udp.key_file=keys", ""},

		// Plaintext.
		{"", "listen=127.0.0.1:7947", "udp.listen=127.0.0.1:7947 udp.insecure=false", ""},
		{tlsLine, "listen=127.0.0.1:7947", "udp.insecure=false", ""},
		{tlsLine, "", "udp.listen=127.0.0.1:7946", "reaches only this host"},
		{tlsLine, "udp.insecure=true", "udp.listen=[::]:7946", "runs in plaintext"},
		{anyTransport, "udp.plaintext=send", "udp.plaintext=send", "accepts plaintext"},
		{anyTransport, "transport=tcp tcp.insecure=true", "tcp.insecure=true", "does not protect TCP"},

		// Settings of another program.
		{"listen: 80\ntls: {cert_file: web.pem}\nhearsay: {cluster: a}", "", "udp.listen=127.0.0.1:7946", ""},

		// The agent's flag.
		{anyTransport, "-listen=9 additional_transports=tcp", "udp.listen=[::]:9 tcp.listen=[::]:9", ""},
		{anyTransport, "-listen=9 transport=tcp additional_transports=quic", "quic.listen=[::]:9 tcp.listen=[::]:9", ""},
		{anyTransport, "-listen=9 additional_transports=quic", "udp.listen=[::]:9 quic.listen=10.0.0.1:7000", ""},
		{sections, "-listen=9 transport=quic additional_transports=tcp", "quic.listen=[::]:9 tcp.listen=[::]:9", ""},
		{sections, "-listen=9 transport=quic additional_transports=udp,tcp", "udp.listen=[::]:9 quic.listen=[::]:2 tcp.listen=[::]:2", ""},
		{tlsLine + "tcp.listen: 3", "-listen=9 transport=tcp", "tcp.listen=[::]:9", ""},
		{tlsLine + "quic: {listen: 2, advertise: 192.0.2.1}", "-listen=9 transport=tcp", "tcp.listen=[::]:9 tcp.advertise=192.0.2.1:0", ""},
	} {
		s, err := parseWords(test.file, test.words)
		if err != nil {
			t.Errorf("%+v: %v", test, err)
			continue
		}
		got := make(map[string]string)
		for _, v := range s.Values() {
			got[v.Key] = strings.Trim(v.Text, `"`)
		}
		for pair := range strings.FieldsSeq(test.want) {
			if key, want, _ := strings.Cut(pair, "="); got[key] != want {
				t.Errorf("%+v: %s is %s", test, key, got[key])
			}
		}
		if len(s.Warnings) != min(len(test.warning), 1) || !strings.Contains(fmt.Sprint(s.Warnings), test.warning) {
			t.Errorf("%+v: warnings %v", test, s.Warnings)
		}
	}
}

func TestProblemsOfCommonSettingsAreReportedOnceAsWritten(t *testing.T) {
	const both = "transport=quic additional_transports=tcp "
	for _, test := range []struct{ file, words, want string }{
		{"listen: web:1", "", `x.yaml:1: listen: "web:1" is not`},
		{"listen: 224.0.0.1\n" + tlsLine, both, "x.yaml:1: listen: "},
		{tlsLine, both + "HEARSAY_LISTEN=web", "environment: HEARSAY_LISTEN: "},
		{"tls: {cert_file: a, key_file: b}", both, "x.yaml: tls.ca_file: is missing"},
		{"tls: {cert_file: a, key_file: b, ca_file: ''}", both, "x.yaml:1: tls.ca_file: the name is empty"},
		{"tls: {cert_fiel: a}", "", `did you mean "cert_file"`},
		{"tls: true", "", "x.yaml:1: tls: is true or false"},
		{"", both, "-set tls.ca_file=certs/ca.pem"},
		{"listen: 7946", "", "udp.key_file: is not set"},
		{tlsLine, "listen=10.0.0.1", "UDP cannot use the certificates"},
		{tlsLine, "transport=tcp additional_transports=udp", "UDP cannot use the certificates"},
	} {
		_, err := parseWords(test.file, test.words)
		if all, ok := err.(*Error); !ok || len(all.Problems) != 1 || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}

func TestRemedyForUDPAndQUICOnOnePortWorksWhenPasted(t *testing.T) {
	for _, lines := range []string{
		"additional_transports: [quic]",
		"additional_transports: [quic]\nlisten: '[::1]:65535'",
		"additional_transports: [udp]\ntransport: quic",
		"additional_transports: [udp]\ntransport: quic\nquic.listen: 0.0.0.0",
	} {
		file := tlsLine + "udp.key_file: keys\n" + lines + "\n"
		_, err := parseWords(file, "")
		_, remedy, ok := strings.Cut(fmt.Sprint(err), "its own UDP port: add ")
		if !ok {
			t.Errorf("%s: got %v", lines, err)
		} else if s, err := parseWords(file+remedy, ""); err != nil || s.UDP.Listen.Port() == s.QUIC.Listen.Port() {
			t.Errorf("%s with %s: %v", lines, remedy, err)
		}
	}
}

func TestCommonSettingsOfADirectoryServeATransportChosenAfterLoad(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{"a.yaml": anyTransport, "tls.yaml": "listen: 10.0.0.2\ntls.ca_file: new.pem"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s, err := Load(dir, nil, []string{"node_id=n1"})
	if err != nil {
		t.Fatal(err)
	}
	s.Transport, s.Node.NodeID = "quic", "n2"
	node, err := s.Config()
	if err != nil {
		t.Fatal(err)
	}
	c := node.Transport.(quic.Config)
	if c.Listen != netip.MustParseAddrPort("10.0.0.2:7946") || c.CAFile != filepath.Join(dir, "new.pem") || c.CertFile != filepath.Join(dir, "n2.pem") {
		t.Errorf("%+v", c)
	}
}
