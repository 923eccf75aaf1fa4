package simcmd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/sim/scenario"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const exitDone = 0

// simulate runs "hearsay sim" with arguments.
func simulate(args ...string) (code int, stdout, stderr string) {
	var out, errs bytes.Buffer
	for i, arg := range args {
		if strings.HasPrefix(arg, "-") {
			args[i] = "-" + arg
		}
	}
	c := Command()
	c.SetArgs(args)
	c.SetOut(&out)
	c.SetErr(&errs)
	if err := c.ExecuteContext(context.Background()); err != nil {
		code = 1
	}
	return code, out.String(), errs.String()
}

// seedRange returns the value of -seeds for the shifted seeds from first to last.
func seedRange(first, last uint64) string {
	return fmt.Sprintf("%d-%d", testenv.Seed(first), testenv.Seed(last))
}

func TestSimPrintsResultsInOrderOfSeeds(t *testing.T) {
	code, stdout, stderr := simulate("-scenario", "crash:times=1", "-nodes", "4", "-seeds", seedRange(3, 6), "-parallel", "3")
	if code != exitDone {
		t.Fatalf("exit code %d: %s%s", code, stdout, stderr)
	}
	lines := strings.Split(strings.TrimSpace(stdout), "\n")
	if len(lines) != 4 {
		t.Fatalf("%d lines:\n%s", len(lines), stdout)
	}
	for i, line := range lines {
		if want := fmt.Sprintf("ok     crash:times=1 seed %d: 4 nodes", testenv.Seed(3)+uint64(i)); !strings.HasPrefix(line, want) {
			t.Errorf("line %d is %q", i, line)
		}
	}
}

func TestSimPrintsJSON(t *testing.T) {
	code, stdout, stderr := simulate("-scenario", "crash:times=1", "-nodes", "4", "-seeds", seedRange(1, 2), "-json")
	if code != exitDone {
		t.Fatalf("exit code %d: %s%s", code, stdout, stderr)
	}
	decoder := json.NewDecoder(strings.NewReader(stdout))
	for seed := testenv.Seed(1); seed <= testenv.Seed(2); seed++ {
		var r scenario.Result
		if err := decoder.Decode(&r); err != nil {
			t.Fatal(err)
		}
		if r.Seed != seed || r.Nodes != 4 || !r.OK || len(r.Detection) != 1 || r.Traffic.Bytes == 0 || r.VirtualSeconds == 0 || len(r.LogHash) != 64 {
			t.Errorf("got %+v", r)
		}
	}
}

func TestSimPrintsFailureAndCommand(t *testing.T) {
	seed := fmt.Sprint(testenv.Seed(1))
	code, stdout, _ := simulate("-scenario", "must-fail", "-nodes", "6", "-seeds", seed)
	if code != exitDone {
		t.Fatalf("exit code %d", code)
	}
	for _, text := range []string{"converged failed at the cluster", "repeat with: hearsay sim -scenario must-fail -nodes 6 -seeds " + seed} {
		if !strings.Contains(stdout, text) {
			t.Errorf("no %q in %s", text, stdout)
		}
	}
}

// The log has the datagrams also of a cluster that is too large for a check of each one.
func TestSimWritesEventLog(t *testing.T) {
	name := filepath.Join(t.TempDir(), "log")
	code, _, stderr := simulate("-scenario", "quiet:for=1s", "-nodes", "33", "-seeds", seedRange(1, 1), "-log", name, "-packets")
	if code != exitDone {
		t.Fatalf("exit code %d: %s", code, stderr)
	}
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(text), " sends ") {
		t.Error("the event log has no datagrams")
	}
}

func TestSimShowsProgress(t *testing.T) {
	if code, _, stderr := simulate("-scenario", "quiet:for=1s", "-nodes", "2"); code != exitDone || stderr != "" {
		t.Errorf("exit code %d, and %q on stderr, which is no terminal", code, stderr)
	}
	var out bytes.Buffer
	b := newProgressBar(&out, true, 2)
	b.startedAt = b.startedAt.Add(-2 * progressDelay)
	b.progress(1)(0.5)
	if text := out.String(); !strings.Contains(text, " 25 %") || !strings.Contains(text, "0 of 2") || !strings.Contains(text, "##########....") {
		t.Errorf("got %q", text)
	}
	b.clear()
	if !strings.HasSuffix(out.String(), "\r") {
		t.Error("clear does not remove the bar")
	}
}

