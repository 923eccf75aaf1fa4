package docs_test

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
)

const repositoryURL = "https://github.com/hearsay-gossip/hearsay/blob/main/"

func TestLinksResolve(t *testing.T) {
	for _, page := range manual.Pages(t) {
		for _, target := range localLinks(page) {
			checkLink(t, page.Path, target)
		}
	}
}

var (
	quotedPath = regexp.MustCompile("`((?:docs|examples|internal|deploy|\\.ci)/[A-Za-z0-9_./-]*|[A-Z][A-Z_]+\\.md)`")
	pageInCode = regexp.MustCompile(`\bdocs/[A-Za-z0-9/-]+\.md(?:#[a-z0-9_-]+)?`)
)

func TestQuotedPathsExist(t *testing.T) {
	for _, page := range manual.Pages(t) {
		for _, match := range quotedPath.FindAllStringSubmatch(page.Prose, -1) {
			checkLink(t, page.Path, match[1])
		}
	}
}

func TestPagesNamedInSourcesExist(t *testing.T) {
	for _, file := range append(manual.Files(t, ".go", ".proto", ".yaml", ".yml", ".service", ".js", ".html", ".py"), "Makefile") {
		if file == "docs/links_test.go" || strings.Contains(file, "/testdata/") {
			continue
		}
		for _, target := range pageInCode.FindAllString(manual.ReadFile(t, file), -1) {
			checkLink(t, file, target)
		}
	}
}

func TestIndexListsEveryPage(t *testing.T) {
	listed := []string{"docs/README.md"}
	for _, target := range localLinks(manual.ReadPage(t, "docs/README.md")) {
		listed = append(listed, fileOf(target))
	}
	for _, file := range manual.Files(t, ".md") {
		if strings.HasPrefix(file, "docs/") && !slices.Contains(listed, file) {
			t.Errorf("docs/README.md has no link to %s", file)
		}
	}
}

// localLinks returns the links of a page into the repository, relative to its root.
func localLinks(page manual.Page) (targets []string) {
	for _, link := range page.Links() {
		switch {
		case strings.HasPrefix(link, repositoryURL):
			targets = append(targets, strings.TrimPrefix(link, repositoryURL))
		case strings.HasPrefix(link, "#"):
			targets = append(targets, page.Path+link)
		case !strings.Contains(link, ":"):
			targets = append(targets, path.Join(path.Dir(page.Path), link))
		}
	}
	return targets
}

// checkLink requires that the file of a link exists, and that it has the heading that the link names.
func checkLink(t *testing.T, source, target string) {
	t.Helper()
	file, anchor, hasAnchor := strings.Cut(target, "#")
	if _, err := os.Stat(path.Join("..", file)); err != nil {
		t.Errorf("%s refers to %s, which does not exist", source, target)
	} else if hasAnchor && !slices.Contains(manual.ReadPage(t, file).Anchors(), anchor) {
		t.Errorf("%s refers to %s, but that page has no such heading", source, target)
	}
}

func fileOf(link string) string {
	file, _, _ := strings.Cut(link, "#")
	return file
}
