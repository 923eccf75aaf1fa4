package archtest

import (
	"go/ast"
	"path"
	"slices"
)

// declaration is a function, a method, a variable or a type in a test file.
type declaration struct {
	file *File
	node ast.Node
	// receiver is the type of a method, and "" for the others.
	receiver string
}

// testCode has the declarations in the hand-written test files of a package, by name.
type testCode map[string][]declaration

func testCodeOf(p *Package) testCode {
	code := make(testCode)
	add := func(name *ast.Ident, d declaration) { code[name.Name] = append(code[name.Name], d) }
	for _, f := range p.Files {
		if !isHandwrittenTest(f) {
			continue
		}
		ast.Inspect(f.AST, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl:
				add(node.Name, declaration{f, node, receiverName(node)})
			case *ast.TypeSpec:
				add(node.Name, declaration{file: f, node: node})
			case *ast.ValueSpec:
				for _, name := range node.Names {
					add(name, declaration{file: f, node: node})
				}
			default:
				return true
			}
			return false
		})
	}
	return code
}

// reach returns a declaration and all that it may use. It goes by names, not by types: a method
// counts if both its name and its type are used. So it may return too much. It misses only the
// methods that no test calls by name.
func (code testCode) reach(start declaration) []declaration {
	reached := []declaration{start}
	isReached := map[ast.Node]bool{start.node: true}
	names, members := make(map[string]bool), make(map[string]bool)
	for next := 0; next < len(reached); {
		for ; next < len(reached); next++ {
			noteNames(reached[next].node, names, members)
		}
		for name, declarations := range code {
			for _, d := range declarations {
				isUsed := d.receiver == "" && names[name] || members[name] && (names[d.receiver] || code[d.receiver] == nil && d.receiver != "")
				if isUsed && !isReached[d.node] && d.file.External == start.file.External {
					reached, isReached[d.node] = append(reached, d), true
				}
			}
		}
	}
	return reached
}

// noteNames adds the names that a declaration uses: those after a dot to members, and the others to
// names.
func noteNames(declared ast.Node, names, members map[string]bool) {
	var visit func(ast.Node) bool
	visit = func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.Ident:
			names[node.Name] = true
		case *ast.SelectorExpr:
			members[node.Sel.Name] = true
			ast.Inspect(node.X, visit)
			return false
		case *ast.Field: // its names are not uses
			ast.Inspect(node.Type, visit)
			return false
		case *ast.KeyValueExpr:
			if _, isField := node.Key.(*ast.Ident); isField {
				ast.Inspect(node.Value, visit)
				return false
			}
		}
		return true
	}
	ast.Inspect(declared, visit)
}

// qualified returns a name of an imported package as "import/path.Name", or "" for any other node.
// For a package of this module, the path is its folder, and "hearsay" for the root.
func (f *File) qualified(node ast.Node) string {
	selector, ok := node.(*ast.SelectorExpr)
	if !ok {
		return ""
	}
	base, ok := selector.X.(*ast.Ident)
	if !ok {
		return ""
	}
	i := slices.IndexFunc(f.imports, func(i imported) bool { return i.name == base.Name })
	if i < 0 {
		return ""
	}
	folder, _ := own(f.imports[i].path)
	if folder == "." {
		folder = path.Base(ModulePath)
	}
	return folder + "." + selector.Sel.Name
}
