package config

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// nameHost makes the host name a fixed one for the duration of a test.
func nameHost(t *testing.T, name string, err error) {
	t.Helper()
	before := hostname
	hostname = func() (string, error) { return name, err }
	t.Cleanup(func() { hostname = before })
}

func TestEmptyConfigurationIsValid(t *testing.T) {
	nameHost(t, "web-1", nil)
	s, err := Load("", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if s.Node.NodeID != "web-1" || s.Node.Cluster != "hearsay" || s.Transport != "udp" {
		t.Errorf("read %+v", s)
	}
}

// Other hosts can reach a node only with a key, or if its operator chose
// plaintext.
func TestDefaultAddressDependsOnKey(t *testing.T) {
	nameHost(t, "web-1", nil)
	for source, want := range map[string]struct {
		listen   string
		insecure bool
	}{
		"":                                      {"127.0.0.1:7946", false},
		"key_file: keys":                        {"[::]:7946", false},
		"insecure: true":                        {"[::]:7946", true},
		"listen: '[::1]:9'":                     {"[::1]:9", false},
		"listen: 192.0.2.1:9\n  insecure: true": {"192.0.2.1:9", true},
	} {
		s, err := Parse("x.yaml", []byte("udp:\n  "+source+"\n"), nil, nil)
		if err != nil {
			t.Errorf("%q: %v", source, err)
		} else if s.UDP.Listen.String() != want.listen || s.UDP.Insecure != want.insecure {
			t.Errorf("%q: listens on %v, insecure is %v", source, s.UDP.Listen, s.UDP.Insecure)
		}
	}
}

func TestHostNameMustBeUsableAsNodeID(t *testing.T) {
	for _, test := range []struct {
		name string
		err  error
		want string
	}{
		{"localhost", nil, `node_id: is missing, and the host name "localhost" is not unique: give a node ID`},
		{"localhost.localdomain", nil, "is not unique"},
		{"", nil, `the host name "" has 0 bytes`},
		{strings.Repeat("a", 65), nil, "has 65 bytes: give a node ID of 1 to 64 bytes"},
		{"", errors.New("no such call"), "this host has no name (no such call)"},
	} {
		nameHost(t, test.name, test.err)
		_, err := Load("", nil, nil)
		if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%q: got %v, want %s", test.name, err, test.want)
		}
		if _, err := Load("", nil, []string{"node_id=n1"}); err != nil {
			t.Errorf("with a node ID: %v", err)
		}
	}
}

func TestApplicationSharesFile(t *testing.T) {
	nameHost(t, "web-1", nil)
	source := "database: {url: x}\nhearsay:\n  cluster: demo\n  udp: {listen: '127.0.0.1:0'}\nlisten: 80\n"
	s, err := Parse("x.yaml", []byte(source), nil, nil)
	if err != nil || s.Node.Cluster != "demo" || s.UDP.Listen.Port() != 0 {
		t.Errorf("read %+v, %v", s, err)
	}
	_, err = Parse("x.yaml", []byte(strings.Replace(source, "cluster", "clustre", 1)), nil, nil)
	if want := `x.yaml:3: clustre: is not a setting, did you mean "cluster"?`; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

// People write addresses in all of these forms.
func TestAddressesWithoutPort(t *testing.T) {
	nameHost(t, "web-1", nil)
	for Setting, want := range map[string]string{
		"udp.listen=[::]:1":                   "[::]:1",
		"udp.listen=:1":                       "[::]:1",
		"udp.listen=1":                        "[::]:1",
		"udp.listen=::":                       "[::]:7946",
		"udp.listen=[::]":                     "[::]:7946",
		"udp.listen=localhost:1":              "127.0.0.1:1",
		"udp.listen=0.0.0.0":                  "0.0.0.0:7946",
		"udp.listen=10.0.0.5":                 "10.0.0.5:7946",
		"udp.listen=[fd00::7]":                "[fd00::7]:7946",
		"udp.listen=::ffff:10.0.0.5":          "10.0.0.5:7946",
		"advertise=10.0.0.5":                  "10.0.0.5:0",
		"advertise=[fd00::7]":                 "[fd00::7]:0",
		"advertise=fd00::7":                   "[fd00::7]:0",
		"seeds=n1,10.0.0.5,fd00::7,[fd00::8]": "[n1:7946 10.0.0.5:7946 [fd00::7]:7946 [fd00::8]:7946]",
		"seeds=n1:1,fe80::1%eth0,[fd00::8]:2": "[n1:1 [fe80::1%eth0]:7946 [fd00::8]:2]",
	} {
		s, err := Load("", nil, []string{"udp.insecure=true", Setting})
		if err != nil {
			t.Errorf("%s: %v", Setting, err)
			continue
		}
		got := map[string]string{
			"udp.listen": s.UDP.Listen.String(), "advertise": s.Node.Advertise.String(), "seeds": fmt.Sprint(s.Node.Seeds),
		}
		if name, _, _ := strings.Cut(Setting, "="); got[name] != want {
			t.Errorf("%s is read as %s, want %s", Setting, got[name], want)
		}
	}
}
