package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
)

// TestInvalidConfigurationEndsAgentWithItsOwnCode: a supervisor must not start an agent again that
// cannot work, but must do so after a crash.
func TestInvalidConfigurationEndsAgentWithItsOwnCode(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	const id = "node_id: a\nudp: {listen: '127.0.0.1:0'}\n"
	for _, test := range []struct {
		name string
		args []string
		code int
		text string
	}{
		{"unknown setting", []string{"-config", write("typo.yaml", "nod_id: x\n")}, daemon.ExitConfig, `did you mean "node_id"?`},
		{"no YAML", []string{"-config", write("syntax.yaml", "a: [b")}, daemon.ExitConfig, "not YAML"},
		{"missing file", []string{"-config", filepath.Join(dir, "missing.yaml")}, daemon.ExitConfig, "does not exist"},
		{"folder", []string{"-config", t.TempDir()}, daemon.ExitConfig, "is a directory"},
		{"invalid -set", []string{"-set", "probe_interval=5"}, daemon.ExitConfig, "has no unit"},
		{"transport within one process", []string{"-set", "transport=memory"}, daemon.ExitConfig, "give udp, quic or tcp"},
		{"folder as the state file", []string{"-config", write("state.yaml", id+"state_file: .\n")}, daemon.ExitConfig, "is not a regular file"},
		{"missing key", []string{"-config", write("key.yaml", "node_id: a\nudp: {listen: '127.0.0.1:0', key_file: keys}\n")}, exitFailure, "copy the file from another node"},
		{"unknown flag", []string{"-confg", "x"}, exitUsage, "-config"},
		{"remote seed without a key", []string{"-join", "192.0.2.1"}, exitUsage, "give -key FILE"},
	} {
		runInBubble(t, test.name, func(t *testing.T, h host) {
			h.requireFailure(t, test.code, test.text, append([]string{"agent", "-admin", anyPort}, test.args...)...)
		})
	}
}

// TestUnitHelpAndDocumentationHaveTheSameExitCodes compares the texts of the codes, and the codes
// after which systemd does not restart the agent.
func TestUnitHelpAndDocumentationHaveTheSameExitCodes(t *testing.T) {
	read := func(name string) string {
		content, err := os.ReadFile(filepath.Join("..", "..", filepath.FromSlash(name)))
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	_, documented, _ := strings.Cut(read("docs/reference/commands.md"), "### The agent")
	documented, _, _ = strings.Cut(documented, "\n#")
	rows := regexp.MustCompile(`(?m)^\| (\d+) \| (.+?) \| (.*)\|$`).FindAllStringSubmatch(documented, -1)
	var described, final []string
	for _, row := range rows {
		described = append(described, row[1]+" "+row[2])
		if row[1] != "0" && !strings.Contains(row[3], "Restarts") {
			final = append(final, row[1])
		}
	}
	_, help, _ := strings.Cut(agentCommand(host{}).Long, "Exit codes:\n")
	help, _, _ = strings.Cut(help, "\n\n")
	var helped []string
	for line := range strings.Lines(help) {
		helped = append(helped, strings.Join(strings.Fields(line), " "))
	}
	if len(described) != 5 || !slices.Equal(described, helped) {
		t.Errorf("the help has\n%q\nand docs/reference/commands.md\n%q", helped, described)
	}

	unit := read("deploy/hearsay.service")
	if want := "\nRestartPreventExitStatus=" + strings.Join(final, " ") + "\n"; !strings.Contains(unit, want) {
		t.Errorf("hearsay.service has no %q", want)
	}
	burst := regexp.MustCompile(`StartLimitIntervalSec=(\d+)min\nStartLimitBurst=(\d+)\n`).FindStringSubmatch(unit)
	if burst == nil {
		t.Fatal("hearsay.service has no start limit")
	}
	if want := "up to " + burst[2] + " times in " + burst[1] + " minutes"; !strings.Contains(documented, want) {
		t.Errorf("docs/reference/commands.md has no %q", want)
	}
	if want := burst[2] + " starts within " + burst[1] + " minutes"; !strings.Contains(strings.Join(strings.Fields(read("docs/operate/systemd.md")), " "), want) {
		t.Errorf("docs/operate/systemd.md has no %q", want)
	}
}
