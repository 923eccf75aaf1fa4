package archtest

// Rule is a check of the whole module. Check returns one Problem for each violation.
type Rule struct {
	Name  string
	Check func(*Module) []Problem
}

// Rules contains the rules for the structure of this module.
var Rules = []Rule{
	{"programs import only the packages in the table", Imports},
	{"tests import only the libraries in the table", TestImports},
	{"only packages that serve HTTP import net/http", HTTP},
	{"deterministic packages have no side effects", Determinism},
	{"packages that receive the time read no clock", Clocks},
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
