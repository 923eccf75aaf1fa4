package docs_test

import (
	"go/doc/comment"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
)

// A block without a language would escape the tests below.
func TestEveryBlockHasALanguage(t *testing.T) {
	for _, block := range blocksIn(t, "") {
		t.Errorf("%s: the code block has no language", block.Position)
	}
	indented := regexp.MustCompile(`(?m)^[^\s\d-].*\n\n(?: {4}|\t)(\S.*)`)
	for _, page := range manual.Pages(t) {
		for _, match := range indented.FindAllStringSubmatch(page.Prose, -1) {
			t.Errorf("%s: use a fenced block for %q", page.Path, match[1])
		}
	}
}

// The Go code in the manual compiles because all of it is taken from files that are compiled.
func TestGoBlocksAreExcerpts(t *testing.T) {
	sources := readSources(t, ".go")
	for _, block := range blocksIn(t, "go") {
		if !sources.contain(block.Code) {
			t.Errorf("%s: no Go file contains this block: copy it from an example, or add it to docs/snippets", block.Position)
		}
	}
}

// go doc begins with these programs, so they must compile too.
func TestPackageCommentsOpenWithExcerpts(t *testing.T) {
	sources := readSources(t, ".go")
	for _, path := range []string{"doc.go", "app/doc.go"} {
		file, err := parser.ParseFile(token.NewFileSet(), path, manual.ReadFile(t, path), parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		blocks := new(comment.Parser).Parse(file.Doc.Text()).Content
		first := slices.IndexFunc(blocks, func(b comment.Block) bool { _, isCode := b.(*comment.Code); return isCode })
		if first < 0 || !sources.contain(blocks[first].(*comment.Code).Text) {
			t.Errorf("%s: no Go file contains the first program of the package comment", path)
		}
	}
}

// The tests of the bridge run these examples.
func TestPageOfTheBridgeShowsItsExamples(t *testing.T) {
	examples := sources{normalise(manual.ReadFile(t, "hearsaymemberlist/example_test.go"))}
	blocks := manual.ReadPage(t, "docs/migrate/memberlist.md").BlocksIn("go")
	if len(blocks) == 0 {
		t.Error("the page has no code")
	}
	for _, block := range blocks {
		if !examples.contain(block.Code) {
			t.Errorf("%s: hearsaymemberlist/example_test.go does not contain this block", block.Position)
		}
	}
}

// The tests of the generator compile the blocks that are whole files.
func TestPartialSchemasAreExcerpts(t *testing.T) {
	sources := readSources(t, ".proto")
	for _, block := range blocksIn(t, "proto") {
		if !strings.HasPrefix(block.Code, "syntax") && !sources.contain(block.Code) {
			t.Errorf("%s is neither a whole schema nor an excerpt of one", block.Position)
		}
	}
}

func blocksIn(t *testing.T, language string) (blocks []manual.Block) {
	t.Helper()
	for _, page := range manual.Pages(t) {
		blocks = append(blocks, page.BlocksIn(language)...)
	}
	return blocks
}

// sources holds the normalised contents of files.
type sources []string

// readSources reads the files that the build compiles. Of all test data, that is true only of the examples'.
func readSources(t *testing.T, extension string) (s sources) {
	t.Helper()
	for _, file := range manual.Files(t, extension) {
		if !strings.Contains(file, "/testdata/") || strings.HasPrefix(file, "examples/") {
			s = append(s, normalise(manual.ReadFile(t, file)))
		}
	}
	return s
}

// contain reports whether one file has the lines of the code in a row.
func (s sources) contain(code string) bool {
	code = normalise(code)
	return slices.ContainsFunc(s, func(source string) bool { return strings.Contains(source, code) })
}

// normalise removes indentation. The result starts with a line break, so that only whole lines match.
func normalise(code string) string {
	var b strings.Builder
	b.WriteString("\n")
	for line := range strings.Lines(code) {
		b.WriteString(strings.TrimSpace(line) + "\n")
	}
	return b.String()
}
