package config

import (
	"strings"
	"testing"
)

// problems are invalid configurations with their problems in order. A line that
// ends in … is a prefix.
var problems = []struct {
	name, source   string
	environ, flags []string
	want           string
}{
	{name: "everything at once", source: `
cluster: ""
node_id: n1
transprot: udp
probe_interval: 5
gossip_interval: 1h
zone: 7
seeds: one.example.com
udp:
  listen: 79.46
  insecure: yes
  max_datagram_bytes: 511
  read_buffer_bytes: lots
  listen: 127.0.0.1:0
quic: 3
memory:
  loss: 1.5
  latency: -1s
`, environ: []string{"HEARSAY_UDP_SEND_QUEUE=0", "HEARSAY_CLUSTR=x", "HEARSAY_PORT=tcp://10.0.0.1:80"},
		flags: []string{"-capacity", "zone", "memroy.loss=1", "quic.idle_timeout=3h"},
		want: `
x.yaml:2: cluster: "" has 0 bytes: give 1 to 64
x.yaml:4: transprot: is not a setting, did you mean "transport"?
x.yaml:5: probe_interval: 5 has no unit: write 5s or 5ms
x.yaml:6: gossip_interval: 1h is out of range: give 1ms to 1m
x.yaml:10: udp.listen: "79.46" is not an IP address …
x.yaml:12: udp.max_datagram_bytes: 511 is out of range: give 512 to 1400
x.yaml:13: udp.read_buffer_bytes: "lots" is not a number of bytes: write it like 1160, 64KiB or 4MiB
x.yaml:14: udp.listen: is set twice, first on line 10: keep one
x.yaml:15: quic: is a number: write settings as …
x.yaml:17: memory.loss: 1.5 is out of range: give 0 to 1
x.yaml:18: memory.latency: -1s is out of range: give 0s to 1m
environment: HEARSAY_UDP_SEND_QUEUE: 0 is out of range: give 1 to 65536
environment: HEARSAY_CLUSTR: is not a setting, did you mean HEARSAY_CLUSTER?
flag: -capacity: is a flag among the settings: put all flags before the arguments of the form SETTING=VALUE
flag: zone: has no value: write it like cluster=demo
flag: memroy.loss: is not a setting, did you mean "memory.loss"?
flag: quic.idle_timeout: 3h is out of range: give 1s to 2h`},

	{name: "no keys", source: "udp:\n  listen: 0.0.0.0:0\n", want: `
x.yaml: udp.key_file: is not set: no key: give the file with the cluster's keys, …`},

	{name: "plaintext is refused", source: "udp:\n  insecure: false\n", want: `
x.yaml: udp.key_file: is not set: no key: …`},

	{name: "keys and plaintext", source: minimal["udp"] + "  key_file: keys\n", want: `
x.yaml:7: udp.insecure: is set and there are keys: …`},

	{name: "a step from plaintext to sealed datagrams without keys", source: minimal["udp"] + "  plaintext: accept\n", want: `
x.yaml:8: udp.plaintext: is set without keys: …`},

	{name: "an unknown step", source: minimal["udp"] + "  plaintext: allow\n", want: `
x.yaml:8: udp.plaintext: "allow" …`},

	{name: "a transport whose section is missing", source: "cluster: demo\nnode_id: n1\ntransport: quic\n", want: `
x.yaml: quic.cert_file: is missing: QUIC needs a certificate for each node. …

hearsay cert ca …
hearsay cert node …

Then add:

tls.ca_file: certs/ca.pem
tls.cert_file: certs/{node_id}.pem
tls.key_file: certs/{node_id}.key`},

	{name: "contradictory settings", source: `cluster: demo
node_id: n1
probe_interval: 100ms
gossip_interval: 200ms
transport: udp
udp:
  insecure: true
  listen: 127.0.0.1:0
  max_datagram_bytes: 1400
  receive_max_bytes: 1000
`, want: `
x.yaml:4: gossip_interval: …
x.yaml:10: udp.receive_max_bytes: is 1000: give 1400 to 9000`},

	{name: "wrong types", source: `cluster: [demo]
node_id: {id: n1}
transport: udp
advertise: null
seeds: [a:1, 2, [b:3]]
udp:
  listen: ""
  insecure: "true"
  deny: [10.0.0.1/8, 2001:db8::1, ten]
  send_queue: 1.5
`, want: `
x.yaml:1: cluster: is a list: give one value (text)
x.yaml:2: node_id: is a section: give one value (text)
x.yaml:4: advertise: has no value: give one, or remove the line
x.yaml:5: seeds: entry 3 is a list: give one value (list of host:port)
x.yaml:7: udp.listen: "" is not an IP address with a port: write it like …
x.yaml:9: udp.deny: entry 1: "10.0.0.1/8" has bits set beyond its length: write 10.0.0.0/8
x.yaml:10: udp.send_queue: "1.5" is not a whole number: give 1 to 65536`},

	{name: "a setting in the wrong place", source: minimal["memory"] + "ca_file: ca.pem\n? [a, b]\n: c\n", want: `
x.yaml:5: ca_file: is not a setting here, did you mean quic.ca_file or tcp.ca_file or tls.ca_file?
x.yaml:6: a key is a list: write a name`},

	{name: "seed for seeds", source: minimal["memory"] + "seed: [a:1]\nlatency: 1ms\n", want: `
x.yaml:5: seed: is not a setting, did you mean "seeds"?
x.yaml:6: latency: is not a setting here, did you mean memory.latency?`},

	{name: "not YAML", source: "cluster: demo\n\tnode_id: n1\n", want: `
x.yaml:2: not YAML: found a tab character that violates indentation: …`},

	{name: "variables that no transport would use", source: minimal["memory"], environ: []string{"HEARSAY_LISTEN=http://web", "HEARSAY_DATADIR=x"}, want: `
environment: HEARSAY_LISTEN: "http://web" is not an IP address …
environment: HEARSAY_DATADIR: is not a setting, did you mean HEARSAY_DATA_DIR?`},

	{name: "two documents", source: minimal["memory"] + "---\nzone: a\n", want: `
x.yaml:5: a second YAML document begins: keep one`},

	{name: "a list", source: "- cluster\n", want: `
x.yaml:1: is a list: write settings as …`},

	{name: "addresses and seeds", source: minimal["memory"] + "advertise: 0.0.0.0:1\nseeds: ['192.0.2.1', 'udp/192.0.2.1:1', ':1', 'b:http']\nmemory: {address: '192.0.2.1:0'}\n", want: `
x.yaml:5: advertise: is 0.0.0.0:1: give an address that other nodes can reach …
x.yaml:6: seeds: entry 2: "udp/192.0.2.1:1" has no valid host: write it like …
x.yaml:7: memory.address: "192.0.2.1:0" has port 0: give the port at which other nodes reach this node`},
}

