package membership

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestPartsOnlyAskThePaceItsThreeQuestions(t *testing.T) {
	questions := []string{"wait", "mayContact", "isEvidence"}
	names, err := filepath.Glob("*.go")
	if err != nil || len(names) == 0 {
		t.Fatalf("no source files: %v", err)
	}
	files := token.NewFileSet()
	for _, name := range names {
		if name == "crowd.go" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		asked := map[ast.Expr]bool{}
		for node := range ast.Preorder(file) {
			switch selector, ok := node.(*ast.SelectorExpr); {
			case !ok:
			case slices.Contains(questions, selector.Sel.Name):
				asked[selector.X] = true
			case selector.Sel.Name == "pace" && !asked[selector]:
				t.Errorf("%v uses the pace without asking one of %v", files.Position(selector.Pos()), questions)
			}
		}
	}
}
