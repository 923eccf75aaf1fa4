package config

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// withOverrides reads a file with variables and flags.
func withOverrides(t *testing.T, file string, overrides ...string) *Settings {
	t.Helper()
	var environ, flags []string
	for _, o := range overrides {
		if strings.HasPrefix(o, variablePrefix) {
			environ = append(environ, o)
		} else {
			flags = append(flags, strings.Trim(strings.TrimPrefix(o, "-set "), `'"`))
		}
	}
	s, err := parseAgent("x.yaml", []byte("node_id: a\n"+file), environ, flags)
	if err != nil {
		t.Fatal(overrides, err)
	}
	return s
}

func TestOverrideThatDiscardsNamesFormThatAdds(t *testing.T) {
	remedy := regexp.MustCompile(`discards .* \(from x.yaml:2\): to add to it, write (.*) instead; .* also give (.*)]$`)
	for key, form := range map[string]string{
		"labels": "k%d=v", "services": "s%d=80", "roles": "r%d", "seeds": "s%d", "udp.deny": "10.0.0.%d",
		"agent.checks": "c%d=ttl:1s", "agent.handlers": "h%d=x", "agent.on_event": "./x %d", "agent.on_message": "t=./x %d",
		"agent.placements": "name=p%d,shards=1",
	} {
		old, added := fmt.Sprintf(form, 1), fmt.Sprintf(form, 2)
		file, both := fmt.Sprintf("%s: [%q]", key, old), fmt.Sprintf("%s=[%q, %q]", key, old, added)
		for _, name := range []string{key, Setting{key: key}.variable()} {
			s := withOverrides(t, file, name+"="+added)
			replaced := valueOf(withOverrides(t, "", name+"="+added), key).Text
			match := remedy.FindStringSubmatch(fmt.Sprint(s.Warnings))
			if match == nil || valueOf(s, key).Text != replaced {
				t.Fatalf("%s: %v, warnings %v", name, valueOf(s, key), s.Warnings)
			}
			if strings.Contains(match[0], "./x") {
				t.Errorf("the warning has the arguments of a program: %s", match[0])
			}
			add, empty := strings.Replace(match[1], "ENTRY", added, 1), match[2]
			if name != key {
				add += "=" + added
			}
			merged := valueOf(withOverrides(t, "", both), key).Text
			for _, test := range []struct {
				overrides []string
				want      string
			}{{[]string{add}, merged}, {[]string{both}, merged}, {[]string{add, empty}, replaced}} {
				if s := withOverrides(t, file, test.overrides...); valueOf(s, key).Text != test.want || len(s.Warnings) > 0 {
					t.Errorf("%+v: %v, warnings %v", test, valueOf(s, key), s.Warnings)
				}
			}
		}
	}
}

func TestAdditionKeepsTheDefault(t *testing.T) {
	const key = "agent.dns_allow"
	got, want := valueOf(withOverrides(t, "", key+"+=192.0.2.1"), key), valueOf(withOverrides(t, "", key+"=private,192.0.2.1"), key)
	if got.Text != want.Text || got.Source != "default + flag" {
		t.Errorf("%v, want %v", got, want.Text)
	}
}

func TestAdditionKeepsWhatTCPInherits(t *testing.T) {
	s := withOverrides(t, "transport: tcp\ntcp.insecure: true\nudp.deny: 10.0.0.1", "HEARSAY_ADD_TCP_DENY=10.0.0.2", "tcp.deny+=10.0.0.3")
	if len(s.TCP.Filter.Deny) != 3 {
		t.Error(s.TCP.Filter.Deny)
	}
	if _, err := Parse("", nil, nil, []string{"zone+=a"}); err == nil || !strings.Contains(err.Error(), "write zone=a") {
		t.Error(err)
	}
}

func TestOverridesWithoutEffectAreReported(t *testing.T) {
	for overrides, want := range map[string]string{
		"zone=a zone=b":               `"b" replaces "a" of an earlier flag`,
		"roles=a roles=":              `discards "a" (from flag)`,
		"HEARSAY_ADD_ROLES=a roles=b": `discards "a" (from HEARSAY_ADD_ROLES)`,
		"HEARSAY_KV=true":             "write HEARSAY_AGENT_KV",
		"HEARSAY_LOG_LEVEL=debug":     "write HEARSAY_AGENT_LOG_LEVEL",
		"HEARSAY_EXPECT=3":            "write HEARSAY_AGENT_QUORUM_EXPECT",
		"HEARSAY_JOIN=a":              "write HEARSAY_SEEDS",
		"HEARSAY_HEALTH_CHECK=a=b":    "write HEARSAY_AGENT_CHECKS",
		"HEARSAY_AGENT_CHEKS=a=b":     "did you mean HEARSAY_AGENT_CHECKS?",
		"HEARSAY_AGENT_LABELS=a=b":    "write HEARSAY_LABELS",
		"HEARSAY_LABELS_ADD=a=b":      "write HEARSAY_ADD_LABELS",
		"HEARSAY_ADD_DENY=10.0.0.1":   "write HEARSAY_ADD_UDP_DENY or",
		"HEARSAY_ADD_ZONE=a":          "write HEARSAY_ZONE",
		"HEARSAY_CONFIG_DIR=d":        "with -config",
		"HEARSAY_PORT=7000":           "unset it",
	} {
		if s := withOverrides(t, "", strings.Fields(overrides)...); len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0].Message, want) {
			t.Errorf("%s: %v, want %s", overrides, s.Warnings, want)
		}
	}
	const quiet = `HEARSAY_ZONE=b zone=c zone=c HEARSAY_LABELS=a=2 labels+=a=3 HEARSAY_X=
		HEARSAY_ADMIN=unix:///a HEARSAY_RUN_NODE=a HEARSAY_LOCK=a HEARSAY_TOKEN=1 HEARSAY_MEMBERLIST=both
		HEARSAY_PORT=udp://10.0.0.1:7946 HEARSAY_SERVICE_HOST=10.0.0.1 HEARSAY_SERVICE_PORT=7946 HEARSAY_DNS_SERVICE_PORT_DNS_TCP=53
		HEARSAY_PORT_7946_UDP=udp://10.0.0.1:7946 HEARSAY_SEEDS_PORT_53_TCP_ADDR=10.0.0.1 HEARSAY_0_PORT_53_TCP_PORT=53`
	if s := withOverrides(t, "zone: a\nlabels: {a: 1}", strings.Fields(quiet)...); len(s.Warnings) > 0 {
		t.Error(s.Warnings)
	}
}
