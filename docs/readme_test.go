package docs_test

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The README shows the main function of examples/hello, which has its own test.
func TestReadmeShowsExampleHello(t *testing.T) {
	source := read(t, "../examples/hello/main.go")
	want := source[strings.Index(source, "func main()"):]
	if shown := codeBlock(t, "../README.md", "go"); shown != want {
		t.Errorf("README.md shows\n%s\nexamples/hello contains\n%s", shown, want)
	}
}

// The page shows a test that fails. Package examples runs it.
func TestGettingStartedShowsTestThatFindsBug(t *testing.T) {
	_, rest, _ := strings.Cut(read(t, "../examples/testdata/leader/leader_test.go"), "\nfunc Test")
	body, _, _ := strings.Cut(rest, "\n}\n")
	if want := "```go\nfunc Test" + body + "\n}\n```"; !strings.Contains(read(t, "getting-started.md"), want) {
		t.Errorf("getting-started.md does not show\n%s", want)
	}
}

// docs/getting-started.md shows how to route requests. The function is in an example with its
// own test.
func TestGettingStartedShowsRoutingExample(t *testing.T) {
	source := read(t, "../example_roster_test.go")
	_, rest, _ := strings.Cut(source, "func followBackends")
	body, _, _ := strings.Cut(rest, "\n}\n")
	if want := "```go\nfunc followBackends" + body + "\n}\n```"; !strings.Contains(read(t, "getting-started.md"), want) {
		t.Errorf("getting-started.md does not show\n%s", want)
	}
}

// docs/getting-started.md shows the schema, the program and the test of examples/state.
// All are short.
func TestGettingStartedShowsExampleState(t *testing.T) {
	page := read(t, "getting-started.md")
	for _, test := range []struct {
		language, file string
		maxLines       int
	}{
		{"proto", "../examples/state/schema/app/v1/service.proto", 10},
		{"go", "../examples/state/main.go", 40},
		{"go", "../examples/state/main_test.go", 40},
	} {
		source := read(t, test.file)
		if !strings.Contains(page, "```"+test.language+"\n"+source+"```") {
			t.Errorf("getting-started.md does not show %s as it is:\n%s", test.file, source)
		}
		if lines := len(strings.FieldsFunc(source, func(r rune) bool { return r == '\n' })); lines > test.maxLines {
			t.Errorf("%s has %d lines without the empty ones, at most %d are allowed", test.file, lines, test.maxLines)
		}
	}
}

// The code of docs/calls.md runs in an example.
func TestCallsShowsItsExample(t *testing.T) {
	blocks := strings.Split(read(t, "calls.md"), "```go\n")[1:]
	for _, block := range blocks {
		if code, _, _ := strings.Cut(block, "```"); !strings.Contains(read(t, "../example_call_test.go"), code) {
			t.Errorf("example_call_test.go does not contain\n%s", code)
		}
	}
	if len(blocks) == 0 {
		t.Error("calls.md has no code")
	}
}

// codeBlock returns the first code block of a language in a page.
func codeBlock(t *testing.T, page, language string) string {
	t.Helper()
	_, rest, opened := strings.Cut(read(t, page), "```"+language+"\n")
	code, _, closed := strings.Cut(rest, "```")
	if !opened || !closed {
		t.Fatalf("%s has no code block of language %q", page, language)
	}
	return code
}

var (
	link        = regexp.MustCompile(`\]\(([^)#:]*)(?:#([^)]*))?\)`)
	goBlock     = regexp.MustCompile("(?s)```go\n.*?```") // type arguments look like links
	notInAnchor = regexp.MustCompile(`[^\w\n #-]`)
	quoted      = regexp.MustCompile("`((?:docs|examples|internal|schema)/[A-Za-z0-9_./-]*|[A-Z][A-Z_]+\\.md)`")
	makeTarget  = regexp.MustCompile(`\bmake ([a-z-]+)\b`)
)

