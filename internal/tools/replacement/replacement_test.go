package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// check returns the types of a package with one file and no imports.
func check(t *testing.T, source string) *types.Package {
	t.Helper()
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, "file.go", "package memberlist\n"+source, 0)
	if err != nil {
		t.Fatal(err)
	}
	checked, err := new(types.Config).Check(original, positions, []*ast.File{file}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return checked
}

func TestEachExportedNameGetsAnAlias(t *testing.T) {
	got, err := aliases(check(t, `
		type Config struct{}
		const Limit = 3
		func Create() {}
		func Log(c *Config, words ...string) {}
		func Parse(text string) (c Config, err error) { return }
		func hidden() {}`), []string{"Create"})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"type Config = memberlist.Config\n",
		"const Limit = memberlist.Limit\n",
		"func Log(c *Config, words ...string) {\nmemberlist.Log(c, words...)\n}",
		"func Parse(text string) (c Config, err error) {\nreturn memberlist.Parse(text)\n}",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in:\n%s", want, got)
		}
	}
	if strings.Contains(got, "Create") || strings.Contains(got, "hidden") {
		t.Errorf("a name of the bridge or an unexported one has an alias:\n%s", got)
	}
}

// A copy of a variable would not see assignments to the original's.
func TestExportedVariableIsRefused(t *testing.T) {
	if _, err := aliases(check(t, "var Debug bool"), nil); err == nil || !strings.Contains(err.Error(), "Debug") {
		t.Errorf("got %v, want an error that names the variable", err)
	}
}

// bridge returns a folder with a test, and with a file that imports a package.
func bridge(t *testing.T, imported string) string {
	t.Helper()
	folder := t.TempDir()
	source := "// Package old is gone.\npackage old\n\nimport \"" + imported + "\"\n\n// T stays.\ntype T int\n\nconst A, B = 1, 2\n\nfunc (T) Node() {}\nfunc Create() {}\n"
	for _, name := range []string{"file.go", "file_test.go"} {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(source), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	return folder
}

func TestBridgeIsCopiedIntoThePackageMemberlist(t *testing.T) {
	files, declared, err := copyBridge(bridge(t, original))
	if err != nil {
		t.Fatal(err)
	}
	if want := "package memberlist\n\nimport \"hearsay.invalid/memberlist\"\n\n// T stays.\n"; len(files) != 1 || !strings.HasPrefix(files["file.go"], want) {
		t.Errorf("got %q, want only file.go, which begins with %q", files, want)
	}
	if want := []string{"T", "A", "B", "Create"}; !slices.Equal(declared, want) {
		t.Errorf("declared %v, want %v", declared, want)
	}
}

func TestInternalImportIsRefused(t *testing.T) {
	if _, _, err := copyBridge(bridge(t, "example.test/internal/part")); err == nil || !strings.Contains(err.Error(), "use a public package") {
		t.Errorf("got %v, want an error with the remedy", err)
	}
}
