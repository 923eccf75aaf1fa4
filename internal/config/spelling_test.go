package config

import (
	"bytes"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// outcome returns all that a configuration sets, or its error.
func outcome(source string, environ, flags []string) string {
	s, err := Parse("node.yaml", []byte(source), environ, flags)
	if err != nil {
		return "error: " + err.Error()
	}
	return fmt.Sprintf("%+v %+v %+v %v %v", s.Node, s.UDP, s.Memory, s.Transport, s.AdditionalTransports)
}

// inEachSource returns the outcomes of a value in a file, a variable and a flag.
func inEachSource(key, value string) []string {
	const base = "node_id: n1\nudp: {insecure: true}\n"
	return []string{
		outcome(base+key+": "+value+"\n", nil, nil),
		outcome(base, []string{Setting{key: key}.variable() + "=" + value}, nil),
		outcome(base, nil, []string{key + "=" + value}),
	}
}

func TestSpellingsHaveOneResultInAllSources(t *testing.T) {
	testenv.Slow(t)
	for _, line := range []string{
		`probe_interval|1500ms|1.5s|1.5 s|1.5S|1.5 Seconds|1s 500ms|PT1.5S|"1.5s"|1.5` + " sec\r",
		`tombstone_retention|168h|7d|1 week|P7D|6 days 24 hours`,
		`state_budget|1572864|1536KiB|1.5 MiB|1.5mi|1_572_864|1572864 B|1572864.0|'1572864'`,
		`udp.send_queue|1000|"1000"|1_000|1e3|1000.0|+1000|01000`,
		`memory.loss|0.05|.05|5%|5 %|5e-2`,
		`takeover|true|True|TRUE|yes|On|1|"true"`,
		`takeover|false|NO|off|0`,
		`transport|memory|Memory|"MEMORY"`,
		`app_version|1.10`,
		`udp.listen|"[2001:db8::1]:7946"|"[2001:DB8::1]"|2001:db8::1`,
		`udp.listen|7946|:7946|"*:7946"`,
		`udp.listen|"[::]:7946"|"::"|"[::]"`,
		`advertise|127.0.0.1:7|LocalHost:7`,
		`seeds|["a:7946", "[fd00::7]:7"]|a,[fd00::7]:7|a [fd00::7]:7|"a; [fd00::7]:7"|['a', '[fd00::7]:7']`,
		`udp.allow|[10.0.0.0/8, ::1]|10.0.0.0/8 ::1/128|"10.0.0.0/8, ::1"`,
		`roles|[web, db]|web,db|web, db,|["web","db"]`,
		`labels|{rack: 007, eu: true}|rack=007,eu=true|{"rack":"007","eu":"true"}|[rack=007, eu=true]`,
	} {
		values := strings.Split(line, "|")
		want := inEachSource(values[0], values[1])[2]
		for _, value := range values[1:] {
			for source, got := range inEachSource(values[0], value) {
				if got != want || strings.HasPrefix(got, "error") {
					t.Errorf("%s: %s in source %d:\n%s\nwant\n%s", values[0], value, source, got, want)
				}
			}
		}
	}
}

func TestAmbiguousValuesGetFormsThatWork(t *testing.T) {
	for _, line := range []string{
		"probe_interval|30|30s or 30ms", "probe_interval|“1.5s”|1.5s", "probe_interval|1 500 ms|1.5s", "probe_interval|1 5s|100ms", "tombstone_retention|5M|5m",
		"state_memory|64MB|64MiB or 64000000", "state_budget|1.5 k|1.5KiB or 1500", "udp.send_queue|1,500|1500",
		"udp.send_queue|1.000|1000", `udp.listen|udp://[::1]:7946|192.0.2.1:7946 or "[2001:db8::1]:7946"`,
	} {
		parts := strings.Split(line, "|")
		for _, got := range inEachSource(parts[0], parts[1]) {
			if !strings.HasPrefix(got, "error") || !strings.Contains(got, parts[2]) {
				t.Errorf("%s: %s", line, got)
			}
		}
		for form := range strings.SplitSeq(parts[2], " or ") {
			if got := strings.Join(inEachSource(parts[0], form), "\n"); strings.Contains(got, "error") {
				t.Errorf("%s: %s", form, got)
			}
		}
	}
}

func TestCommasInNumbersAreRefused(t *testing.T) {
	for key, value := range map[string]string{
		"probe_interval": "1,5s", "tombstone_retention": "1h 1,500s", "state_budget": "1,5MiB", "memory.loss": "0,05", "udp.send_queue": "1,0",
	} {
		for _, got := range inEachSource(key, value) {
			if !strings.Contains(got, "has a comma") {
				t.Errorf("%s: %s: %s", key, value, got)
			}
		}
	}
}

func TestOverridesAreNotReadAsSomethingElse(t *testing.T) {
	for pair, want := range map[string]string{
		`data_dir="/data"`: "write /data", "data_dir=/data ": "write /data", "udp.key_file=“keys”": "write keys",
		"roles=[a, b": "is not YAML or JSON", "roles=[a, [b]]": "entry 2 is a list", "labels={a: \"b\u0085c\"}": "is not YAML or JSON",
		"seeds=a\u200cb": `Seeds:[a` + "\u200c" + `b:7946]`, "udp.listen=[2001:db8::1]:7": "Listen:[2001:db8::1]:7 ",
		"seeds=[a, [fd00::7]:7]": "Seeds:[a:7946 [fd00::7]:7]", "udp.listen=::": "Listen:[::]:7946 ",
	} {
		key, value, _ := strings.Cut(pair, "=")
		for _, got := range inEachSource(key, value)[1:] {
			if !strings.Contains(got, want) {
				t.Errorf("%q: %s, want %q", pair, got, want)
			}
		}
	}
}

func TestZoneOfAnAddressDoesNotSwallowItsPort(t *testing.T) {
	for value, want := range map[string]string{
		"[fe80::1%eth0]:7000": "[fe80::1%eth0]:7000", "[fe80::1%eth0]": "[fe80::1%eth0]:7946", "fe80::1%eth0": "[fe80::1%eth0]:7946",
	} {
		for key, form := range map[string]string{"udp.listen": "Listen:%s ", "seeds": "Seeds:[%s] "} {
			for _, got := range inEachSource(key, strconv.Quote(value)) {
				if !strings.Contains(got, fmt.Sprintf(form, want)) {
					t.Errorf("%s: %s: %s", key, value, got)
				}
			}
		}
	}
}

func TestLeftoversOfTemplatesAndOtherLayoutsAreNamed(t *testing.T) {
	for source, want := range map[string]string{
		"zone: {{ zone }}":                     ":1: zone: " + unrendered,
		"seeds:\n  - {{ .Values.seed }}":       ":1: seeds: " + unrendered,
		"zone: a\nadvertise: {{ ip }}:7946":    ":2: not YAML",
		"zone: a\n{% if a %}\ncluster: a":      ":2: not YAML",
		`seeds: ""`:                            "write [] for none",
		"labels:\n  - rack: a":                 "without a dash",
		"seeds:\n  - 192.0.2.1: 7946":          "without a space",
		"seeds:\n  - {host: a, port: 7946}":    "like `- 192.0.2.1:7946`",
		"zone: a\nadvertise: 192.0.2.1: 7946 ": ":2: not YAML",
	} {
		if got := outcome(source, nil, nil); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %q", source, got, want)
		}
	}
}

