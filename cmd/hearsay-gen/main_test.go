package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const service = `syntax = "proto3";
package app.v1;
import "google/protobuf/timestamp.proto";
import "hearsay/v1/options.proto";
option (hearsay.v1.go_package) = "example.test/app/gen/app/v1;appv1";

// ServiceState is the state that each member publishes about its service.
message ServiceState {
  string version = 1;
  repeated string tags = 2;
  google.protobuf.Timestamp started = 3;
}
`

func write(t *testing.T, name, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o777); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(content), 0o666); err != nil {
		t.Fatal(err)
	}
}

func TestOutputFoldersMatchSchemaFolders(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "schema/app/v1/service.proto"), service)
	var stderr bytes.Buffer
	if status := run([]string{"-schema", filepath.Join(dir, "schema"), "-out", filepath.Join(dir, "gen")}, &stderr); status != 0 {
		t.Fatalf("status %d: %s", status, &stderr)
	}
	for _, name := range []string{"descriptor.hearsay.go", "service_state.hearsay.go", "service_state.hearsay_test.go"} {
		if _, err := os.Stat(filepath.Join(dir, "gen/app/v1", name)); err != nil {
			t.Error(err)
		}
	}
	if status := run([]string{"-schema", filepath.Join(dir, "schema"), "-out", filepath.Join(dir, "gen"), "-tests=false"}, &stderr); status != 0 {
		t.Fatalf("status %d: %s", status, &stderr)
	}
	if _, err := os.Stat(filepath.Join(dir, "gen/app/v1/service_state.hearsay_test.go")); err == nil {
		t.Error("-tests=false did not remove the test file")
	}
}

func TestInvalidSchemasWriteNothing(t *testing.T) {
	dir := t.TempDir()
	schema := filepath.Join(dir, "schema")
	write(t, filepath.Join(schema, "app/v1/service.proto"), service)
	write(t, filepath.Join(schema, "app/v1/bad.proto"), "syntax = \"proto3\";\npackage app.v1;\nmessage Bad {\n  Missing m = 1;\n}\n")
	var stderr bytes.Buffer
	if status := run([]string{"-schema", schema, "-out", filepath.Join(dir, "gen")}, &stderr); status != 1 {
		t.Errorf("status %d, want 1", status)
	}
	if want := filepath.Join(schema, "app/v1/bad.proto") + ":4:3: "; !strings.Contains(stderr.String(), want) {
		t.Errorf("no %q in:\n%s", want, &stderr)
	}
	if _, err := os.Stat(filepath.Join(dir, "gen")); err == nil {
		t.Error("the output folder exists")
	}
}

func TestProtosWritesOptions(t *testing.T) {
	dir := t.TempDir()
	var stderr bytes.Buffer
	if status := run([]string{"-protos", dir}, &stderr); status != 0 {
		t.Fatalf("status %d: %s", status, &stderr)
	}
	content, err := os.ReadFile(filepath.Join(dir, "hearsay/v1/options.proto"))
	if err != nil || !strings.Contains(string(content), "package hearsay.v1;") {
		t.Errorf("%v:\n%s", err, content)
	}
}

func TestInvalidArgumentsAreErrors(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "schema/a.proto"), "syntax = \"proto3\";\nmessage A {}\n")
	schema, out := filepath.Join(dir, "schema"), filepath.Join(dir, "out")
	tests := []struct {
		name    string
		args    []string
		status  int
		message string
	}{
		{"no schema", []string{"-out", out}, 2, "-schema is missing"},
		{"no out", []string{"-schema", schema}, 2, "-out is missing"},
		{"argument", []string{"-schema", schema, "-out", out, "a.proto"}, 2, `unexpected argument "a.proto"`},
		{"flag", []string{"-proto"}, 2, "not defined"},
		{"protos with out", []string{"-protos", out, "-out", out}, 2, "cannot be combined with -schema and -out"},
		{"protos in a file", []string{"-protos", filepath.Join(dir, "schema/a.proto")}, 1, "a.proto"},
		{"package without file", []string{"-M", "example.test/a"}, 2, "file.proto=import/path;name"},
		{"invalid package", []string{"-M", "a.proto=a b"}, 2, "not a Go import path"},
		{"no such schema", []string{"-schema", filepath.Join(dir, "none"), "-out", out}, 1, "none"},
		{"empty schema", []string{"-schema", t.TempDir(), "-out", out}, 1, "no .proto file"},
		{"no package", []string{"-schema", schema, "-out", out}, 1, "-M a.proto="},
		{"package from the flag", []string{"-schema", schema, "-out", out, "-M", "a.proto=example.test/a;a"}, 0, ""},
		{"help", []string{"-h"}, 0, "Usage"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var stderr bytes.Buffer
			if status := run(test.args, &stderr); status != test.status {
				t.Errorf("status %d, want %d", status, test.status)
			}
			if !strings.Contains(stderr.String(), test.message) {
				t.Errorf("no %q in:\n%s", test.message, &stderr)
			}
		})
	}
}

// userTest is a test that a user could write with the generated code.
const userTest = `package app

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/wire"

	appv1 "example.test/app/gen/app/v1"
)

func TestState(t *testing.T) {
	state := appv1.ServiceState{Version: "1.2.3", Tags: []string{"blue"}, Started: wire.NewTimestamp(time.Now())}
	var decoded appv1.ServiceState
	if err := decoded.Unmarshal(state.AppendTo(nil)); err != nil || !decoded.Equal(&state) {
		t.Errorf("%v: %+v", err, decoded)
	}
}
`

// TestGeneratorWorksInNewModule follows the documentation: it creates a module with a
// schema and a tool line, and runs go generate, go mod tidy and go test.
func TestGeneratorWorksInNewModule(t *testing.T) {
	testenv.Long(t)
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	sums, err := os.ReadFile(filepath.Join(root, "go.sum"))
	if err != nil {
		t.Fatal(err)
	}
	m := userModule(t.TempDir())
	write(t, filepath.Join(string(m), "go.sum"), string(sums))
	write(t, filepath.Join(string(m), "schema/app/v1/service.proto"), service)
	write(t, filepath.Join(string(m), "generate.go"), "package app\n\n//go:generate go tool hearsay-gen -schema schema -out gen\n")

	const ours = "github.com/hearsay-gossip/hearsay"
	m.run(t, "mod", "init", "example.test/app")
	// This replaces go get -tool, because no proxy has this version.
	m.run(t, "mod", "edit", "-require="+ours+"@v0.0.0", "-replace="+ours+"="+root, "-tool="+ours+"/cmd/hearsay-gen")
	m.run(t, "mod", "tidy")
	m.run(t, "generate", "./...")
	write(t, filepath.Join(string(m), "app_test.go"), userTest)
	m.run(t, "mod", "tidy")
	m.run(t, "vet", "./...")
	tested := m.run(t, "test", "-v", "./...")
	for _, test := range []string{"TestState", "TestServiceState", "FuzzServiceState"} {
		if !strings.Contains(tested, "--- PASS: "+test) {
			t.Errorf("%s did not run:\n%s", test, tested)
		}
	}
	// A second run must not change go.mod.
	m.run(t, "generate", "./...")
	m.run(t, "mod", "tidy", "-diff")
}

// userModule is the folder of a module.
type userModule string

// run runs the go command in the module and returns its output.
func (m userModule) run(t *testing.T, args ...string) string {
	t.Helper()
	command := exec.Command("go", args...)
	command.Dir = string(m)
	command.Env = append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -mod=mod -buildvcs=false", "GOWORK=off")
	output, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, output)
	}
	return string(output)
}
