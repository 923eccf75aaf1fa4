package config

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// People and programs write the same setting in several ways.
func TestUsualFormsOfValues(t *testing.T) {
	for _, text := range []string{
		"udp: {insecure: True}\nprobe_interval: 5 s\nstate_budget: 64 KiB\n",
		"\ufeffudp: {insecure: TRUE}\r\nprobe_interval: 5s\r\nstate_budget: 64KiB\r\n",
		"udp:\n    \"insecure\" : true # a comment\nprobe_interval: '5 s'\nstate_budget: 65536",
	} {
		s, err := Parse("x.yaml", []byte("node_id: a\n"+text), nil, nil)
		if strings.HasPrefix(text, "\ufeff") {
			s, err = Parse("x.yaml", []byte(text+"node_id: a\r\n"), nil, nil)
		}
		if err != nil {
			t.Errorf("%q: %v", text, err)
		} else if !s.UDP.Insecure || s.Node.ProbeInterval != 5*time.Second || s.Node.StateBudget != 64<<10 {
			t.Errorf("%q: %v, %v, %v", text, s.UDP.Insecure, s.Node.ProbeInterval, s.Node.StateBudget)
		}
	}
}

func TestEscapesOfJSON(t *testing.T) {
	s, err := Parse("x.json", []byte("\t{\n\t"+`"node_id": "a", "zone": "\u00e9🙂 a\/b \\ud83d"}`), nil, nil)
	if err != nil || s.Node.Zone != `é🙂 a/b \ud83d` {
		t.Error(s, err)
	}
}

func TestLikelyMistakesInFieldsGetWarnings(t *testing.T) {
	for file, want := range map[string]string{
		"on_message:\n- program: x\n  topic: news ; old": `x.yaml:4: agent.on_message: "news ; old" is used with what looks like a comment`,
		"on_key: ${KEY}=x":                                               "is used literally",
		"handlers: “deploy”=x":                                           "quote",
		"handlers: a=sh -c 'echo $HOME ; secret'":                        "[]",
		"checks: {name: a, http: 'http://a', headers: {A: 'secret $B'}}": "a value of headers is used literally",
	} {
		if got := fmt.Sprint(withOverrides(t, "agent."+file).Warnings); !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%s: %s, want %s", file, got, want)
		}
	}
}
