package codegen

import (
	"fmt"
	"go/ast"
	"go/format"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

// TestAnyCommentStaysComment checks that gofmt and the parser treat the text of any schema
// comment as a comment.
func TestAnyCommentStaysComment(t *testing.T) {
	pieces := rapid.SampledFrom([]string{
		"//go:build ignore", "go:generate x", "+build linux", "\n", "\r", "\u2028", "\f", "*/", "/*", " ", "\t", "//", "`", "\"",
		"package x", "func init() {}", "\x00", "\xff", "\uFEFF", "import \"C\"", "line x.go:1", "# Heading", "- item", "é",
	})
	property.Check(t, func(t *rapid.T) {
		comment := strings.Join(rapid.SliceOf(rapid.OneOf(pieces, rapid.String())).Draw(t, "comment"), "")
		var b strings.Builder
		b.WriteString(header("x.proto") + "\n\npackage x\n\n")
		for _, line := range docLines(comment) {
			b.WriteString("// " + line + "\n")
		}
		b.WriteString("type T int\n")
		source, err := format.Source([]byte(b.String()))
		if err != nil {
			t.Fatalf("%v:\n%s", err, b.String())
		}
		if !strings.HasPrefix(string(source), header("x.proto")+"\n\npackage x\n") {
			t.Fatalf("gofmt moved a line above the package clause:\n%s", source)
		}
		file, err := parser.ParseFile(token.NewFileSet(), "x.go", source, parser.ParseComments)
		if err != nil || len(file.Decls) != 1 {
			t.Fatalf("%v, %d declarations:\n%s", err, len(file.Decls), source)
		}
		for _, group := range file.Comments {
			for _, line := range group.List {
				if line.Text != header("x.proto") && directive.MatchString(line.Text) {
					t.Fatalf("a directive: %q", line.Text)
				}
			}
		}
	})
}

// schemaNames have a meaning in Go or in generated code, or conflict with each other.
var schemaNames = []string{
	"id", "ip", "node_id", "type", "func", "range", "size", "reset", "equal", "clone", "unknown", "m", "b", "i", "n", "err",
	"wire", "bytes", "string", "len", "append", "nil", "error", "kind", "has_id", "content", "content_kind", "value", "key",
	"budget", "spare_id", "merge_id", "clear_content", "tag", "none", "init", "main", "x1", "proto_descriptor", "unmarshal",
	"get_id", "get_one_id", "format", "fmt", "slices", "maps", "mine", "x", "y",
}

var scalarTypes = strings.Fields(`bool int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 float
	double string bytes E M0 M1 M0.Inner`)

// drawSchema draws a schema with two messages and an enum.
func drawSchema(t *rapid.T) string {
	var b strings.Builder
	b.WriteString("syntax = \"proto3\";\npackage p;\noption go_package = \"example.test/p\";\n")
	b.WriteString("enum E { E_ZERO = 0; E_ONE = 1; }\n")
	for k := range 2 {
		fmt.Fprintf(&b, "message M%d {\n", k)
		if k == 0 {
			b.WriteString("  message Inner { E e = 1; }\n")
		}
		drawFields(t, &b)
		b.WriteString("}\n")
	}
	return b.String()
}

func drawFields(t *rapid.T, b *strings.Builder) {
	names := rapid.SliceOfNDistinct(rapid.SampledFrom(schemaNames), 0, 12, rapid.ID[string]).Draw(t, "names")
	numbers := rapid.SliceOfNDistinct(rapid.OneOf(rapid.IntRange(1, 20), rapid.IntRange(20000, 1<<29-1)), len(names), len(names), rapid.ID[int]).Draw(t, "numbers")
	for k, name := range names {
		kind := rapid.SampledFrom(scalarTypes).Draw(t, "type")
		switch shape := rapid.IntRange(0, 4).Draw(t, "shape"); shape {
		case 0:
			fmt.Fprintf(b, "  %s %s = %d;\n", kind, name, numbers[k])
		case 1:
			fmt.Fprintf(b, "  optional %s %s = %d;\n", kind, name, numbers[k])
		case 2:
			fmt.Fprintf(b, "  repeated %s %s = %d;\n", kind, name, numbers[k])
		case 3:
			key := rapid.SampledFrom([]string{"string", "bool", "int32", "fixed64"}).Draw(t, "key")
			fmt.Fprintf(b, "  map<%s, %s> %s = %d;\n", key, kind, name, numbers[k])
		default:
			fmt.Fprintf(b, "  oneof one_%s { %s %s = %d; }\n", name, kind, name, numbers[k])
		}
	}
}

// compiled returns a function that opens the export data of a package or of its
// dependencies.
func compiled(t *testing.T, dir string) importer.Lookup {
	t.Helper()
	list, err := exec.Command("go", "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}", dir).Output()
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for line := range strings.Lines(string(list)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
	}
	return func(path string) (io.ReadCloser, error) { return os.Open(files[path]) }
}

// TestAnySchemaGivesCodeThatCompiles type-checks the code of random schemas. It
// also checks that the memory that decoders charge for a message is the size of its
// struct, with a slice for the pointer to unknown fields.
func TestAnySchemaGivesCodeThatCompiles(t *testing.T) {
	testenv.Long(t)
	fset := token.NewFileSet()
	imports := importer.ForCompiler(fset, "gc", compiled(t, "../../wire"))
	property.Check(t, func(t *rapid.T) {
		source := drawSchema(t)
		schema, err := Parse(fstest.MapFS{"p/p.proto": {Data: []byte(source)}})
		if err != nil {
			t.Fatalf("%v:\n%s", err, source)
		}
		model, err := Build(schema, Options{})
		if err != nil {
			t.Fatalf("%v:\n%s", err, source)
		}
		files, err := Emit(model, false)
		if err != nil {
			t.Fatal(err)
		}
		var trees []*ast.File
		for _, f := range files {
			tree, err := parser.ParseFile(fset, f.Path, f.Content, parser.SkipObjectResolution)
			if err != nil {
				t.Fatalf("%v:\n%s", err, source)
			}
			trees = append(trees, tree)
		}
		config := types.Config{Importer: imports}
		pkg, err := config.Check("example.test/p", fset, trees, nil)
		if err != nil {
			t.Fatalf("%v:\n%s", err, source)
		}
		sizes := types.SizesFor("gc", "amd64")
		for _, m := range model.Packages[0].Messages {
			if slices.ContainsFunc(m.Fields, func(f *Field) bool { return f.Shape == Optional || f.Shape == Case }) {
				continue // structSize counts their values, not their pointers
			}
			if size := sizes.Sizeof(pkg.Scope().Lookup(m.Name).Type()); size-8+24 != int64(m.Memory) {
				t.Errorf("%s has %d bytes and is charged as %d:\n%s", m.Name, size, m.Memory, source)
			}
		}
	})
}
