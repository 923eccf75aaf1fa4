package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
)

// ephemeralKV lets an agent with -kv start without a file.
const ephemeralKV = "-set=agent.kv_ephemeral=true"

// startKV starts an agent with -kv in a bubble, and waits until it has loaded the state and all members know it.
func (h host) startKV(t *testing.T, id string, args ...string) agentUnderTest {
	t.Helper()
	a := h.startAgent(t, id, append(args, "-kv", ephemeralKV)...)
	h.mustRun(t, "wait", "-admin", a.address)
	return a
}

// kv runs a command of hearsay kv for an agent, which must succeed.
func (h host) kv(t *testing.T, a agentUnderTest, command string, args ...string) string {
	t.Helper()
	return h.mustRun(t, append([]string{"kv", command, "-admin", a.address, "-timeout", hung}, args...)...)
}

func (h host) requireValue(t *testing.T, a agentUnderTest, key, want string) {
	t.Helper()
	if got := h.kv(t, a, "get", "--", key); got != want {
		t.Errorf("%q is %q, want %q", key, got, want)
	}
}

func TestKVCommands(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a := h.startKV(t, "a")
		b := h.startKV(t, "b", "-join", a.bound)
		h.kv(t, a, "add", "n", "-12", "-wait", "all")
		watch := h.begin(t, "kv", "watch", "-admin", b.address, "-timeout", "1s")
		watch.await(t, `^\S+  n  counter -12$`)
		h.kv(t, a, "set", "ban", "two words", "-for", "1m", "-wait", "2")
		h.requireValue(t, b, "ban", "two words")
		h.kv(t, b, "add", "n", "5")
		h.requireValue(t, b, "n", "-7\n")
		h.kv(t, b, "set", "--", "-e", "")
		want := `KEY  KIND     EXPIRES               VALUE
-e   value    -                     ""
ban  value    ` + time.Now().Add(time.Minute).UTC().Format(time.RFC3339)[:15]
		requireAll(t, h.kv(t, b, "list"), want, "  \"two words\"\nn    counter  -                     -7\n")
		requireAll(t, h.kv(t, b, "list", "n", "-json"), "[\n  {\n    \"key\": \"n\",\n    \"counter\": -7\n  }\n]\n")
		requireAll(t, h.kv(t, b, "list", "none", "-json"), "[]\n")
		requireAll(t, h.kv(t, b, "export"), `{"key":"-e","value":""}`+"\n", `{"key":"n","counter":-7}`+"\n")

		watch.await(t, `ban  value "two words" until 2000-`)
		time.Sleep(time.Minute)
		watch.await(t, "ban  removed")
		h.kv(t, b, "remove", "n", "never")
		for _, key := range []string{"ban", "n"} {
			if out := h.requireFailure(t, exitFailure, "there is no key", "kv", "get", key, "-admin", b.address); out != "" {
				t.Errorf("get prints %q", out)
			}
		}
		h.requireFailure(t, exitNotConverged, "is not undone", "kv", "add", "n", "1", "-wait", "3", "-admin", b.address)
		a.kill(t)
		h.requireFailure(t, exitNotConverged, "is not undone", "kv", "add", "n", "1", "-wait", "all", "-timeout", "10ms", "-admin", b.address)
		h.requireValue(t, b, "n", "2\n")
		b.signal(syscall.SIGTERM)
		watch.await(t, "the agent has stopped")
		watch.requireEnd(t, exitFailure)
	})
}

func TestKVWriteIsInTheFileWhenTheCommandReturns(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		dir := t.TempDir()
		a := h.startKV(t, "a", "-data-dir", dir)
		for i := range 3 {
			value := fmt.Sprint("confirmed value ", i)
			h.kv(t, a, "set", "k", value)
			if file, err := os.ReadFile(filepath.Join(dir, "kv.db")); !strings.Contains(string(file), value) {
				t.Errorf("the file lacks %q: %v", value, err)
			}
		}
	})
}

func TestKVNeedsAFileUnlessItIsEphemeral(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		t.Chdir(t.TempDir())
		for _, flags := range []string{"-kv", "-kv -check", "-set agent.kv=true -set state_file=state", "-kv -expect 1 -set agent.quorum.ephemeral=true"} {
			h.requireRefusal(t, agentArgs(t, "a", anyPort, strings.Fields(flags)), "add -data-dir", "add -set agent.kv_ephemeral=true")
		}
		for _, remedy := range []string{"-data-dir=data", "-kv-file=kv.db", ephemeralKV} {
			h.mustRun(t, agentArgs(t, "a", anyPort, []string{"-check", "-strict", "-log-level", "error", "-kv", remedy})...)
		}
		h.requireFailure(t, daemon.ExitConfig, "add -kv", "agent", "-check", ephemeralKV)
	})
}

