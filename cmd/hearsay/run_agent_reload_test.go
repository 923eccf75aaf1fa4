package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestReloadRefusesWhatWouldStopTheNextStart(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		dir := t.TempDir()
		write := func(name, text string) {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		taken, err := h.ListenPublic(t.Context(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer taken.Close()
		write("a.yaml", `{node_id: a, labels: {a: b}, data_dir: data, agent: {kv: true, dns: 8600, checks: ["health=ttl:1m"]}}`)
		t.Setenv(adminVariable, "tcp://127.0.0.1:7000")
		awaitAgent(t, h.begin(t, "agent", "-config", dir, "-log", "json"))
		for text, want := range map[string]string{
			`agent: {handlers: [x=./missing]}`:        "missing",
			`agent: {dns: 7946}`:                      "give another one",
			"agent.metrics: " + taken.Addr().String(): "in use",
			`agent: {kv_file: missing/kv.db}`:         "create the directory",
			`udp: {key_file: missing}`:                "missing",
			`agent: {checks: ["health=ttl:2m"]}`:      "a.yaml:1",
		} {
			write("b.yaml", text)
			h.requirePlainError(t, "reload", want)
		}
		for text, want := range map[string]string{
			`agent: {dns: none, metrics: "127.0.0.1:8600"}`: "restarts: agent.metrics agent.dns",
			`node_id: b`:     "restarts: node_id",
			`labels: {a: c}`: `replaces the entry "a"`,
		} {
			write("b.yaml", text)
			requireAll(t, h.mustRun(t, "reload"), want)
		}
	})
}
