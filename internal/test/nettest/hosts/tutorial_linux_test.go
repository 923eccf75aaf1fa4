package hosts

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const tutorialPage = "docs/start/tutorial.md"

var saveAs = regexp.MustCompile("^Save this as `(.+)`:$")

// The example repeats the tutorial, so TestTutorial covers it too.
func TestExampleMatchesTheTutorial(t *testing.T) {
	wantFilesOfPage(t, tutorialPage, "examples/tutorial")
}

// wantFilesOfPage requires that the folder of an example has each file that a page tells the reader to save.
func wantFilesOfPage(t *testing.T, page, example string) {
	t.Helper()
	files := 0
	for _, block := range manual.ReadPage(t, page).Blocks {
		name := saveAs.FindStringSubmatch(block.Introduction)
		if name == nil || block.Language == "sh" { // commands right after a file share its introduction
			continue
		}
		files++
		if manual.ReadFile(t, example+"/"+name[1]) != block.Code {
			t.Errorf("%s differs from %s/%s", block.Position, example, name[1])
		}
	}
	if files == 0 {
		t.Errorf("%s has no line that matches %s", page, saveAs)
	}
}

// The test follows the tutorial from an empty directory. The nodes run on a host of their own, where their ports are free.
func TestTutorial(t *testing.T) {
	testenv.Long(t)
	h := newLab(t, 1, lan4).hosts[0]
	module, runs := buildTutorial(t, manual.ReadPage(t, tutorialPage).Blocks, "../workers", "examples/tutorial")
	if len(runs) != 3 {
		t.Fatalf("the tutorial runs its nodes %d times, want once for each transport", len(runs))
	}
	t.Parallel() // only now, because the compiler would starve the agents of other tests

	start := func(command string) *agent {
		return h.start("sh", "-ec", `cd "$0"; exec >&2 `+strings.Replace(command, "go run .", "./workers", 1), module)
	}
	for _, run := range runs {
		first, second, _ := strings.Cut(run, "\n")
		n1, n2 := start(first), start(second)
		awaitLine("n1 has capacity 8", n1, n2)
		awaitLine("n2 has capacity 2", n1, n2)

		n1.kill()
		n1 = start(strings.Replace(first, "-capacity 8", "-capacity 7", 1))
		awaitLine("n1 has capacity 7", n1, n2)
		awaitLine("n2 has capacity 2", n1)

		h.closePort(7947)
		h.iptables("-A INPUT -p tcp --dport 7946:7947 -j DROP")
		n2.kill()
		n2 = start(strings.Replace(second, "-capacity 2", "-capacity 5", 1))
		awaitLine("seed not responding", n2)
		h.iptables("-F")
		awaitLine("n2 has capacity 5", n1)
		awaitLine("n1 has capacity 7", n2)
		stopCleanly(n1, n2)
	}
}

// buildTutorial saves the files of a tutorial and runs its commands in one shell, up to the executable. It returns
// the new module, which the page calls folder, and the blocks of commands that start nodes. example has the finished module.
func buildTutorial(t *testing.T, blocks []manual.Block, folder, example string) (module string, runs []string) {
	t.Helper()
	var script strings.Builder
	for _, block := range blocks {
		switch name := saveAs.FindStringSubmatch(block.Introduction); {
		case name != nil:
			script.WriteString("cat >" + name[1] + " <<'EOF'\n" + block.Code + "EOF\n")
		case strings.HasPrefix(block.Code, "go run "):
			runs = append(runs, block.Code)
		case block.Language == "sh":
			script.WriteString(block.Code)
		}
	}
	module = t.TempDir()
	// With the checksums at hand, the go command need not ask a checksum database. Each tidy drops those that are not needed yet.
	commands := strings.NewReplacer(folder, `"$0"`, "go mod tidy", `cp "$1" go.sum; go mod tidy`).Replace(script.String())
	shell := exec.Command("sh", "-exc", commands+"go build", module, filepath.Join(manual.Root(t), example, "go.sum"))
	shell.Dir = manual.Root(t)
	if output, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	return module, runs
}

// awaitLine waits until each process has printed a line with the text.
func awaitLine(text string, all ...*agent) {
	for _, a := range all {
		a.t.Helper()
		a.await(text, func() bool { return a.logCount(text) > 0 })
	}
}

// stopCleanly stops the processes one after the other, and requires exit code 0.
func stopCleanly(all ...*agent) {
	for _, a := range all {
		a.t.Helper()
		a.leave()
		if a.process.ExitCode() != 0 {
			a.t.Errorf("%v after SIGTERM\n%s", a.process.Wait(), a.lastLines())
		}
	}
}
