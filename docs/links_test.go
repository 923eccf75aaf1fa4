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

// releasedLinks are printed by released programs, alerts or unit files. Their pages forward to the manual.
var releasedLinks = []string{
	"docs/configuration.md",
	"docs/glossary.md",
	"docs/moving.md#from-plaintext-to-encrypted-udp",
	"docs/moving.md#new-certificates",
	"docs/operating.md#node-ids",
	"docs/operating.md#start-the-last-node-alone",
	"docs/protocol-results.md",
	"docs/troubleshooting.md#a-member-runs-but-is-shown-as-dead",
	"docs/troubleshooting.md#alerts",
}

// releasedPages are printed by releases too, and are still part of the manual.
var releasedPages = []string{
	"docs/agent/http-api.md",
	"docs/operate/alerts.md",
	"docs/operate/certificates.md#replace-the-ca",
	"docs/operate/proxies.md",
	"docs/operate/switch-to-quorum.md",
	"docs/operate/systemd.md",
	"docs/operate/zones.md",
	"docs/reference/configuration.md",
	"docs/reference/placement-guarantees.md",
}

func TestReleasedLinksStillResolve(t *testing.T) {
	for _, link := range slices.Concat(releasedLinks, releasedPages) {
		checkTarget(t, "a release", link)
	}
}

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
	for _, index := range []string{"docs/README.md", "docs/reference/commands.md"} {
		for _, target := range localLinks(manual.ReadPage(t, index)) {
			listed = append(listed, fileOf(target))
		}
	}
	for _, file := range manual.Files(t, ".md") {
		if strings.HasPrefix(file, "docs/") && !isForwardingPage(file) && !slices.Contains(listed, file) {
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

// checkLink is checkTarget, but also rejects a detour through a forwarding page.
func checkLink(t *testing.T, source, target string) {
	t.Helper()
	if isForwardingPage(fileOf(target)) {
		t.Errorf("%s refers to %s, which only forwards to other pages", source, target)
		return
	}
	checkTarget(t, source, target)
}

// checkTarget requires that the file of a link exists, and that it has the heading that the link names.
func checkTarget(t *testing.T, source, target string) {
	t.Helper()
	file, anchor, hasAnchor := strings.Cut(target, "#")
	if _, err := os.Stat(path.Join("..", file)); err != nil {
		t.Errorf("%s refers to %s, which does not exist", source, target)
	} else if hasAnchor && !slices.Contains(manual.ReadPage(t, file).Anchors(), anchor) {
		t.Errorf("%s refers to %s, but that page has no such heading", source, target)
	}
}

func isForwardingPage(file string) bool {
	return slices.ContainsFunc(releasedLinks, func(link string) bool { return fileOf(link) == file })
}

func fileOf(link string) string {
	file, _, _ := strings.Cut(link, "#")
	return file
}