func TestSettingsWithoutTheirEffectAreLoggedOnce(t *testing.T) {
	for source, want := range map[string]string{
		"quic:\n  listen: 7947\n  ca_file: ca":            "node.yaml:2: quic.listen: the settings of quic have no effect, because the node runs over udp: to use them, write transport: quic",
		"zone: ${ZONE}":                                   "placeholders are not expanded",
		"cluster: “prod”":                                 "without them, write prod",
		"seeds: [10.0.0.256]":                             "neither a host name",
		"hearsay:\ncluster: prod":                         "indent the settings",
		"roles: ['\"a']":                                  "is one entry",
		"udp.listen: localhost\nudp: {listen: localhost}": "replaces the value on line 1",
		"advertise: fd00::1:7946":                         "[fd00::1]:7946",
		"":                                                "is empty",
		"udp: {listen: localhost}":                        "",
	} {
		s, err := Parse("node.yaml", []byte(source), nil, []string{"node_id=n1"})
		if err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		s.Node.Logger = slog.New(slog.NewTextHandler(&log, nil))
		for range 2 {
			if _, err := s.Config(); err != nil {
				t.Fatal(err)
			}
		}
		if strings.Count(log.String(), "WARN") != min(len(want), 1) || !strings.Contains(log.String(), want) {
			t.Errorf("%q logs %s, want %q", source, &log, want)
		}
	}
}
