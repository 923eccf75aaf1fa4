package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
)

func saveInput(t *testing.T, name, content string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// exportOf returns the export that has some lines as its entries.
func exportOf(lines string) string {
	return fmt.Sprintf(`{"hearsay_export":1}`+"\n%s"+`{"total_entries":%d}`+"\n", lines, strings.Count(lines, "\n"))
}

// Each command of the page runs on the same spoilt state.
func TestRecipesForBackups(t *testing.T) {
	recipes := regexp.MustCompile(`(?m)^hearsay kv (.*)`).FindAllStringSubmatch(manual.ReadFile(t, "docs/operate/backup.md"), -1)
	const (
		flag, extra, count = `{"key":"flags/a","value":"on"}` + "\n", `{"key":"flags/b","value":"x"}` + "\n", `{"key":"n","counter":7}` + "\n"
		notCount           = `{"key":"n","value":"x"}` + "\n"
		good, spoilt       = flag + count, extra + notCount
	)
	wants := []struct{ output, state string }{
		{`{"total_entries":2}`, good},
		{"add     flags/a\nremove  flags/b\nremove  n\nadd     n\ndry run", spoilt},
		{"imported: 2 added, 0 changed, 0 unchanged, 2 removed, 0 expired", good},
		{"1 removed", flag + notCount},
		{"2 added", flag + extra + count},
		{"add     flags/a", spoilt},
		{"drops those of 1 keys\nimported: 1 added", flag + spoilt},
	}
	if len(recipes) != len(wants) {
		t.Fatalf("the page has %d commands, want %d", len(recipes), len(wants))
	}
	t.Chdir(t.TempDir())
	inBubble(t, func(t *testing.T, h host) {
		staging := h.startKV(t, "staging", "-kv-file", "kv.db", "-set", "cluster=staging")
		a := h.startKV(t, "a")
		b := h.startKV(t, "b", "-join", a.bound)
		// Unlike h.kv, run accepts warnings.
		run := func(agent agentUnderTest, args ...string) string {
			code, stdout, stderr := h.invoke(t, append(append([]string{"kv"}, args...), "-admin", agent.address)...)
			if code != exitDone {
				t.Fatalf("%v: exit code %d, %s", args, code, stderr)
			}
			return stderr + stdout
		}
		setState := func(agent agentUnderTest, lines string) {
			h.stdin = strings.NewReader(lines)
			run(agent, "import", "-", "-replace", "-whole")
		}
		setState(staging, good)
		setState(a, good)
		file, _ := os.ReadFile("kv.db")
		saveInput(t, "damaged.db", string(file)+"not a frame")
		saveInput(t, "consul.json", "[\n\t{\n\t\t\"key\": \"flags/a\",\n\t\t\"flags\": 42,\n\t\t\"value\": \"b24=\"\n\t}\n]\n")
		for i, recipe := range recipes {
			command, target, isRedirected := strings.Cut(recipe[1], " > ")
			output := run(a, strings.Fields(command)...)
			if requireAll(t, output, wants[i].output); isRedirected {
				saveInput(t, strings.TrimSpace(target), output)
			}
			if got := h.kv(t, b, "export"); got != exportOf(wants[i].state) {
				t.Errorf("after %s:\n%swant\n%s", recipe[0], got, wants[i].state)
			}
			setState(a, spoilt)
		}
	})
}

func TestKVImportRestoresAnExportExactly(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a, b := h.startKV(t, "a"), h.startKV(t, "b")
		for key, value := range map[string]string{"empty": "", "k\n\u202e": "\U000e0001\ufffd\\\"{:}", "bytes": "\xff", "large": strings.Repeat("\x01", 65400)} {
			h.kv(t, a, "set", key, value, "-for", "1h1ns")
		}
		h.kv(t, a, "add", "n", "-9223372036854775808")
		export := h.kv(t, a, "export")
		for want, agent := range map[string]agentUnderTest{"5 unchanged": a, "5 added": b} {
			h.stdin = strings.NewReader(export)
			if requireAll(t, h.kv(t, agent, "import", "-"), want); h.kv(t, agent, "export") != export {
				t.Errorf("the export differs after %s", want)
			}
		}
	})
}

