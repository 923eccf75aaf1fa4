package archtest

import "strings"

// OnlyGenerated checks that gen/ contains only generated files. `make fresh` deletes
// the folder and generates it again.
func OnlyGenerated(m *Module) []Problem {
	var problems []Problem
	for _, f := range m.files(handwritten) {
		if strings.HasPrefix(f.Name, "gen/") {
			problems = append(problems, Problem{File: f.Name, Message: "gen/ is deleted and generated again: move hand-written files elsewhere"})
		}
	}
	return sorted(problems)
}
