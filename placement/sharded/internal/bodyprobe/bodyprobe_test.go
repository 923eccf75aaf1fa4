package bodyprobe

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Every string in the package names a private field or type of net/http.
func TestPrivateNamesNeverGrow(t *testing.T) {
	want := []string{
		"src", "n", "checkEnd", "buf", "sawEOF", "stream", "declBodyBytes", "bodyBytes",
		"http.body", "http.http2requestBody", "http2.requestBody", "http.expectContinueReader", "readCloser",
		"sync", "sync/atomic", // the packages of harmless fields
	}
	paths, _ := filepath.Glob("*.go") // the pattern is valid
	var got []string
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(node ast.Node) bool {
			if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING {
				got = append(got, strings.Trim(literal.Value, `"`))
			}
			_, isImport := node.(*ast.ImportSpec)
			return !isImport
		})
	}
	if !slices.Equal(got, want) {
		t.Errorf("the package names %q, want %q", got, want)
	}
}