func TestKVTextsOfOthersStayText(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a := h.startKV(t, "a")
		watches := []*running{h.begin(t, "kv", "watch", "-admin", a.address), h.begin(t, "kv", "watch", "-json", "-admin", a.address)}
		const key = "k\x1b\u009b\u202e\n\t"
		values := []string{"\x1b[2J\r\n\t\x7f\u009b\u202e\U000e0001", "\x9b2J", "a\nb\n"}
		outputs := map[string]string{}
		for i, value := range values {
			h.stdin = strings.NewReader(value)
			h.kv(t, a, "set", fmt.Sprint(key, i), "-")
			h.requireValue(t, a, fmt.Sprint(key, i), value)
			var terminal strings.Builder
			_ = printValue(&terminal, admin.KVEntry{Value: []byte(value)}, true)
			outputs[fmt.Sprint("terminal ", i)], outputs[fmt.Sprint("get ", i)] = terminal.String(), h.kv(t, a, "get", fmt.Sprint(key, i), "-json")
			var e admin.KVEntry
			if err := json.Unmarshal([]byte(outputs[fmt.Sprint("get ", i)]), &e); err != nil || string(e.Value) != value {
				t.Errorf("the JSON of %q has %q, %v", value, e.Value, err)
			}
		}
		time.Sleep(time.Second)
		outputs["list"], outputs["list -json"], outputs["export"] = h.kv(t, a, "list"), h.kv(t, a, "list", "-json"), h.kv(t, a, "export")
		outputs["watch"], outputs["watch -json"] = watches[0].printed.String(), watches[1].printed.String()
		_, _, outputs["error"] = h.invoke(t, "kv", "add", key+"0", "1", "-admin", a.address)
		for name, text := range outputs {
			if !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return r != '\n' && !unicode.IsGraphic(r) }) {
				t.Errorf("%s prints %q", name, text)
			}
		}
		for name, lines := range map[string]int{"list": 4, "export": 5, "watch": 3, "watch -json": 4, "terminal 2": 2, "error": 1} {
			if strings.Count(outputs[name], "\n") != lines {
				t.Errorf("%s prints %q, want %d lines", name, outputs[name], lines)
			}
		}
		watches[0].signal(syscall.SIGTERM)
		watches[0].requireEnd(t, exitDone)
	})
}

func TestKVFailuresAreNoMissingKey(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		withoutRoute := "tcp://" + testnode.Serve(t, admin.Serve, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, `{"code":"not_found","error":"unknown endpoint"}`, http.StatusNotFound)
		}))
		frozen := "tcp://" + testnode.Serve(t, admin.Serve, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-t.Context().Done() }))
		for _, test := range []struct {
			address, text string
			code          int
		}{
			{h.startAgent(t, "a").address, "start the agent with -kv", exitFailure},
			{h.startAgent(t, "b", "-kv", ephemeralKV, "-join", "127.0.0.1:1").address, "has not loaded", exitNotJoined},
			{withoutRoute, "without this command: upgrade it", exitFailure},
			{frozen, "within 1s", exitFailure},
			{"tcp://127.0.0.1:1", "no agent is running", exitFailure},
		} {
			flags := " -timeout 1s -admin " + test.address
			h.requireFailure(t, exitNotJoined, test.text, strings.Fields("kv get k"+flags)...)
			for _, command := range []string{"set k v", "add k 1", "remove k", "list", "watch", "export"} {
				if out := h.requireFailure(t, test.code, test.text, strings.Fields("kv "+command+flags)...); out != "" {
					t.Errorf("%s prints %q", command, out)
				}
			}
		}
		h.requireFailure(t, exitFailure, "the write may have happened", "kv", "add", "k", "1", "-timeout", "1s", "-admin", frozen)
	})
}

func TestNegativeNumbersAreOperands(t *testing.T) {
	for line, want := range map[string]string{
		"kv add n -1":                       "kv add n -- -1",
		"kv add n -12 -wait 2 -timeout -1s": "kv add n --wait 2 --timeout -1s -- -12",
		"kv set -5 - -for 1h":               "kv set --for 1h -- -5 -",
		"kv remove -1 a -- -b":              "kv remove -- -1 a -b",
		"kv add n -1 -wait":                 "kv add n --wait",
	} {
		if got := withTwoDashes(newRoot(), strings.Fields(line)); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s: %q, want %s", line, got, want)
		}
	}
}

