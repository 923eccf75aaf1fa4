package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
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

// startWithFile starts an agent with the settings of node.yaml, and lets the commands use it.
func (h host) startWithFile(t *testing.T, settings string) agentUnderTest {
	t.Helper()
	writeConfiguration(t, "node.yaml", "node_id: a\nlisten: 127.0.0.1:7946\n"+settings)
	a := awaitAgent(t, h.begin(t, "agent", "-config", "node.yaml", "-log", "json", "-admin", anyPort))
	t.Setenv(adminVariable, a.address)
	return a
}

func TestReloadReadsTheKeyFile(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		t.Chdir(t.TempDir())
		h.mustRun(t, "keygen", "-file", "keys")
		a := h.startWithFile(t, "udp: {key_file: keys, reload_interval: 1h}")
		addKey := func() { h.mustRun(t, "keygen", "add", "-file", "keys") }
		requireSpareKeys := func(want int) {
			t.Helper()
			if out := h.mustRun(t, "keys"); strings.Count(out, "decrypts") != want {
				t.Errorf("want %d keys that only decrypt:\n%s", want, out)
			}
		}
		addKey()
		requireAll(t, h.mustRun(t, "reload"), "changed: udp.key_file")
		requireSpareKeys(1)
		requireAll(t, h.mustRun(t, "reload"), "nothing has changed")

		addKey()
		a.signal(syscall.SIGHUP)
		time.Sleep(time.Second)
		requireSpareKeys(2)

		addKey()
		time.Sleep(time.Hour) // the node notices it by itself
		requireAll(t, h.mustRun(t, "reload"), "changed: udp.key_file")

		writeConfiguration(t, "keys", "damaged")
		h.requireFailure(t, exitFailure, "cannot load its key file", "reload")
		requireSpareKeys(3)
	})
}

func TestReloadReadsCertificatesAndRevocations(t *testing.T) {
	for _, transport := range []string{"quic", "tcp"} {
		runInBubble(t, transport, func(t *testing.T, h host) {
			t.Chdir(t.TempDir())
			run := func(line string) string { return h.mustRun(t, strings.Fields(line)...) }
			run("cert ca -cluster hearsay")
			run("cert node -cluster hearsay -id a -id b")
			run("cert revoke -cluster hearsay")
			a := h.startWithFile(t, "transport: "+transport+"\ntls: {ca_file: ca.pem, cert_file: '{node_id}.pem', key_file: '{node_id}.key', "+
				"crl_file: ca.crl, reload_interval: 1h}")
			before := run("keys")
			run("cert node -cluster hearsay -id a -force")
			requireAll(t, run("reload"), "changed: tls.cert_file")
			if after := run("keys"); after == before {
				t.Errorf("the certificate is still the old one:\n%s", after)
			}

			h.begin(t, strings.Fields("agent -config node.yaml -log json -id b -listen 127.0.0.1:7947 -join 127.0.0.1 -admin "+anyPort)...).
				await(t, "agent joined")
			run("cert revoke -cluster hearsay -id b")
			requireAll(t, run("reload"), "changed: tls.crl_file")
			time.Sleep(time.Minute)
			if log := a.printed.String(); !strings.Contains(log, `"to":"dead"`) {
				t.Errorf("the revoked member is still connected:\n%s", log)
			}
		})
	}
}

func TestReloadReadsTheSeedsFile(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		t.Chdir(t.TempDir())
		seed := h.startAgent(t, "seed")
		writeConfiguration(t, "seeds", "# none yet")
		h.startWithFile(t, "cluster: test\nudp: {insecure: true}\nseeds_file: seeds\nseed_interval: 1h")
		time.Sleep(10 * time.Minute) // the retries are minutes apart by then
		writeConfiguration(t, "seeds", seed.bound)
		requireAll(t, h.mustRun(t, "reload"), "changed: seeds_file")
		h.mustRun(t, "wait", "-members", "2", "-timeout", "3s")

		writeConfiguration(t, "seeds", seed.bound+"\n127.0.0.1:port")
		h.requireFailure(t, exitFailure, "seeds:2", "reload")
	})
}

func TestReloadSaysThatAChangedSchemaNeedsARestart(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		t.Chdir(t.TempDir())
		const schema = `syntax = "proto3"; package a.v1; message M {} service S { rpc Get(M) returns (M); }`
		writeConfiguration(t, "a.proto", schema)
		h.startWithFile(t, "agent: {schema: .}")
		if out := h.mustRun(t, "reload"); strings.Contains(out, "restarts") {
			t.Errorf("without a change: %s", out)
		}
		writeConfiguration(t, "a.proto", strings.Replace(schema, "Get", "Put", 1))
		requireAll(t, h.mustRun(t, "reload"), "no effect until the agent restarts: agent.schema")
	})
}