func TestSimReportFromStoredRows(t *testing.T) {
	dir := t.TempDir()
	rows, name := filepath.Join(dir, "rows"), filepath.Join(dir, "docs", "results.md")
	if err := os.Mkdir(filepath.Dir(name), 0o777); err != nil {
		t.Fatal(err)
	}
	if code, stdout, stderr := simulate("-rows", rows, "-only", "quiet", "-detector", "hearsay", "-nodes", "16", "-seeds", "1-2"); code != exitDone || stdout != "" {
		t.Fatalf("exit code %d: %s%s", code, stdout, stderr)
	}
	if _, err := os.Stat(filepath.Join(rows, "rows.jsonl")); err != nil {
		t.Error(err)
	}
	code, stdout, stderr := simulate("-rows", rows, "-report", name, "-stored", "-only", "quiet,crash", "-detector", "hearsay", "-nodes", "16", "-seeds", "1-2")
	if code != exitDone {
		t.Fatalf("exit code %d: %s", code, stderr)
	}
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(text), "| n = 16 | hearsay | 2.00 | 65") || !strings.Contains(stdout, "not run") {
		t.Errorf("got\n%s", text)
	}
}

func TestSimReportPrintsMissedCriterion(t *testing.T) {
	dir := t.TempDir()
	const slow = `{"scenario":"crash:times=25,gap=20s","nodes":2,"detector":"hearsay","seed":1,"result":%s}`
	result, err := json.Marshal(scenario.Result{OK: true, Detection: []float64{6}})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "rows.jsonl"), fmt.Appendf(nil, slow, result), 0o666); err != nil {
		t.Fatal(err)
	}
	code, stdout, stderr := simulate("-rows", dir, "-stored", "-report", filepath.Join(dir, "results.md"))
	if code != exitDone || !strings.Contains(stdout, "hearsay: ✗ 6 s") {
		t.Errorf("exit code %d: %s%s", code, stdout, stderr)
	}
}

func TestSimReportOfOneSection(t *testing.T) {
	name := filepath.Join(t.TempDir(), "results.md")
	code, stdout, stderr := simulate("-report", name, "-only", "quiet", "-nodes", "16", "-seeds", "1-2")
	if code != exitDone || !strings.Contains(stdout, name) {
		t.Fatalf("exit code %d: %s", code, stderr)
	}
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(text), "## Quiet") || !strings.Contains(string(text), "| n = 16 |") || strings.Contains(string(text), "## Packet loss") {
		t.Errorf("got\n%s", text)
	}
}

func TestSimPrintsFrozenResults(t *testing.T) {
	for arguments, want := range map[string]string{
		"-detector lifeguard -scenario crash -nodes 128":   "detection, s: p50 / p99 / max: 8.33 / 12.3 / 13.8",
		"-detector lifeguard -scenario blocked:c=32 -json": `"14 (0)"`,
		"-detector swim -scenario crash -nodes 7":          "16 nodes, swim",
		"-detector swim -scenario swarm":                   "none for this scenario",
	} {
		code, stdout, stderr := simulate(strings.Fields(arguments)...)
		if code != exitDone || !strings.Contains(stderr, "frozen") || !strings.Contains(stdout+stderr, want) {
			t.Errorf("%s: exit code %d, want %q in\n%s%s", arguments, code, want, stdout, stderr)
		}
	}
	name := filepath.Join(t.TempDir(), "results.md")
	code, stdout, stderr := simulate("-detector", "lifeguard,swim", "-report", name)
	text, err := os.ReadFile(name)
	if code != exitDone || err != nil {
		t.Fatalf("exit code %d, %v: %s", code, err, stderr)
	}
	if want := "lifeguard: ✗ 4.82 / 8.33 / 12.4 s\n"; !strings.Contains(stdout, want) {
		t.Errorf("the output lacks %q", want)
	}
	for _, want := range []string{"| n = 128 | lifeguard | 500 | 8.33 /", "| C = 32, D = 16s | 14 (0) / "} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the report lacks %q", want)
		}
	}
}
