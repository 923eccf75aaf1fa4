package archtest

import (
	"go/ast"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// raceList names the packages that CI tests with the race detector.
const raceList = ".ci/race-packages"

// withoutRaceDetector has the packages that start goroutines and yet are not on the list, each with its reason.
var withoutRaceDetector = map[string]string{
	"clusterstate":                       "nearly all its tests simulate; .ci/step selects the others by name",
	"placement/sharded":                  "nearly all its tests simulate; .ci/step selects the others by name",
	"placement/sharded/shardedtest":      "it simulates, and the tests of diskstore run the same code in goroutines",
	"quorum":                             "it simulates, and the tests of app and the agent run the same code in goroutines",
	"app/apptest":                        "it simulates, and a test in docs/snippets runs its real members",
	"sim":                                "its goroutines take turns",
	"internal/sim/scenario":              "its goroutines run separate simulations",
	"docs":                               "it only starts nodes with the settings of the manual",
	"internal/test/compat":               "it checks formats and programs",
	"internal/test/largest":              "it measures memory",
	"internal/test/nettest/hosts":        "it checks programs",
	"internal/operate/livepage/pagetest": "it checks a page in a browser",
}

// startsGoroutines reports whether a file has a go statement or a WaitGroup, or runs a node or a bubble.
func startsGoroutines(f *File) bool {
	for node := range ast.Preorder(f.AST) {
		_, isGo := node.(*ast.GoStmt)
		if isGo || slices.Contains([]string{"sync.WaitGroup", "hearsay.Start", "internal/test/testenv.Virtual"}, f.qualified(node)) {
			return true
		}
	}
	return false
}

func TestConcurrentPackagesRunWithTheRaceDetector(t *testing.T) {
	content, err := os.ReadFile(filepath.Join(root(t), raceList))
	if err != nil {
		t.Fatal(err)
	}
	unseen := make(map[string]bool)
	for line := range strings.Lines(string(content)) {
		if !strings.HasPrefix(line, "#") {
			unseen[path.Clean(strings.TrimSpace(line))] = true
		}
	}
	for _, p := range thisModule(t).Packages {
		if !slices.ContainsFunc(p.Files, func(f *File) bool { return f.Test }) {
			continue
		}
		isDecided := unseen[p.Dir] || withoutRaceDetector[p.Dir] != ""
		delete(unseen, p.Dir)
		if i := slices.IndexFunc(p.Files, startsGoroutines); i >= 0 && !isDecided {
			t.Errorf("%s starts goroutines: add ./%s to %s", p.Files[i].Name, p.Dir, raceList)
		}
	}
	for folder := range unseen {
		t.Errorf("%s has no tests: remove it from %s", folder, raceList)
	}
}
