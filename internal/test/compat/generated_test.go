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
	run(t, "go", "test", "-vet=off", "-overlay", previous.upgradeUser(t), previous.userTests())
}

// TestReleasedProgramWithFlagsDoesNotCompile builds a program that sets and clears fields by their flags, with the code of the
// present generator. It must not get another meaning.
func TestReleasedProgramWithFlagsDoesNotCompile(t *testing.T) {
	testenv.Long(t)
	expectCompileErrors(t, []string{"-gcflags=-e", "-overlay", previous.upgradeUser(t), "./testdata/clearing"},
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

// upgradeUser returns an overlay with the user's program of a release after the upgrade steps. It has the code of the present
// generator, and the patches.
func (r release) upgradeUser(t *testing.T) string {
	out := t.TempDir()
	r.generate(t, out, "-tests=false")
	return overlay(t, map[string]string{r.userPackage(): filepath.Join(out, "app", "v1"), r.path(userFolder): r.patchUser(t)})
}

// patchUser returns a folder with a patched copy of the user's program.
func (r release) patchUser(t *testing.T) string {
	root, folder := t.TempDir(), "internal/test/compat/"+r.path(userFolder)
	must(t, os.CopyFS(filepath.Join(root, folder), os.DirFS(r.path(userFolder))))
	for _, patch := range r.patches(t) {
		run(t, "git", "-C", root, "apply", "--include", folder+"/*", patch)
	}
	return filepath.Join(root, folder)
}

// patches returns the absolute paths of a release's patches, in the order in which they apply.
func (r release) patches(t *testing.T) []string {
	pattern, err := filepath.Abs(r.path("*.patch"))
	must(t, err)
	patches, err := filepath.Glob(pattern)
	must(t, err)
	return patches
}

// generate runs the present generator on the schema of the release.
func (r release) generate(t *testing.T, out string, flags ...string) {
	t.Helper()
	run(t, "go", append([]string{"run", "../../../cmd/hearsay-gen", "-schema", r.path(userFolder, "schema"), "-out", out}, flags...)...)
}

// overlay returns a file that makes go read the code in a folder instead of a package, for each package that is a key of folders.
func overlay(t *testing.T, folders map[string]string) string {
	t.Helper()
	replace := make(map[string]string)
	for replaced, folder := range folders {
		target, err := filepath.Abs(replaced)
		must(t, err)
		for _, file := range goFiles(t, target) {
			replace[file] = "" // go ignores it
		}
		for _, file := range goFiles(t, folder) {
			replace[filepath.Join(target, filepath.Base(file))] = file
		}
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
