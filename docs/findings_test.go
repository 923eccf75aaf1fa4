package docs_test

// This file finds the kinds of findings in the source of all modules, and compares them with the manual. To be quick it has no
// types, so it marks the text that it cannot work out.

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
)

func TestEveryKindOfFindingIsExplained(t *testing.T) {
	const page = "reference/findings.md"
	var rows []string
	for _, match := range regexp.MustCompile("(?m)^\\| `([a-z_-]+)`").FindAllStringSubmatch(read(t, page), -1) {
		rows = append(rows, match[1])
	}
	kinds := readProduct(t).kindsOfFindings()
	for _, row := range rows {
		if !slices.Contains(kinds, row) {
			t.Errorf("%s has a row for %q, but kindsOfFindings does not find that kind in the source", page, row)
		}
	}
	for _, kind := range kinds {
		if !slices.Contains(rows, kind) {
			t.Errorf("the kind %q needs a row in %s", kind, page)
		}
	}
}

// unknown stands for text that is known only at run time.
const unknown = "…"

// notProduct matches the files of tests, tools and examples, and generated ones.
var notProduct = regexp.MustCompile(`_test\.go$|^(docs|internal/test|internal/tools)/|(^|/)(examples?|testdata|gen|replacement|\.[^/]*)/`)

// product has the Go files that run in a node, by folder.
type product struct {
	positions *token.FileSet
	files     map[string][]*ast.File
}

func readProduct(t *testing.T) *product {
	t.Helper()
	p := &product{token.NewFileSet(), map[string][]*ast.File{}}
	for _, name := range slices.DeleteFunc(manual.Files(t, ".go"), notProduct.MatchString) {
		file, err := parser.ParseFile(p.positions, name, read(t, "../"+name), parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		p.files[path.Dir(name)] = append(p.files[path.Dir(name)], file)
	}
	return p
}

// scope is a declaration in a package, in which names are looked up.
type scope struct {
	*product
	folder      string
	declaration ast.Decl
}

// visit calls f for each node of a type in a package.
func visit[N ast.Node](p *product, folder string, f func(scope, N)) {
	for _, file := range p.files[folder] {
		for _, declaration := range file.Decls {
			ast.Inspect(declaration, func(node ast.Node) bool {
				if n, ok := node.(N); ok {
					f(scope{p, folder, declaration}, n)
				}
				return true
			})
		}
	}
}

var nameOfKind = regexp.MustCompile(`^(kind|finding)[A-Z]`)

// kindsOfFindings returns the kinds in literals of Finding, and in constants whose names or comments say that they are kinds.
func (p *product) kindsOfFindings() (kinds []string) {
	for folder := range p.files {
		hasFindings := false
		visit(p, folder, func(s scope, literal *ast.CompositeLit) {
			if literal.Type == nil || !strings.HasSuffix(types.ExprString(literal.Type), "Finding") {
				return
			}
			hasFindings = true
			for node := range ast.Preorder(literal) {
				if field, ok := node.(*ast.KeyValueExpr); ok && types.ExprString(field.Key) == "Kind" {
					kinds = append(kinds, s.texts(field.Value)...)
				}
			}
		})
		if !hasFindings {
			continue
		}
		visit(p, folder, func(s scope, constant *ast.ValueSpec) {
			group, _ := s.declaration.(*ast.GenDecl)
			isKindGroup := group != nil && strings.HasPrefix(group.Doc.Text(), "The kinds of findings")
			for i, value := range constant.Values {
				if isKindGroup || nameOfKind.MatchString(constant.Names[i].Name) {
					kinds = append(kinds, s.texts(value)...)
				}
			}
		})
	}
	visit(p, "clusterstate", func(s scope, call *ast.CallExpr) { // Store.findings gives its kinds a prefix
		if function, ok := s.declaration.(*ast.FuncDecl); ok && function.Name.Name == "findings" && types.ExprString(call.Fun) == "add" {
			kinds = append(kinds, "clusterstate-"+s.texts(call.Args[0])[0])
		}
	})
	slices.Sort(kinds)
	return slices.DeleteFunc(slices.Compact(kinds), func(kind string) bool { return strings.Contains(kind, unknown) })
}

// texts returns all values of an expression of type string.
func (s scope) texts(expression ast.Expr) (texts []string) {
	switch e := expression.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil && e.Kind == token.STRING {
			return []string{text}
		}
	case *ast.BinaryExpr:
		for _, left := range s.texts(e.X) {
			for _, right := range s.texts(e.Y) {
				texts = append(texts, left+right)
			}
		}
	case *ast.Ident:
		for _, value := range assignments(s.declaration, e.Name) {
			texts = append(texts, scope{s.product, s.folder, without(s.declaration, value, e.Name)}.texts(value)...)
		}
		if texts == nil {
			texts = s.constant(s.folder, e.Name)
		}
	case *ast.SelectorExpr:
		for folder := range s.files {
			if path.Base(folder) == types.ExprString(e.X) {
				texts = append(texts, s.constant(folder, e.Sel.Name)...)
			}
		}
	}
	if texts == nil {
		return []string{unknown}
	}
	return texts
}

// without returns no declaration if a value uses the name to which it is assigned, which would be looked up forever.
func without(declaration ast.Decl, value ast.Expr, name string) ast.Decl {
	for node := range ast.Preorder(value) {
		if used, ok := node.(*ast.Ident); ok && used.Name == name {
			return &ast.GenDecl{}
		}
	}
	return declaration
}

// constant returns the value of a constant of a package, or nothing.
func (p *product) constant(folder, name string) []string {
	for _, file := range p.files[folder] {
		for _, declaration := range file.Decls {
			if group, ok := declaration.(*ast.GenDecl); ok && group.Tok == token.CONST {
				for _, value := range assignments(group, name) {
					return scope{p, folder, group}.texts(value)
				}
			}
		}
	}
	return nil
}

// assignments returns the values that a declaration gives to a name. A parameter has its type as a value, which is unknown.
func assignments(declaration ast.Decl, name string) (values []ast.Expr) {
	add := func(target ast.Expr, i int, sources []ast.Expr) {
		if id, ok := target.(*ast.Ident); ok && id.Name == name && len(sources) > 0 {
			values = append(values, sources[min(i, len(sources)-1)])
		}
	}
	for node := range ast.Preorder(declaration) {
		switch n := node.(type) {
		case *ast.AssignStmt:
			for i, target := range n.Lhs {
				if n.Tok != token.ADD_ASSIGN { // it keeps the beginning
					add(target, i, n.Rhs)
				}
			}
		case *ast.ValueSpec:
			for i, target := range n.Names {
				add(target, i, n.Values)
			}
		case *ast.Field:
			for _, target := range n.Names {
				add(target, 0, []ast.Expr{n.Type})
			}
		}
	}
	return values
}
