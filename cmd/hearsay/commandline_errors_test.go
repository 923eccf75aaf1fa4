package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// goName matches a package prefix or the name of a Go field or function.
var goName = regexp.MustCompile(`(: |\n)(hearsay|admin|membership|clusterstate|discovery|udp|quic|flag): |strconv|Config\.|` +
	` ([A-Z][a-z]{2,}[A-Z]\w+|CAFile|Seeds|Resolver|Insecure|Plaintext|Listen|Roles|Services|Transport)\b`)

// requirePlainError runs a command line whose error must contain want, and no Go names.
func (h host) requirePlainError(t *testing.T, line, want string) {
	t.Helper()
	code, _, errs := h.invoke(t, strings.Fields(strings.ReplaceAll(line, "LONG", strings.Repeat("x", 300)))...)
	if code == exitDone || !strings.Contains(errs, want) || goName.MatchString(errs) {
		t.Errorf("hearsay %s: exit code %d, want a failure with %q and without Go names:\n%s", line, code, want, errs)
	}
}

func TestErrorsNameSettingsAsTyped(t *testing.T) {
	testenv.Kernel(t)
	t.Chdir(t.TempDir())
	for name, content := range map[string]string{
		"junk":       "junk",
		"key.yaml":   "{node_id: n1, seeds: [127.0.0.1:1], udp: {key_file: junk, listen: '127.0.0.1:0'}}",
		"agent.yaml": "agent: {read_only: x}",
		"quic.yaml":  "{transport: quic, quic: {listen: '127.0.0.1:0', cert_file: junk, key_file: junk, ca_file: junk}}",
	} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const (
		check = "agent -id n1 -check "
		start = "agent -id n1 -admin tcp://127.0.0.1:0 -listen 127.0.0.1:0 "
	)
	for _, test := range []struct{ env, line, want string }{
		{"", check + "-id LONG", "agent: -id: "},
		{"", check + "-listen x", "agent: -listen: "},
		{"", check + "-set udp.listen=x", "agent: -set udp.listen: "},
		{"", check + "-set nodeId=LONG", "agent: -set nodeId: "},
		{"HEARSAY_UDP_LISTEN=x", check, "HEARSAY_UDP_LISTEN: "},
		{"", check + "-listen :1", "udp.key_file: "},
		{"", check + "-join localhost:x", "agent: -join: "},
		{"", check + "-key junk -insecure", "agent: -insecure: "},
		{"", check + "-key junk", "agent: -key: "},
		{"", check + "-data-dir junk", "agent: -data-dir: "},
		{"HEARSAY_DATA_DIR=junk", check, "agent: HEARSAY_DATA_DIR: "},
		{"", check + "-dns x", "agent: -dns: "},
		{"", check + "-read-only x", "agent: -read-only: "},
		{"", check + "-config agent.yaml", "agent: agent.read_only: "},
		{"", check + "-health-check a=./missing", "agent: -health-check: "},
		{"", check + "-handle a=./missing", "agent: -handle: "},
		{"", check + "-on-event ./missing", "agent: -on-event: "},
		{"", check + "-schema missing", "agent: -schema: "},
		{"", check + "-placement shards=0", "agent: -placement: "},
		{"", check + "-changes-file junk", "agent: -changes-file: "},
		{"", check + "-set observer=true", "seeds_file"},
		{"", check + "-set observer=true -set roles=a -join localhost", "app_version"},
		{"", check + "-set udp.plaintext=send", "udp.key_file"},
		{"", check + "-set seeds_file=missing", "agent: -set seeds_file: "},
		{"", check + "-set state_file=missing/x", "agent: -set state_file"},
		{"", check + "-config quic.yaml", "agent: quic.ca_file"},
		{"", start + "-key junk", "agent: -key: "},
		{"", start + "-key junk -log json", "agent: -key: "},
		{"", start + "-config key.yaml", "agent: udp.key_file: "},
		{"HEARSAY_UDP_KEY_FILE=junk", start, "agent: HEARSAY_UDP_KEY_FILE: "},
		{"", "members -config key.yaml", "members: udp.key_file: "},
		{"", "members -config key.yaml -id LONG", "members: -id "},
		{"", "members -config key.yaml -seed localhost:x", "members: -seed: "},
		{"", "status -admin x", "status: -admin: "},
		{"HEARSAY_ADMIN=x", "status", "status: HEARSAY_ADMIN: "},
		{"", "cert ca -cluster LONG", "ca: -cluster: "},
		{"", "leave -admin tcp://127.0.0.1:1 -timeout 1d", "leave: -timeout "},
		{"", "status -x", "unknown flag: -x"},
		{"", "kv delete a", "did you mean remove?"},
		{"", "service delete a", "did you mean unset?"},
		{"", "drain", "did you mean health unhealthy or leave?"},
		{"", "kv set a b -ttl 1h", "did you mean -for?"},
		{"", "agent -seed x", "did you mean -join?"},
	} {
		t.Run(test.line, func(t *testing.T) {
			if name, value, ok := strings.Cut(test.env, "="); ok {
				t.Setenv(name, value)
			}
			thisHost().requirePlainError(t, test.line, test.want)
		})
	}
}

func TestErrorsOfRunningNodeHaveOnePrefix(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a := h.startAgent(t, "n1", "-kv", ephemeralKV)
		for _, line := range []string{
			"service set a=x", "service set LONG=1", "forget n1", "join localhost:x", "quarantine -for 1h -id n1",
			"release -id n2", "renew x", "state get n2", "kv set LONG v", "kv set a b -wait 5", "call x",
		} {
			h.requirePlainError(t, line+" -admin "+a.address, "hearsay "+strings.Fields(line)[0])
		}
	})
}

func TestEveryTypedFlagExplainsInvalidValue(t *testing.T) {
	isTyped := regexp.MustCompile(`^(bool|duration|u?int\d*|float64)(Slice)?$`)
	inBubble(t, func(t *testing.T, h host) {
		visit(newRoot(), func(c *cobra.Command) {
			c.Flags().VisitAll(func(f *pflag.Flag) {
				if isTyped.MatchString(f.Value.Type()) {
					h.requirePlainError(t, strings.TrimPrefix(c.CommandPath(), "hearsay")+" -"+f.Name+"=x", "-"+f.Name)
				}
			})
			if strings.Contains(c.Flags().FlagUsages(), "(default 0s)") {
				t.Errorf("the help of %s shows an unset duration as a default", c.CommandPath())
			}
		})
	})
}