func TestProblems(t *testing.T) {
	for _, test := range problems {
		t.Run(test.name, func(t *testing.T) {
			s, err := Parse("x.yaml", []byte(test.source), test.environ, test.flags)
			if err == nil {
				t.Fatalf("accepted: %+v", s)
			}
			if s != nil {
				t.Error("Parse returns settings and an error")
			}
			got, want := strings.Split(err.Error(), "\n"), strings.Split(strings.TrimPrefix(test.want, "\n"), "\n")
			for i := range max(len(got), len(want)) {
				switch {
				case i >= len(got):
					t.Errorf("missing: %s", want[i])
				case i >= len(want):
					t.Errorf("unexpected: %s", got[i])
				case !matches(got[i], want[i]):
					t.Errorf("got  %s\nwant %s", got[i], want[i])
				}
			}
		})
	}
}

// matches compares a line with a wanted one, which may be a prefix.
func matches(got, want string) bool {
	if prefix, isPrefix := strings.CutSuffix(want, "…"); isPrefix {
		return strings.HasPrefix(got, strings.TrimSpace(prefix))
	}
	return got == want
}

func TestValidFiles(t *testing.T) {
	for name, source := range map[string]string{
		"a section whose lines are commented out": minimal["memory"] + "udp:\n#  listen: x\n",
		"the section of another transport":        minimal["memory"] + "udp:\n  max_datagram_bytes: 1KiB\n",
		"an alias":                                minimal["memory"] + "udp:\n  allow: &net [10.0.0.0/8]\nquic:\n  allow: *net\n",
		"an empty list":                           minimal["memory"] + "seeds: []\n",
		"an IPv6 seed":                            minimal["memory"] + "seeds: ['[2001:db8::1]:7946']\n",
		"a text in block form":                    minimal["memory"] + "zone: |-\n  eu\n",
	} {
		if _, err := Parse("x.yaml", []byte(strings.TrimPrefix(source, "\n")), nil, nil); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestFileSizeIsLimited(t *testing.T) {
	_, err := Parse("x.yaml", []byte(strings.Repeat("#", maxFileBytes+1)), nil, nil)
	if err == nil || !strings.Contains(err.Error(), "this is not a configuration file") {
		t.Errorf("got %v", err)
	}
}

func FuzzParse(f *testing.F) {
	for _, source := range minimal {
		f.Add([]byte(source), "HEARSAY_ZONE=a", "probe_interval=1s")
	}
	for _, test := range problems {
		f.Add([]byte(test.source), strings.Join(test.environ, "\n"), strings.Join(test.flags, "\n"))
	}
	f.Fuzz(func(t *testing.T, source []byte, environ, flag string) {
		s, err := Parse("x.yaml", source, strings.Split(environ, "\n"), []string{flag})
		if (s == nil) == (err == nil) {
			t.Fatalf("settings %v with error %v", s, err)
		}
		if err == nil {
			if _, err := s.opener(s.Transport); err != nil {
				t.Errorf("valid settings are refused: %v", err)
			}
		}
	})
}
