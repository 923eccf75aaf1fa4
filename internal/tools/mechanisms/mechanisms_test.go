package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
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
	isTaken := make(map[string]bool)
	for _, s := range suites {
		tests := testsOf(t, s.folder)
		for _, m := range s.mechanisms {
			if isTaken[m.name] {
				t.Errorf("two mechanisms are named %q, and so share a switch", m.name)
			}
			isTaken[m.name] = true
			if err := make(sources).add(root, m); err != nil {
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

func TestEachSwitchActsAlone(t *testing.T) {
	testenv.Long(t)
	module := t.TempDir()
	for name, content := range map[string]string{
		"go.mod": "module sum\n",
		"sum.go": "package sum\n\nfunc sum(a, b, c int) int { return a + b + c }\n",
		"sum_test.go": `package sum
import "testing"
func TestA(t *testing.T) { if sum(1, 0, 0) != 1 { t.Fail() } }
func TestB(t *testing.T) { if sum(0, 1, 0) != 1 { t.Fail() } }
`,
		"broken/broken_test.go": `package broken
import "testing"
func TestBroken(t *testing.T) { t.Fail() }
`,
	} {
		path := filepath.Join(module, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	var out strings.Builder
	err := check(&out, module, []suite{
		{".", []mechanism{
			{"a", "sum.go", "func sum(", "a = 0", "TestA"},
			{"b", "sum.go", "func sum(", "b = 0", "TestA"},
			{"c", "sum.go", "func sum(", "c = 0", ""},
		}},
		{"broken", []mechanism{{"d", "sum.go", "func sum(", "return 0", ""}}},
	}, func(mechanism) bool { return true })
	want := regexp.MustCompile(`^a +\.: TestA .*\nb +\.: TestB .*\nc +ERROR: NO TEST FAILS.*\nd +ERROR: TestBroken .* also fails.*\n$`)
	if !want.MatchString(out.String()) || !strings.HasSuffix(fmt.Sprint(err), `["c" "d"]`) {
		t.Errorf("got %v, and:\n%s", err, &out)
	}
}
