package archtest

import (
	"go/ast"
	"go/token"
	"go/types"
	"strings"
)

// NoHiddenEffects checks that the header of an if or a switch has no call and no write of its own. Readers take
// a header for a question, and overlook an effect in it. It may declare variables, and assign an error or ok.
func NoHiddenEffects(m *Pass) {
	for _, f := range m.files(handwritten) {
		if f.Test {
			continue
		}
		for node := range ast.Preorder(f.AST) {
			if isEffect(headerOf(node)) {
				m.report(f, node, "the header hides an effect: give the statement before the semicolon a line of its own")
			}
		}
	}
}

// headerOf returns the statement before the semicolon of an if or a switch, or nil.
func headerOf(node ast.Node) ast.Stmt {
	switch node := node.(type) {
	case *ast.IfStmt:
		return node.Init
	case *ast.SwitchStmt:
		return node.Init
	}
	return nil
}

func isEffect(header ast.Stmt) bool {
	assignment, isAssignment := header.(*ast.AssignStmt)
	if !isAssignment {
		return header != nil
	}
	last := strings.ToLower(types.ExprString(assignment.Lhs[len(assignment.Lhs)-1]))
	isChecked := strings.Contains(last, "err") || last == "ok"
	return assignment.Tok != token.DEFINE && !isChecked
}
