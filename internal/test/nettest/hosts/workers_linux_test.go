package hosts

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The test follows the README of examples/workers into a module of its own, adds the delta type, and runs the result over each
// transport. The nodes run on a host of their own, where their ports are free.
func TestWorkersInAModuleOfTheirOwn(t *testing.T) {
	testenv.Long(t)
	h := newLab(t, 1, lan4).hosts[0]
	page := manual.ReadPage(t, "examples/workers/README.md")
	module, run := followWorkers(t, page)
	first, second, _ := strings.Cut(run, "\n")
	t.Parallel() // only now, because the compiler would starve the agents of other tests

	start := func(command, transport string) *agent {
		command = replaceOnce(t, strings.TrimSpace(command), "go run .", "./workers")
		return h.start("sh", "-ec", `cd "$0"; exec >&2 `+command+" transport="+transport, module)
	}
	for _, transport := range []string{"udp", "quic", "tcp"} {
		n1, n2 := start(first, transport), start(second, transport)
		for line := range strings.Lines(page.BlocksIn("text")[0].Code) {
			awaitLine(strings.TrimSpace(line), n1, n2)
		}
		awaitLine("n1 has 4096 free bytes", n1, n2)

		n1.kill()
		n1 = start(replaceOnce(t, first, "-capacity 8", "-capacity 7"), transport)
		awaitLine("n1 has capacity 7", n1, n2)
		awaitLine("n2 has capacity 2", n1)

		h.closePort(7947)
		h.iptables("-A INPUT -p tcp --dport 7946:7947 -j DROP")
		n2.kill()
		n2 = start(replaceOnce(t, second, "-capacity 2", "-capacity 5"), transport)
		awaitLine("seed not responding", n2)
		h.iptables("-F")
		awaitLine("n2 has capacity 5", n1)
		awaitLine("n1 has capacity 7", n2)
		stopCleanly(n1, n2)
	}
}

var changedFile = regexp.MustCompile("`([^`]+)`:$")

// followWorkers runs the commands of the page and makes its changes, up to the executable. It returns the new module, and the
// commands that start nodes.
func followWorkers(t *testing.T, page manual.Page) (module, run string) {
	t.Helper()
	module, dir := t.TempDir(), manual.Root(t)
	// With the checksums at hand, the go command need not ask a checksum database. Each tidy drops those that are not needed yet.
	adapt := strings.NewReplacer("../workers", `"$0"`, "go mod tidy", `cp "$1" go.sum; go mod tidy`)
	shell := func(commands string) {
		t.Helper()
		cmd := exec.Command("sh", "-exc", adapt.Replace(strings.ReplaceAll(commands, " && ", "\n")), module, filepath.Join(manual.Root(t), "go.sum"))
		cmd.Dir, dir = dir, module
		if output, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, output)
		}
	}
	for _, block := range page.Blocks {
		switch {
		case strings.HasPrefix(block.Code, "go run "):
			run = block.Code
		case block.Language == "sh":
			shell(block.Code)
		case block.Language == "diff":
			applyDiff(t, filepath.Join(module, changedFile.FindStringSubmatch(block.Introduction)[1]), block.Code)
		}
	}
	shell("go build")
	return module, run
}

// applyDiff changes a file as one hunk without a header says.
func applyDiff(t *testing.T, file, diff string) {
	t.Helper()
	var before, after strings.Builder
	for line := range strings.Lines(diff) {
		if line[0] != '+' {
			before.WriteString(line[1:])
		}
		if line[0] != '-' {
			after.WriteString(line[1:])
		}
	}
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(replaceOnce(t, string(content), before.String(), after.String())), 0o644); err != nil {
		t.Fatal(err)
	}
}
