package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// enterDirectory changes to a new directory with files.
func enterDirectory(t *testing.T, files map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, content := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func valueOf(s *Settings, key string) Value {
	values := s.Values()
	return values[slices.IndexFunc(values, func(v Value) bool { return v.Key == key })]
}

func TestDirectoryMerges(t *testing.T) {
	files := map[string]string{
		"10.yaml": "node_id: a\nseeds: [s1, s2]\nlabels: {a: \"1\u00a0 2\"}\nudp: {listen: 7000}\nagent: {checks: [web=ttl:1s], on_event: [./x]}",
		"20.YML":  "hearsay:\n  node_id: b\n  seeds: [s2:7946, s3]\n  labels: {}",
		"9.json":  `{"labels": {"b": 2}, "udp": {"key_file": "keys"}, "agent": {"checks": ["db=ttl:1s"], "on_event": ["./y"]}}`,
		"keys":    "AAAA=", "check": "#!/bin/sh\nZONE=a", "README.md": "Settings of hearsay", "data/changes.json": `{"labels": {}}`,
	}
	for _, name := range strings.Fields("a.yaml~ .a.yaml.swp .#a.yaml #a.yaml# ._a.yaml a.yaml.dpkg-old a.yaml.rpmnew a.yaml.bak.1 a.yaml.disabled ..data/a.yaml") {
		files[name] = "cluster: other"
	}
	enterDirectory(t, files)
	s, err := LoadAgent(RealAgent, ".", nil, nil)
	if err != nil || len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0].Message, "special space") {
		t.Fatal(s, err)
	}
	for _, want := range []Value{
		{"cluster", `"hearsay"`, "default"},
		{"node_id", `"b"`, "20.YML:2 (overrides 10.yaml:1)"},
		{"seeds", `["s1:7946", "s2:7946", "s3:7946"]`, "10.yaml:2 + 20.YML:3"},
		{"labels", `{"a": "1\u00a0 2", "b": "2"}`, "10.yaml:3 + 9.json:1"},
		{"udp.listen", ":7000", "10.yaml:4"},
		{"agent.checks", `}, {name: db`, "10.yaml:5 + 9.json:1"},
		{"agent.on_event", `}, {program: "./y"`, "10.yaml:5 + 9.json:1"},
	} {
		if got := valueOf(s, want.Key); !strings.Contains(got.Text, want.Text) || got.Source != want.Source {
			t.Errorf("%v, want %v", got, want)
		}
	}
	dir, _ := os.Getwd()
	if s, err := LoadAgent(RealAgent, dir, nil, nil); err != nil || s.UDP.KeyFile != filepath.Join(dir, "keys") {
		t.Errorf("a relative name does not start in the directory: %v, %v", s, err)
	}
}

func TestDirectoryDropsNothingSilently(t *testing.T) {
	for _, test := range []struct{ name, content, want string }{
		{"b.yaml", "services: {web: 81}", `b.yaml:1: services: replaces the entry "web" of a.yaml:2`},
		{"b.yaml", "agent: {checks: [web=ttl:2s]}", "the name web is also in a.yaml:3"},
		{"b.yaml", "services: {web: 80}\nagent: {checks: [{name: web, ttl: 1000ms}]}", "warnings: []"},
		{"b.yaml", "agent:\n checks:\n - db=ttl:2", "b.yaml:3: agent.checks: entry 1:"},
		{"0.yaml", "services: {db: 99999}", "from 0.yaml:1 + a.yaml:2"},
		{"b.yaml", "", "b.yaml: is empty"},
		{"b.yaml", "hearsay: {zone: a}\nagent: {}", "b.yaml:2: agent: has no effect outside"},
		{"b.yaml", "hearsay: {zone: a}\nhearsay: {roles: a}", "this section twice"},
		{"b.yaml/c", "", "b.yaml: cannot be read"},
		{"b.conf", "# web\n---\nzone: a", "b.conf: has settings, but is not read"},
		{"b", `{"agent": {}}`, "b: has settings, but is not read"},
		{"conf.d/b.yaml", "zone: a", "subdirectories are not read"},
	} {
		enterDirectory(t, map[string]string{"a.yaml": "node_id: a\nservices: {web: 80}\nagent: {checks: [web=ttl:1s]}", test.name: test.content})
		s, err := LoadAgent(RealAgent, ".", nil, nil)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint("warnings: ", s.Warnings)
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%+v: %s", test, got)
		}
	}
}

func TestEntriesThatDifferOnlyInSecretsConflict(t *testing.T) {
	const check = "node_id: a\nagent.checks:\n- name: a\n  http: http://a\n  headers: A=secret"
	enterDirectory(t, map[string]string{"a.yaml": check + "1", "b.yaml": check + "2"})
	if s, err := LoadAgent(RealAgent, ".", nil, nil); !strings.Contains(fmt.Sprint(err), "is also in") || strings.Contains(err.Error(), "secret") {
		t.Error(s, err)
	}
}

func TestDirectoryThatChangesIsReadAgain(t *testing.T) {
	for passes, want := range map[string]string{"mixed new new": "new", "gone new new": "new", "old gone gone": "gone", "1 2 3 4 5": "keeps changing"} {
		rest := strings.Fields(passes)
		in, err := readSettled("d", func(string) (input, error) {
			content := rest[0]
			if rest = rest[1:]; content == "gone" {
				return input{}, fileError("d", content)
			}
			return oneFile(content, nil), nil
		})
		if got := fmt.Sprint(in.name, err); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", passes, got, want)
		}
	}
}
