package archtest

import "strings"

// OnlyGenerated checks that gen/ contains only generated files. `.ci/step fresh` deletes
// the folder and generates it again.
func OnlyGenerated(m *Pass) {
	for _, f := range m.files(handwritten) {
		if strings.HasPrefix(f.Name, "gen/") {
			m.reportWhole(f.Name, "gen/ is deleted and generated again: move hand-written files elsewhere")
		}
	}
}
