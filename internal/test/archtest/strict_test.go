package archtest

import (
	"go/ast"
	"go/types"
	"maps"
	"testing"
)

// strictWarnings counts the warnings in each package that can fail "hearsay agent -check -strict". Change it only when
// such a warning moves or is removed.
var strictWarnings = map[string]int{
	"internal/node/nodefiles":       2,
	"internal/agent/daemon":         9,
	"internal/agent/checks":         1,
	"internal/agent/publishing":     1,
	"internal/config":               28,
	"transport/internal/certs":      2,
	"transport/internal/secretfile": 1,
}

func TestStrictWarningsAreFrozen(t *testing.T) {
	found := make(map[string]int)
	for _, file := range thisModule(t).files(isProgram) {
		name, isImported := file.local(ModulePath + "/internal/basics/strict")
		for use := range nodes[*ast.SelectorExpr](file.AST) {
			isWarn := isImported && types.ExprString(use) == name+".Warn"
			if isWarn || use.Sel.Name == "warnStrictly" || use.Sel.Name == "warnAboutHost" {
				found[file.Dir]++
			}
		}
		if file.Dir != "internal/config" {
			continue
		}
		for call := range nodes[*ast.CallExpr](file.AST) {
			if types.ExprString(call.Fun) == "warn" { // a warnFunc, which may be strict
				found[file.Dir]++
			}
		}
	}
	if !maps.Equal(found, strictWarnings) {
		t.Errorf("the warnings that fail -strict are\n%v, want\n%v\n"+
			"A configuration that has passed must keep passing: use slog's Warn, or reader.warn in internal/config", found, strictWarnings)
	}
}
