package main

import (
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const root = "../../.."

// testsOf returns the source of all tests of a package.
func testsOf(t *testing.T, folder string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, folder, "*_test.go"))
	if err != nil || len(files) == 0 {
		t.Fatalf("%s has no tests: %v", folder, err)
	}
	var all strings.Builder
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(source)
	}
	return all.String()
}

func TestEverySwitchMatchesItsSource(t *testing.T) {
	for _, s := range suites {
		tests := testsOf(t, s.folder)
		for _, m := range s.mechanisms {
			source, err := m.switchedOff(root)
			if err == nil {
				_, err = parser.ParseFile(token.NewFileSet(), m.file, source, parser.SkipObjectResolution)
			}
			if err != nil {
				t.Errorf("%s: %v", m.name, err)
			}
			if m.test != "" && !strings.Contains(tests, "\nfunc "+m.test+"(") {
				t.Errorf("%s: %s has no test %s: correct table.go", m.name, s.folder, m.test)
			}
		}
	}
}

func TestOnlyTestsThatFailOrHangAreFindings(t *testing.T) {
	for out, want := range map[string]finding{
		"--- FAIL: TestA (0.30s)\n    --- FAIL: TestA/b (0.30s)\nFAIL\n":           {test: "TestA"},
		"panic: test timed out after 20m0s\n\trunning tests:\n\t\tTestA (20m0s)\n": {test: "TestA", hasHung: true},
		"# a\n./a.go:3:2: undefined: b\nFAIL\ta [build failed]\nFAIL\n":            {},
		"signal: killed\nFAIL\ta\t1.5s\nFAIL\n":                                    {},
	} {
		if got := findingIn([]byte(out)); got != want {
			t.Errorf("%q: got %#v, want %#v", out, got, want)
		}
	}
}
