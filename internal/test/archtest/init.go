package archtest

import (
	"go/ast"
	"slices"
)

// NoBackDoors checks that no init function sets a variable of another package, or a field. Such a variable hides a
// dependency from the compiler and from the table of imports.
func NoBackDoors(m *Pass) {
	for _, f := range m.files(isProgram) {
		for _, declaration := range f.AST.Decls {
			function, ok := declaration.(*ast.FuncDecl)
			if !ok || function.Recv != nil || function.Name.Name != "init" {
				continue
			}
			for node := range ast.Preorder(function) {
				if assignment, ok := node.(*ast.AssignStmt); ok && slices.ContainsFunc(assignment.Lhs, isSelector) {
					m.report(f, assignment, "init sets a variable of another package or a field: pass a value, or use package private")
				}
			}
		}
	}
}

func isSelector(e ast.Expr) bool {
	_, ok := e.(*ast.SelectorExpr)
	return ok
}