// The files and make targets that Markdown pages refer to exist.
func TestMarkdownReferencesExist(t *testing.T) {
	var pages []string
	for _, pattern := range []string{"../*.md", "*.md", "../deploy/*.md", "../admin/*.md", "../protoactor/*.md", "../hearsaymemberlist/*.md", "../cmd/hearsay/*.md"} {
		found, err := filepath.Glob(pattern)
		if err != nil || len(found) == 0 {
			t.Fatal(pattern, found, err)
		}
		pages = append(pages, found...)
	}
	makefile := read(t, "../Makefile")
	for _, page := range pages {
		text := read(t, page)
		for _, match := range link.FindAllStringSubmatch(goBlock.ReplaceAllString(text, ""), -1) {
			target := filepath.Join(filepath.Dir(page), cmp.Or(match[1], filepath.Base(page)))
			checkExists(t, page, target)
			if match[2] != "" && !hasHeading(read(t, target), match[2]) {
				t.Errorf("%s: no heading for %s", page, match[0])
			}
		}
		for _, match := range quoted.FindAllStringSubmatch(text, -1) {
			checkExists(t, page, filepath.Join("..", match[1]))
		}
		for _, match := range makeTarget.FindAllStringSubmatch(text, -1) {
			if isCommand(text, match[0]) && !strings.Contains(makefile, "\n"+match[1]+":") {
				t.Errorf("%s: the Makefile has no target for %q", page, match[0])
			}
		}
	}
}

func hasHeading(text, anchor string) bool {
	anchors := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(text), ""), " ", "-")
	return strings.Contains(anchors, "#-"+anchor+"\n")
}

func TestReadmeListsAllPages(t *testing.T) {
	pages, _ := filepath.Glob("*.md")
	if len(pages) > 20 {
		t.Errorf("docs has %d pages, at most 20 are allowed: merge pages that are read together", len(pages))
	}
	for _, page := range pages {
		if !strings.Contains(read(t, "../README.md"), "(docs/"+page+")") {
			t.Errorf("README.md has no link to %s", page)
		}
	}
}

func TestEveryAlertIsExplained(t *testing.T) {
	for _, alert := range strings.Split(read(t, "../deploy/prometheus-rules.yaml"), "- alert: ")[1:] {
		name := strings.Fields(alert)[0]
		if !strings.Contains(alert, "troubleshooting.md#alerts") || !strings.Contains(read(t, "troubleshooting.md"), "| `"+name+"` |") {
			t.Errorf("%s needs a runbook_url and a row in troubleshooting.md", name)
		}
	}
}

// A node in one of these conditions serves a wrong view or cannot restart, and may look healthy otherwise.
func TestLastingFindingsHaveAnAlert(t *testing.T) {
	rules := read(t, "../deploy/prometheus-rules.yaml")
	for _, kind := range []string{"alone", "split", "reload_failed", "state_file"} {
		if !regexp.MustCompile(`hearsay_findings\{kind=~?"[^"]*\b` + kind + `\b`).MatchString(rules) {
			t.Errorf("no alert for the finding %s", kind)
		}
	}
}

var direct = regexp.MustCompile(`(?m)^(?:require)?\s+([a-z0-9.-]+\.[a-z]+/[^\s]+) v[^\s]+$`)

func TestEveryDependencyIsExplained(t *testing.T) {
	page := read(t, "dependencies.md")
	for _, name := range []string{"../go.mod", "../internal/tools/tools.mod"} {
		for _, match := range direct.FindAllStringSubmatch(read(t, name), -1) {
			if !strings.Contains(page, "| "+match[1]+" ") {
				t.Errorf("%s requires %s: add the reason to dependencies.md", name, match[1])
			}
		}
	}
}

// isCommand reports whether a page contains words as a command: after a back-quote
// or at the start of an indented line.
func isCommand(text, words string) bool {
	return strings.Contains(text, "`"+words) || strings.Contains(text, "\n    "+words)
}

func checkExists(t *testing.T, page, file string) {
	t.Helper()
	if _, err := os.Stat(file); err != nil {
		t.Errorf("%s refers to %s: %v", page, file, err)
	}
}