func TestAgentIsReadyWhenItHasLoadedTheState(t *testing.T) {
	testenv.Slow(t)
	inBubble(t, func(t *testing.T, h host) {
		a := h.startKV(t, "a")
		h.kv(t, a, "set", "k", "v")
		// The state does not fit b, which joins all the same.
		for i := range 3 {
			h.kv(t, a, "set", fmt.Sprint(i), strings.Repeat("x", 60_000))
		}
		b := h.startAgent(t, "b", "-join", a.bound, "-kv", ephemeralKV, "-kv-memory", "64KiB", "-metrics", "127.0.0.1:0", "-web", "127.0.0.1:0")
		page := h.pageOf(t, b)
		b.await(t, "agent joined")
		h.requireFailure(t, exitNotConverged, "has not loaded the cluster state", "wait", "-admin", b.address, "-timeout", "35s")
		requireStatus(t, testnode.Client(t), "http://"+b.metrics+"/readyz", http.StatusServiceUnavailable)
		requireAll(t, h.requireFailure(t, exitNotConverged, "", "doctor", "-admin", a.address), "[clusterstate-not-loaded]", "[clusterstate-differs]", "[clusterstate-full]")
		requireAll(t, h.mustRun(t, "status", "-admin", b.address), "cluster state not loaded yet; entries: 0")
		requireAll(t, h.mustRun(t, "status", "-metrics", "-admin", b.address), `hearsay_findings{kind="clusterstate-not-loaded"} 1`,
			`hearsay_library_value{library="clusterstate",name="memory_limit_bytes"} 65536`)
		awaitFrame(t, page, func(f *frame.Frame) bool { return len(f.Findings) > 0 && f.ClusterState["participants"] == 2 })

		h.kv(t, a, "remove", "0", "1", "2")
		h.mustRun(t, "wait", "-admin", b.address)
		requireStatus(t, testnode.Client(t), "http://"+b.metrics+"/readyz", http.StatusOK)
		for _, url := range []string{page, h.servedPage(t, "ui", "-admin", b.address, "-web", "127.0.0.1:0")} {
			awaitFrame(t, url, func(f *frame.Frame) bool { return f.ClusterState["loaded"] == 1 && f.ClusterState["entries"] == 1 })
		}
	})
}

func TestAgentClosesItsStoreBeforeItLeaves(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a := h.startKV(t, "a")
		b := h.startKV(t, "b", "-join", a.bound)
		h.kv(t, a, "add", "n", "1")
		h.kv(t, b, "add", "n", "2")
		b.signal(syscall.SIGTERM)
		b.requireEnd(t, exitDone)
		time.Sleep(2 * time.Second)
		h.requireValue(t, a, "n", "3\n")
		requireAll(t, h.mustRun(t, "status", "-admin", a.address), "entries: 1,") // a has taken over the part of b
	})
}

func TestAgentEndsWithAFileThatItCannotUse(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		file := filepath.Join(t.TempDir(), "kv.db")
		a := h.startKV(t, "a", "-kv-file", file)
		h.kv(t, a, "set", "k", "v", "-wait", "1")
		requireEnd := func(code int, text string, args ...string) {
			t.Helper()
			before, _ := os.ReadFile(file)
			h.requireFailure(t, code, text, agentArgs(t, "b", anyPort, append(args, "-kv", "-kv-file", file))...)
			if after, _ := os.ReadFile(file); !slices.Equal(before, after) {
				t.Errorf("%s: the agent has changed the file", text)
			}
		}
		requireEnd(exitFailure, "another process uses the file", "-join", a.bound)
		h.mustRun(t, agentArgs(t, "a", anyPort, []string{"-check", "-log-level", "error", "-kv", "-kv-file", file})...)
		time.Sleep(10 * time.Second)
		h.mustRun(t, "doctor", "-admin", a.address) // b is not dead
		h.mustRun(t, "leave", "-admin", a.address)
		a.requireEnd(t, exitDone)
		requireEnd(daemon.ExitConfig, "another cluster", "-set", "cluster=other")
		requireEnd(daemon.ExitConfig, "an observer cannot replicate cluster state", "-set", "observer=true", "-join", "127.0.0.1:1")
		requireEnd(daemon.ExitConfig, "give another file", "-set", "state_file="+file)
		if err := os.WriteFile(file, []byte(strings.Repeat("no cluster state\n", 10)), 0o600); err != nil {
			t.Fatal(err)
		}
		requireEnd(exitFailure, "damaged")
	})
}
