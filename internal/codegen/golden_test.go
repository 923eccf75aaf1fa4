package codegen

import (
	"bytes"
	"errors"
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"golang.org/x/tools/txtar"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// golden is an archive in testdata. Its folder schema/ is the input. Its folder out/
// is the generated code, or its file errors lists the problems of the schema.
type golden struct {
	file    string
	schema  fstest.MapFS
	options Options
	// hasTypesOnly leaves functions and tests out of the archive.
	hasTypesOnly bool
	want         []txtar.File
}

// readGolden reads an archive. The lines "-M file.proto=package" and "-types" of its
// comment are flags.
func readGolden(t *testing.T, file string) *golden {
	t.Helper()
	archive, err := txtar.ParseFile(file)
	if err != nil {
		t.Fatal(err)
	}
	g := &golden{file: file, schema: fstest.MapFS{}, options: Options{Tests: true}}
	g.options.Packages = map[string]string{}
	for line := range strings.Lines(string(archive.Comment)) {
		line = strings.TrimSpace(line)
		if mapping, ok := strings.CutPrefix(line, "-M "); ok {
			name, pkg, _ := strings.Cut(mapping, "=")
			g.options.Packages[name] = pkg
		}
		g.hasTypesOnly = g.hasTypesOnly || line == "-types"
	}
	for _, f := range archive.Files {
		if name, ok := strings.CutPrefix(f.Name, "schema/"); ok {
			g.schema[name] = &fstest.MapFile{Data: unescape(f.Data)}
		} else {
			g.want = append(g.want, f)
		}
	}
	return g
}

// unescape replaces names of characters that editors remove or hide: <U+000D>
// becomes a carriage return.
func unescape(b []byte) []byte {
	return []byte(strings.NewReplacer("<U+000D>", "\r", "<U+2028>", "\u2028", "<U+2029>", "\u2029",
		"<U+0085>", "\u0085", "<U+FEFF>", "\uFEFF", "<U+202E>", "\u202E", "<U+000C>", "\f").Replace(string(b)))
}

// generate returns the generated files, or one file with the problems.
func (g *golden) generate(t *testing.T) []txtar.File {
	t.Helper()
	files, err := Generate(g.schema, g.options)
	if problems, ok := errors.AsType[Problems](err); ok {
		return []txtar.File{{Name: "errors", Data: []byte(problems.Error() + "\n")}}
	}
	if err != nil {
		t.Fatal(err)
	}
	var list []txtar.File
	for _, f := range files {
		list = append(list, txtar.File{Name: "out/" + f.Path, Data: f.Content})
	}
	return list
}

// archived returns the part of the generated files that the archive holds.
func (g *golden) archived(t *testing.T, files []txtar.File) []txtar.File {
	if !g.hasTypesOnly {
		return files
	}
	var list []txtar.File
	for _, f := range files {
		if !strings.HasSuffix(f.Name, testEnding) {
			list = append(list, txtar.File{Name: f.Name, Data: withoutFunctions(t, f.Data)})
		}
	}
	return list
}

// withoutFunctions removes the functions that have comments, and those comments, from a Go file.
func withoutFunctions(t *testing.T, source []byte) []byte {
	t.Helper()
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, "", source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for _, decl := range slices.Backward(file.Decls) {
		if function, ok := decl.(*ast.FuncDecl); ok && function.Doc != nil {
			from, to := fset.Position(function.Doc.Pos()).Offset, fset.Position(function.End()).Offset
			source = slices.Concat(bytes.TrimRight(source[:from], "\n"), source[to:])
		}
	}
	return source
}

func (g *golden) rewrite(t *testing.T, got []txtar.File) {
	t.Helper()
	old, err := txtar.ParseFile(g.file)
	if err != nil {
		t.Fatal(err)
	}
	archive := &txtar.Archive{Comment: old.Comment}
	for _, f := range old.Files {
		if strings.HasPrefix(f.Name, "schema/") {
			archive.Files = append(archive.Files, f)
		}
	}
	archive.Files = append(archive.Files, got...)
	if err := os.WriteFile(g.file, txtar.Format(archive), 0o666); err != nil {
		t.Fatal(err)
	}
}

func goldens(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("testdata/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatalf("no golden files: %v", err)
	}
	return files
}

func TestGeneratedFilesAreGolden(t *testing.T) {
	for _, file := range goldens(t) {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txtar"), func(t *testing.T) {
			g := readGolden(t, file)
			got := g.generate(t)
			if again := g.generate(t); !bytes.Equal(txtar.Format(&txtar.Archive{Files: got}), txtar.Format(&txtar.Archive{Files: again})) {
				t.Error("a second run generated different files")
			}
			for _, f := range got {
				noDirectives(t, f)
			}
			got = g.archived(t, got)
			if *update {
				g.rewrite(t, got)
				return
			}
			compare(t, g.want, got)
		})
	}
}

var directive = regexp.MustCompile(`(?m)^\s*//(\S|\s*\+build|\s*$\n\s*package )`)

// noDirectives checks that Go tools take no comment for a directive.
func noDirectives(t *testing.T, f txtar.File) {
	t.Helper()
	if found := directive.FindString(string(f.Data)); found != "" && f.Name != "errors" {
		t.Errorf("%s has the directive %q", f.Name, found)
	}
}

func compare(t *testing.T, want, got []txtar.File) {
	t.Helper()
	wanted := map[string][]byte{}
	for _, f := range want {
		wanted[f.Name] = f.Data
	}
	for _, f := range got {
		expected, ok := wanted[f.Name]
		delete(wanted, f.Name)
		switch {
		case !ok:
			t.Errorf("%s is not in the golden file:\n%s", f.Name, f.Data)
		case !bytes.Equal(expected, f.Data):
			t.Errorf("%s differs from the golden file. If the change is wanted, run this test with -update. Generated:\n%s", f.Name, f.Data)
		}
	}
	for name := range wanted {
		t.Errorf("%s is in the golden file and was not generated", name)
	}
}

// TestProblemsHavePositions removes, repeats and swaps words of a schema. Each problem of
// the result must have a position.
func TestProblemsHavePositions(t *testing.T) {
	seed := testenv.Seed(1)
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	valid := readGolden(t, "testdata/proto3.txtar").schema
	found := 0
	for range 40 {
		words := regexp.MustCompile(`\w+|\s+|.`).FindAllString(string(valid["shop/v1/order.proto"].Data), -1)
		for range 1 + rng.IntN(4) {
			from, to := rng.IntN(len(words)), rng.IntN(len(words))
			switch rng.IntN(3) {
			case 0:
				words = slices.Delete(words, from, from+1)
			case 1:
				words = slices.Insert(words, to, words[from])
			default:
				words[from], words[to] = words[to], words[from]
			}
		}
		source := strings.Join(words, "")
		fsys := maps.Clone(valid)
		fsys["shop/v1/order.proto"] = &fstest.MapFile{Data: []byte(source)}
		_, err := Generate(fsys, Options{})
		problems, ok := errors.AsType[Problems](err)
		if err != nil && !ok {
			t.Fatalf("%v:\n%s", err, source)
		}
		for _, p := range problems {
			found++
			if p.Line == 0 || p.Column == 0 {
				t.Errorf("no position: %v:\n%s", p, source)
			}
		}
	}
	if found == 0 {
		t.Error("no schema had a problem")
	}
}