func TestKVImportReplacesOnlyByAWholeExport(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a := h.startKV(t, "a")
		empty := h.kv(t, a, "export")
		h.kv(t, a, "set", "k", "v")
		h.kv(t, a, "add", "n", "1")
		export := h.kv(t, a, "export")
		h.kv(t, a, "set", "later", "v")
		for line := range strings.Lines(export) {
			for _, flag := range []string{"-replace", "-replace=false"} {
				h.stdin = strings.NewReader(strings.Replace(export, line, "", 1))
				h.requireFailure(t, exitFailure, "incomplete", "kv", "import", "-", flag, "-admin", a.address)
			}
		}
		for _, whole := range []string{export, empty} {
			h.stdin = strings.NewReader(whole)
			h.kv(t, a, "import", "-", "-replace")
			if got := h.kv(t, a, "export"); got != whole {
				t.Errorf("the state is\n%swant\n%s", got, whole)
			}
		}
	})
}

func TestKVImportExitCodesSayWhetherKeysWereWritten(t *testing.T) {
	const line = `{"key":"a","value":"1"}`
	var failedExport strings.Builder
	_ = printExport(&failedExport, func(yield func(json.RawMessage, error) bool) {
		_ = yield([]byte(line), nil) && yield(nil, io.ErrUnexpectedEOF)
	})
	inBubble(t, func(t *testing.T, h host) {
		a := h.startKV(t, "a")
		for _, c := range []struct {
			input, flag, want string
			code              int
		}{
			{"", "-replace", "no entries", exitFailure},
			{failedExport.String(), "-replace", "incomplete", exitFailure},
			{line + "\n" + strings.Repeat("x", 4<<20), "-replace", "line 2", exitFailure},
			{line, "-prefix=", "-prefix is empty", exitUsage},
			{line, "-wait=2", "is not undone", exitNotConverged},
		} {
			h.stdin = strings.NewReader(c.input)
			h.requireFailure(t, c.code, c.want, "kv", "import", "-", c.flag, "-admin", a.address)
			if state := h.kv(t, a, "export"); (state != exportOf("")) != (c.code == exitNotConverged) {
				t.Errorf("after %q, the state is %q", c.want, state)
			}
		}
	})
}

// runRestoreRecipe runs the block of one command in a page's section about a deleted key, and compares its output with the page.
func runRestoreRecipe(t *testing.T, h host, page, name, address string) {
	t.Helper()
	_, section, _ := strings.Cut(strings.ReplaceAll(page, "\r", ""), "## Restore a deleted key")
	start := strings.Index(section, "$ hearsay "+name+" ")
	if start < 0 {
		t.Fatalf("the page has no recipe with hearsay %s", name)
	}
	block, _, _ := strings.Cut(section[start:], "```")
	for _, step := range strings.Split(block, "$ hearsay ")[1:] {
		command, want, _ := strings.Cut(step, "\n")
		got := h.mustRun(t, append(strings.Fields(command), "-admin", address)...)
		if strings.TrimSpace(got) != strings.TrimSpace(want) {
			t.Errorf("%s prints %q, want %q", command, got, want)
		}
	}
}

func TestKVImportOfOneKey(t *testing.T) {
	page := manual.ReadFile(t, "docs/operate/backup.md")
	t.Chdir(t.TempDir())
	inBubble(t, func(t *testing.T, h host) {
		a := h.startKV(t, "a")
		h.kv(t, a, "set", "flags/a", "on")
		h.kv(t, a, "set", "flags/all", "old")
		saveInput(t, "backup.ndjson", h.kv(t, a, "export", "-backup"))
		h.kv(t, a, "remove", "flags/a")
		h.kv(t, a, "set", "flags/all", "new")
		runRestoreRecipe(t, h, page, "kv", a.address)
		requireAll(t, h.kv(t, a, "import", "backup.ndjson", "-key", "flags/a", "-replace", "-type", kvMessage), "1 unchanged, 0 removed")
		h.requireFailure(t, exitFailure, `no key "flags/"`, "kv", "import", "backup.ndjson", "-key", "flags/", "-admin", a.address)
		h.requireFailure(t, exitUsage, "-key is empty", "kv", "import", "backup.ndjson", "-key=", "-admin", a.address)
		h.requireFailure(t, exitUsage, "only one", "kv", "import", "backup.ndjson", "-key=a", "-prefix=a", "-admin", a.address)
		requireAll(t, h.kv(t, a, "get", "flags/all"), "new")
	})
}
