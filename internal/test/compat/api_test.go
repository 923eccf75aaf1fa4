package compat

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// TestReleasedAPI fails if a program that uses an exported name may no longer compile.
func TestReleasedAPI(t *testing.T) {
	testenv.Long(t)
	today, err := API("../../../...")
	if err != nil {
		t.Fatal(err)
	}
	Check(t, today)
}

// A module that users can fetch needs a TestReleasedAPI of its own, because "./..." ends at each go.mod.
func TestEachModuleChecksItsNames(t *testing.T) {
	root := os.DirFS("../../..")
	must(t, fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Name() != "go.mod" {
			return err
		}
		folder := path.Dir(name)
		module, err := fs.ReadFile(root, name)
		if err != nil || !isPublic("", folder) || !strings.Contains(string(module), "module "+modulePath+"/"+folder+"\n") {
			return err
		}
		if test, _ := fs.ReadFile(root, folder+"/released_test.go"); !strings.Contains(string(test), `compat.API("./...")`) {
			t.Errorf("no test checks the names of all packages of %s: copy otel/released_test.go", folder)
		}
		return nil
	}))
}

// packages are checked packages by path.
type packages map[string]*types.Package

// Import implements types.Importer.
func (p packages) Import(path string) (*types.Package, error) { return p[path], nil }

// namesOfSources returns the names of the packages a and b. a can import b.
func namesOfSources(t *testing.T, a, b string) Names {
	t.Helper()
	checked, files := make(packages), token.NewFileSet()
	for _, source := range []struct{ name, text string }{{"b", b}, {"a", a}} {
		file, err := parser.ParseFile(files, source.name, "package "+source.name+"\n"+source.text, 0)
		if err != nil {
			t.Fatal(err)
		}
		config := types.Config{Importer: checked}
		p, err := config.Check(modulePath+"/"+source.name, files, []*ast.File{file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		checked[p.Path()] = p
	}
	return namesOf([]*types.Package{checked[modulePath+"/a"], checked[modulePath+"/b"]})
}

func TestCompatibleChangesOfAPI(t *testing.T) {
	for _, test := range []struct{ name, released, today string }{
		{"new function", "func F()", "func F(); func G()"},
		{"new field", "type T struct { A int }", "type T struct { A int; B string; c int }"},
		{"new method", "type T int", "type T int; func (T) M() {}"},
		{"names of parameters", "func F(a int, b ...string) (c error)", "func F(x int, _ ...string) error"},
		{"names of type parameters", "func F[T any](T) (_ []T) { return }", "func F[U any](U) (_ []U) { return }"},
		{"other names of a type", "func F(interface{}, byte, rune)", "func F(any, uint8, int32)"},
		{"pointer to value receiver", "type T int; func (*T) M() {}", "type T int; func (T) M() {}"},
		{"method of an embedded field", "type T struct{}; func (T) M() {}", "type t struct{}; func (t) M() {}; type T struct { t }"},
		{"method of a sealed interface", "type I interface { A(); b() }", "type I interface { A(); b(); C() }"},
		{"default", "const DefaultSize = 8", "const DefaultSize = 9"},
		{"wider range", "const MinSize, MaxSize = 8, 64", "const MinSize, MaxSize = 4, 128"},
		{"alias of the same type", "type T int; func F(T) map[T]*T", "type t = T; type T int; func F(t) map[t]*t"},
	} {
		if problems := broken(namesOfSources(t, test.released, ""), namesOfSources(t, test.today, "")); len(problems) > 0 {
			t.Errorf("%s: %q", test.name, problems)
		}
	}
}

func TestIncompatibleChangesOfAPI(t *testing.T) {
	for _, test := range []struct{ name, released, today string }{
		{"removed function", "func F()", "func f()"},
		{"removed field", "type T struct { A int }", "type T struct { a int }"},
		{"removed method", "type T int; func (T) M() {}", "type T int"},
		{"type of a parameter", "func F(int)", "func F(int64)"},
		{"variadic parameter", "func F([]int)", "func F(...int)"},
		{"new result", "func F() int", "func F() (int, error)"},
		{"type of a field", "type T struct { A int }", "type T struct { A uint }"},
		{"name in JSON", "type T struct { A int `json:\"a\"` }", "type T struct { A int `json:\"b\"` }"},
		{"value of a constant", "type T int; const (A T = iota; B)", "type T int; const (B T = iota; A)"},
		{"narrower range", "const MaxSize = 64", "const MaxSize = 32"},
		{"higher minimum", "const MinSize = 8", "const MinSize = 9"},
		{"type of a default", "const DefaultSize = 8", "const DefaultSize int = 8"},
		{"new method of an interface", "type I interface { A() }", "type I interface { A(); B() }"},
		{"sealed interface", "type I interface { A() }", "type I interface { A(); b() }"},
		{"struct without ==", "type T struct { A int }", "type T struct { A int; b []int }"},
		{"value to pointer receiver", "type T int; func (T) M() {}", "type T int; func (*T) M() {}"},
		{"underlying type", "type T int", "type T uint"},
		{"constraint", "func F[T any](T) {}", "func F[T comparable](T) {}"},
		{"type of a variable", "var V error", "var V any"},
		{"direction of a channel", "func F() chan int", "func F() <-chan int"},
		{"alias to another type", "type T struct { A int }", "type t struct { B int }; type T = t"},
	} {
		problems := broken(namesOfSources(t, test.released, ""), namesOfSources(t, test.today, ""))
		if len(problems) == 0 {
			t.Errorf("%s: no problem found", test.name)
		}
	}
}

// A type can move to another package if its old name becomes an alias.
func TestTypeCanMove(t *testing.T) {
	const declaration = "type T struct { A int }; func (*T) M(T) {}"
	released := namesOfSources(t, declaration+"; func F(T) *T", "")
	const alias = `import "` + modulePath + `/b"; type T = b.T`
	if problems := broken(released, namesOfSources(t, alias+"; func F(T) *T", declaration)); len(problems) > 0 {
		t.Errorf("%q", problems)
	}
	if problems := broken(released, namesOfSources(t, alias+"; func F(T) *T", "type T struct { A int }")); len(problems) == 0 {
		t.Error("the lost method was not found")
	}
	if problems := broken(released, namesOfSources(t, alias+"; func F(T) T", declaration)); len(problems) == 0 {
		t.Error("the changed function was not found")
	}
	reverse := namesOfSources(t, alias, declaration)
	if problems := broken(reverse, namesOfSources(t, "type T struct { A int }", declaration)); len(problems) == 0 {
		t.Error("the lost alias was not found")
	}
}

func TestFileOfNames(t *testing.T) {
	names := Names{"b": "of at least 8", "a -x": "text: z"}
	read, err := parse(names.String())
	if err != nil || read.String() != "a -x: text: z\nb: of at least 8\n" {
		t.Errorf("%v, %v", read, err)
	}
	for _, invalid := range []string{"a\n", "a: b\na: c\n"} {
		if _, err := parse(invalid); err == nil {
			t.Errorf("%q is accepted", invalid)
		}
	}
}
