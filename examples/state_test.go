package examples_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The test follows the steps of docs/getting-started.md in a new module with the go.mod
// of the example.
func TestStateOfOneNodeIsPrintedByAnother(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if runtime.GOOS == "windows" {
		testenv.NotApplicable(t, "Windows cannot interrupt a process")
	}
	here, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	module := t.TempDir()
	write := func(name, content string) {
		name = filepath.Join(module, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("go.mod", strings.Replace(readFile(t, "state/go.mod"), "=> ../..", "=> "+here, 1))
	write("go.sum", readFile(t, "state/go.sum"))
	files, generate := steps(t)
	for name, content := range files {
		write(name, content)
	}
	run := func(arguments ...string) {
		t.Helper()
		command := exec.Command("go", arguments...)
		command.Dir = module
		if output, err := command.CombinedOutput(); err != nil {
			t.Fatalf("go %v: %v\n%s", arguments, err, output)
		}
	}
	run(generate...)
	run(slices.Concat([]string{"test"}, buildFlags, []string{"./..."})...)
	run(slices.Concat([]string{"build", "-o", "services"}, buildFlags, []string{"."})...)
	program := filepath.Join(module, "services")

	first := start(t, program, "-version", "1.0")
	address := first.await(t, regexp.MustCompile(`127\.0\.0\.1:\d+`))
	second := start(t, program, "-id", "n2", "-version", "2.0", address)
	first.await(t, regexp.MustCompile(`n2 version 2\.0`))
	second.await(t, regexp.MustCompile(`n1 version 1\.0`))
	second.interrupt(t)
	first.interrupt(t)
	checkWithSilentSeed(t, program)
}

func TestGettingStartedHasItsSteps(t *testing.T) { steps(t) }

// steps returns the files of docs/getting-started.md, and the arguments of go that generate code.
func steps(t *testing.T) (files map[string]string, generate []string) {
	t.Helper()
	page := readFile(t, "../docs/getting-started.md")
	command := regexp.MustCompile(`(?m)^    go (tool hearsay-gen .*)$`).FindStringSubmatch(page)
	if command == nil {
		t.Fatal("getting-started.md does not run go tool hearsay-gen")
	}
	return map[string]string{
		"schema/app/v1/service.proto": block(t, page, "in a folder `schema`:", "proto"),
		"main.go":                     block(t, page, "`main.go`:", "go"),
		"main_test.go":                block(t, page, "`main_test.go`:", "go"),
	}, strings.Fields(command[1])
}

// block returns the first code block in the given language after a text in a page.
func block(t *testing.T, page, text, language string) string {
	t.Helper()
	_, rest, found := strings.Cut(page, text)
	_, rest, opened := strings.Cut(rest, "```"+language+"\n")
	code, _, closed := strings.Cut(rest, "```")
	if !found || !opened || !closed {
		t.Fatalf("getting-started.md has no %s code block after %q", language, text)
	}
	return code
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
