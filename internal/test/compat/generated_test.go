package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// userFolder has the program of a user: a schema, the code that the generator of the release wrote
// for it, and tests that use this code.
const userFolder = "user"

func (r release) userPackage() string { return "./" + r.path(userFolder, "gen/app/v1") }

func (r release) userTests() string { return "./" + r.path(userFolder, "...") }

// TestReleasedGeneratedCodeSaysToGenerateAgain builds generated code of the previous release, which could lose values.
func TestReleasedGeneratedCodeSaysToGenerateAgain(t *testing.T) {
	testenv.Long(t)
	expectCompileErrors(t, []string{previous.userPackage()}, "RunHearsayGenOfThisVersionAgain")
}

// TestReleasedProgramWithNewCode fails if a program that uses generated code no longer compiles
// with the code of the present generator, or cannot exchange state with a released member.
func TestReleasedProgramWithNewCode(t *testing.T) {
	testenv.Long(t)
	run(t, "go", "test", "-vet=off", "-overlay", previous.generateAgain(t), previous.userTests())
}

// TestReleasedProgramWithFlagsDoesNotCompile builds a program that sets and clears fields by their flags, with the code of the
// present generator. It must not get another meaning.
func TestReleasedProgramWithFlagsDoesNotCompile(t *testing.T) {
	testenv.Long(t)
	expectCompileErrors(t, []string{"-gcflags=-e", "-overlay", previous.generateAgain(t), "./testdata/clearing"},
		"cannot use 7", "unknown field HasMaybeNumber", "unknown field Done", "job.ResultKind undefined", "m.HasLimit undefined")
}

func expectCompileErrors(t *testing.T, args []string, wanted ...string) {
	t.Helper()
	output, err := exec.CommandContext(t.Context(), "go", append([]string{"build", "-o", os.DevNull}, args...)...).CombinedOutput()
	for _, want := range wanted {
		if err == nil || !strings.Contains(string(output), want) {
			t.Errorf("go build %s: want an error with %q, got %v:\n%s", args, want, err, output)
		}
	}
}

// generateAgain returns an overlay that replaces the generated code of a release by that of the present generator.
func (r release) generateAgain(t *testing.T) string {
	out := t.TempDir()
	r.generate(t, out, "-tests=false")
	return overlay(t, r.userPackage(), filepath.Join(out, "app", "v1"))
}

// generate runs the present generator on the schema of the release.
func (r release) generate(t *testing.T, out string, flags ...string) {
	t.Helper()
	run(t, "go", append([]string{"run", "../../../cmd/hearsay-gen", "-schema", r.path(userFolder, "schema"), "-out", out}, flags...)...)
}

// overlay returns a file that makes go read the code in a folder instead of a package.
func overlay(t *testing.T, replaced, folder string) string {
	t.Helper()
	target, err := filepath.Abs(replaced)
	if err != nil {
		t.Fatal(err)
	}
	replace := make(map[string]string)
	for _, file := range goFiles(t, target) {
		replace[file] = "" // go ignores it
	}
	for _, file := range goFiles(t, folder) {
		replace[filepath.Join(target, filepath.Base(file))] = file
	}
	name := filepath.Join(t.TempDir(), "overlay.json")
	writeJSON(t, name, map[string]any{"Replace": replace})
	return name
}

func goFiles(t *testing.T, folder string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(folder, "*.go"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no Go files in %s: %v", folder, err)
	}
	return files
}

// run runs a command that must succeed.
func run(t *testing.T, command string, args ...string) {
	t.Helper()
	if output, err := exec.CommandContext(t.Context(), command, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v\n%s", command, strings.Join(args, " "), err, output)
	}
}
