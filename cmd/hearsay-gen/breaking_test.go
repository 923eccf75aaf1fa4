package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const (
	control = `syntax = "proto3";
package app.v1;
import "hearsay/v1/annotations.proto";
message Control {
  option (hearsay.v1.message).state = STATE_SCOPE_CLUSTER;
  int32 limit = 1;
}
`
	controlFile    = "schema/app/v1/control.proto"
	descriptorFile = "gen/app/v1/descriptor.hearsay.go"
)

// enterProject changes to a new module with the schema control and its code.
func enterProject(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "go.mod", "module example.test/app\n")
	write(t, controlFile, control)
	expectRun(t, "", 0, "")
}

// expectRun generates with further flags, and returns the output. It must contain want, or be empty if want is.
func expectRun(t *testing.T, flags string, status int, want string) string {
	t.Helper()
	var stderr strings.Builder
	got := run(strings.Fields("-schema schema -out gen -tests=false "+flags), &stderr)
	output := filepath.ToSlash(stderr.String())
	if got != status || !strings.Contains(output, want) || want == "" && output != "" {
		t.Fatalf("%s: want status %d and %q, got %d:\n%s", flags, status, want, got, output)
	}
	return output
}

func read(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func edit(t *testing.T, name, old, text string) {
	t.Helper()
	write(t, name, strings.ReplaceAll(read(t, name), old, text))
}

func rename(t *testing.T, from, to string) {
	t.Helper()
	if err := os.Rename(from, to); err != nil {
		t.Fatal(err)
	}
}

func TestRefusalKeepsTheBaseline(t *testing.T) {
	enterProject(t)
	edit(t, controlFile, "= 1;", "= 2;")
	for _, flags := range []string{"", "", "-strict=false"} {
		expectRun(t, flags, 1, controlFile+":6:3: breaking change: field app.v1.Control.limit changes its number")
	}
}

func TestNothingIsWrittenUntilAccepted(t *testing.T) {
	guide := strings.Fields(string(manual.ReadFile(t, "docs/guides/schemas.md")))
	enterProject(t)
	before := read(t, descriptorFile)
	edit(t, controlFile, "int32", "string")
	output := expectRun(t, "", 1, "-accept app.v1.Control.limit\n")
	if !strings.Contains(strings.Join(guide, " "), strings.Join(strings.Fields(output), " ")) {
		t.Errorf("the guide does not show:\n%s", output)
	}
	expectRun(t, "-accept app.v1.Control.lim", 1, "matches no change")
	expectRun(t, "-accept a,b", 2, "want one full name")
	if read(t, descriptorFile) != before {
		t.Error("the code has changed")
	}
	expectRun(t, "-accept app.v1.Control.limit", 0, "")
	expectRun(t, "", 0, "")
}

func TestBaselineReplacesTheOutput(t *testing.T) {
	enterProject(t)
	expectRun(t, "-out released", 0, "")
	edit(t, controlFile, "= 1;", "= 1; bool unreleased = 2;")
	expectRun(t, "-baseline released", 0, "")
	edit(t, controlFile, "bool", "string")
	expectRun(t, "-baseline released", 0, "")

	edit(t, controlFile, "int32", "string")
	expectRun(t, "-accept app.v1", 0, "")
	expectRun(t, "-baseline released", 1, "from int32 to string")
	expectRun(t, "-baseline released -accept app.v1", 0, "")
	for _, wrong := range []string{"missing", "schema", "go.mod"} {
		expectRun(t, "-baseline "+wrong, 1, "is no directory with generated code")
	}
	expectRun(t, "-baseline=", 2, "want a directory")
}

func TestPackageRenamedWithItsFolder(t *testing.T) {
	enterProject(t)
	edit(t, controlFile, "app.v1", "app.v2")
	rename(t, "schema/app/v1", "schema/app/v2")
	expectRun(t, "", 1, "app.v1.Control is renamed to app.v2.Control")
	expectRun(t, "-accept app.v1", 0, "")
	expectRun(t, "", 0, "")
}

func TestMovedFileIsComparedWithItsLatestCode(t *testing.T) {
	enterProject(t)
	edit(t, controlFile, "int32", "string")
	rename(t, "schema/app", "schema/moved")
	expectRun(t, "", 1, "from int32 to string")
	expectRun(t, "-accept app.v1.Control.limit", 0, "")
	expectRun(t, "", 0, "")
}

func TestSchemasShareAnOutputFolder(t *testing.T) {
	enterProject(t)
	write(t, "second/shop/shop.proto", strings.NewReplacer("app.v1", "shop", "limit", "stock").Replace(control))
	expectRun(t, "-schema second", 0, "")
	expectRun(t, "", 0, "")
	expectRun(t, "-baseline gen", 1, "shop.Control is removed")
}

func TestDamagedCodeIsNoBaseline(t *testing.T) {
	enterProject(t)
	code := read(t, descriptorFile)
	for _, damaged := range []string{
		code[:len(code)/2],
		strings.Replace(code, "+\n", "+\n<<<<<<< HEAD\n", 1),
		strings.Replace(code, `""`, `"\xff"`, 1),
		strings.ReplaceAll(code, "fileDescriptorSet", "other"),
	} {
		write(t, descriptorFile, damaged)
		expectRun(t, "", 1, "cannot compare the schema with "+descriptorFile)
	}
	write(t, descriptorFile, strings.ReplaceAll(code, "\n", "\r\n"))
	expectRun(t, "", 0, "")
}

func TestCodeOfThePreviousReleaseIsABaseline(t *testing.T) {
	testenv.Slow(t)
	schemas, _ := filepath.Glob("../../internal/test/compat/testdata/*/user/schema")
	if len(schemas) != 1 {
		t.Fatalf("the recorded schemas are %v", schemas)
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(filepath.Dir(schemas[0]))); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	const file = "schema/app/v1/app.proto"
	released := read(t, file)
	edit(t, file, "string ", "bytes ")
	expectRun(t, "", 1, "from string to bytes")
	write(t, file, released)
	const first = "schema/app/v1/a.proto"
	goPackage := regexp.MustCompile(`(?m)^(import "hearsay|option .*go_package).*`).FindAllString(released, -1)
	write(t, first, `syntax = "proto3"; package other; message Job {}`+strings.Join(goPackage, "\n"))
	expectRun(t, "", 1, "Job moves from message app.v1.Job to message other.Job")
	if err := os.Remove(first); err != nil {
		t.Fatal(err)
	}
	expectRun(t, "", 0, "")
}

func TestMapIsFollowedToAnotherFolder(t *testing.T) {
	enterProject(t)
	write(t, "schema/old/link.proto", `syntax = "proto3"; package old; import "hearsay/v1/annotations.proto";
		message Link { option (hearsay.v1.message).map = "links"; string url = 1; }`)
	expectRun(t, "", 0, `note: map "links" of old.Link is new`)
	expectRun(t, "", 0, "")
	rename(t, "schema/old", "schema/moved")
	const file = "schema/moved/link.proto"
	edit(t, file, "package old", "package moved")
	edit(t, file, "links", "urls")
	expectRun(t, "", 1, `map "links" of old.Link is renamed to "urls"`)
	edit(t, file, "urls", "links")
	edit(t, file, "string", "int64")
	expectRun(t, "", 1, `map "links" keeps its values of the old type`)
	expectRun(t, "-accept moved.Link.url", 0, "note:")
	expectRun(t, "", 0, "") // although gen/old is still there
}

func TestRenameNeedsItsJSONName(t *testing.T) {
	enterProject(t)
	edit(t, controlFile, "limit", "max_load")
	expectRun(t, "", 1, `write [json_name = "limit"] on max_load`)
	edit(t, controlFile, "= 1;", `= 1 [json_name = "limit"];`)
	expectRun(t, "", 0, "")
	edit(t, controlFile, ` [json_name = "limit"]`, "")
	expectRun(t, "", 1, "-accept app.v1.Control.max_load\n")
}

func TestNumberIsNotReusedInSteps(t *testing.T) {
	enterProject(t)
	edit(t, controlFile, "int32 limit = 1;", "// gone")
	expectRun(t, "", 1, `add "reserved 1;"`)
	edit(t, controlFile, "// gone", "reserved 1;")
	expectRun(t, "", 0, "note:")
	edit(t, controlFile, "reserved 1;", "// gone")
	expectRun(t, "", 1, "no longer reserves the number 1")
	edit(t, controlFile, "// gone", "int32 views = 1;")
	expectRun(t, "", 1, "reuses the reserved number 1")
}

func TestDeletedFileIsRefused(t *testing.T) {
	enterProject(t)
	write(t, "schema/app/v1/other.proto", `syntax = "proto3"; package app.v1; message Other {}`)
	rename(t, controlFile, "control.proto")
	expectRun(t, "", 1, "app.v1.Control is removed")
}

func TestSuggestedAcceptHidesNoField(t *testing.T) {
	enterProject(t)
	edit(t, controlFile, "= 1;", "= 1; reserved 2;")
	expectRun(t, "", 0, "")
	edit(t, controlFile, " reserved 2;", "")
	expectRun(t, "", 1, "add -accept app.v1.Control.self\n")
	edit(t, controlFile, "int32", "string")
	if output := expectRun(t, "-accept app.v1.Control.self", 1, "limit changes its type"); strings.Contains(output, "reserves") {
		t.Errorf("the accepted change is reported:\n%s", output)
	}
}
