package hosts

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
)

var saveAs = regexp.MustCompile("^Save this as `(.+)`:$")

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
