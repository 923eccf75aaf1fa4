package archtest

import (
	"cmp"
	"go/ast"
	"slices"
)

// Rule is a check of the whole module. Check reports one Problem for each violation.
type Rule struct {
	Name  string
	Check func(*Pass)
}

// Pass is one run of a rule on a module.
type Pass struct {
	*Module
	problems []Problem
}

// Problems runs a check, and returns its problems by position, without duplicates.
func (m *Module) Problems(check func(*Pass)) []Problem {
	pass := &Pass{Module: m}
	check(pass)
	slices.SortFunc(pass.problems, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Message, b.Message))
	})
	return slices.Compact(pass.problems)
}

// report adds a problem at the position of node in file.
func (m *Pass) report(file *File, node ast.Node, format string, args ...any) {
	m.problems = append(m.problems, m.at(file, node, format, args...))
}

// reportWhole adds a problem that concerns all of a file or folder.
func (m *Pass) reportWhole(name, message string) {
	m.problems = append(m.problems, Problem{File: name, Message: message})
}

// Rules contains the rules for the structure of this module.
var Rules = []Rule{
	{"packages import only the layers below them", Layers},
	{"only some packages import other modules", Dependencies},
	{"only some packages link other modules", Links},
	{"examples import only what users can", Examples},
	{"only some tests import mocks and the generator", TestImports},
	{"only packages that serve HTTP import net/http", HTTP},
	{"deterministic packages have no side effects", Determinism},
	{"the real clock needs a reason", Clocks},
	{"init sets no variable of another package", NoBackDoors},
	{"each effect has a line of its own", NoHiddenEffects},
	{"randomness comes from a seed", Randomness},
	{"packages have a package comment", PackageDocs},
	{"exported names have comments", Exported},
	{"aliases have complete documentation", Aliases},
	{"gen contains only generated code", OnlyGenerated},
}

// RulesForTests contains the rules for tests. They also apply to the modules that users fetch
// besides this one.
var RulesForTests = []Rule{
	{"real time decides nothing", RealTime},
	{"one variable shifts all seeds", ShiftedSeeds},
	{"tests are not skipped silently", NoSilentSkips},
	{"tests use no fixed ports", NoFixedPorts},
}
