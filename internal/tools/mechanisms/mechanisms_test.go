package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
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

func listsOf(t *testing.T, root string) []mechanism {
	t.Helper()
	mechanisms, err := readLists(root)
	if err != nil || len(mechanisms) == 0 {
		t.Fatalf("%d mechanisms: %v", len(mechanisms), err)
	}
	return mechanisms
}

func TestEverySwitchMatchesItsSource(t *testing.T) {
	mechanisms := listsOf(t, root)
	if _, err := addSwitches(root, mechanisms); err != nil {
		t.Error(err)
	}
	for name, same := range groupBy(mechanisms, func(m mechanism) string { return m.name }) {
		if len(same) > 1 {
			t.Errorf("two mechanisms are named %q, and so share a switch", name)
		}
	}
	for folder, list := range groupBy(mechanisms, func(m mechanism) string { return m.testFolder }) {
		tests := testsOf(t, folder)
		for _, m := range list {
			if m.test != "" && !strings.Contains(tests, "\nfunc "+m.test+"(") {
				t.Errorf("%s: %s has no test %s: correct %s/%s", m.name, folder, m.test, m.folder, listFile)
			}
		}
	}
}

func TestEverySwitchCompiles(t *testing.T) {
	testenv.Long(t)
	mechanisms := listsOf(t, root)
	overlay, err := writeOverlay(root, mechanisms, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for folder := range groupBy(mechanisms, func(m mechanism) string { return m.folder }) {
		// Unlike go build, this links no command.
		command := exec.Command("go", "list", "-export", "-overlay="+overlay)
		command.Dir = filepath.Join(root, folder) // it may be another module
		if out, err := command.CombinedOutput(); err != nil {
			t.Fatalf("a switch does not compile: correct its %s: %v\n%s", listFile, err, out)
		}
	}
}

func TestEveryMechanismServesAGuaranteeOfTheManual(t *testing.T) {
	for _, m := range listsOf(t, root) {
		page, promise, _ := strings.Cut(m.guarantee, " ")
		text, err := os.ReadFile(filepath.Join(root, page))
		unwrapped := strings.Join(strings.Fields(string(text)), " ")
		if err != nil || promise == "" || !strings.Contains(unwrapped, promise) {
			t.Errorf("%s: the page %q does not promise %q: correct or remove it in %s/%s", m.name, page, promise, m.folder, listFile)
		}
	}
}

func TestFaultsOfAListAreNamed(t *testing.T) {
	for text, want := range map[string]string{
		"name: a\nfunction: f":           `unknown key "function"`,
		"name: a\nfunc: f\nname: b":      "name is given twice",
		"name: a\r\n\r\nfunc: f\noff: x": "needs the keys",
	} {
		if _, err := parseList(".", text); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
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
		listFile: "name: a\nfunc: sum\noff: a = 0\ntest: TestA\n\n" +
			"name: b\nfunc: sum\noff: b = 0\ntest: TestA\n\n" +
			"name: c\nfunc: sum\noff: c = 0\n\n" +
			"name: d\nfunc: sum\noff: return 0\nin: broken\n",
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
	err := check(&out, module, listsOf(t, module))
	want := regexp.MustCompile(`^a +\.: TestA .*\nb +\.: TestB .*\nc +ERROR: NO TEST FAILS.*\nd +ERROR: TestBroken .* also fails.*\n$`)
	if !want.MatchString(out.String()) || !strings.HasSuffix(fmt.Sprint(err), `["c" "d"]`) {
		t.Errorf("got %v, and:\n%s", err, &out)
	}
}
