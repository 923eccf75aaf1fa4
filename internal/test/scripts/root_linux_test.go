package scripts

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const (
	oneModule  = "MODULES=otel RELEASED= "
	checkRoot  = oneModule + ".ci/step required-root"
	strictRoot = oneModule + ".ci/step current-root"
	raiseRoot  = oneModule + "make raise-root"
)

// newModules returns a repository whose modules require its first commit.
func newModules(t *testing.T) checkout {
	c := newCheckout(t)
	for _, module := range []string{"otel", "hearsaymemberlist/replacement"} {
		c.write(module+"/go.mod", "module example.test/m\n\nrequire github.com/hearsay-gossip/hearsay v0.0.0\n")
	}
	c.expect("git init -q", 0, "")
	c.commit("CHANGELOG.md", "### Fixed\n")
	c.expect(raiseRoot, 0, `v0\.0\.0-\d{14}-[0-9a-f]{12}\.`)
	return c
}

func (c checkout) commit(name, content string) {
	c.t.Helper()
	c.write(name, content)
	c.expect("git add -A && git commit -qm change", 0, "")
}

func TestRequiredRootSaysWhatItLacks(t *testing.T) {
	testenv.Long(t)
	c := newModules(t)
	c.expect(raiseRoot, 0, "already")
	c.commit("node_test.go", "a test")
	c.expect(strictRoot, 0, "all changes")
	c.commit("node.go", "a change")
	c.expect(checkRoot, 0, "all repairs")
	c.expect(strictRoot, 1, "lacks changes")
	c.expect(oneModule+"RELEASED=HEAD .ci/step required-root", 1, "older than the release")
	c.commit("CHANGELOG.md", "### Fixed\n- A crash.\n")
	c.expect(checkRoot, 0, "A crash.*make raise-root")
	c.expect(strictRoot, 1, "make raise-root")
	c.expect(raiseRoot+" && "+strictRoot, 0, "all changes")

	c.expect("git reset -q --soft HEAD~2 && git commit -qm squashed && "+checkRoot, 1, "not in the history")
	c.expect(raiseRoot+" && "+checkRoot, 0, "all changes")
	c.write("internal/test/new/new.go", "")
	c.commit("otel/a_test.go", "import \"github.com/hearsay-gossip/hearsay/internal/test/new\"\n")
	c.expect(checkRoot, 1, "lacks the package internal/test/new")
	c.expect("git checkout -q HEAD~2 otel/go.mod && "+checkRoot, 1, "one version")
	c.expect(raiseRoot, 2, "commit your changes")
}

func TestRequiredRootFollowsTags(t *testing.T) {
	testenv.Long(t)
	c := newModules(t)
	for _, version := range []struct{ tag, next string }{{"v0.4.0-rc.1", `v0.4.0-rc.1.0.\d{14}-`}, {"v0.4.0", `v0.4.1-0.\d{14}-`}} {
		c.expect(oneModule+"make tag VERSION="+version.tag+" && "+strictRoot, 0, version.tag+", which has all changes")
		c.commit("node.go", version.tag)
		c.expect(raiseRoot+" && "+checkRoot, 0, version.next+".*all changes")
	}
	c.commit("node.go", "")
	c.expect("git clone -q --no-tags . untagged && cd untagged && "+raiseRoot, 2, "git fetch --tags")
}

func TestRequiredRootNamesMissingHistory(t *testing.T) {
	testenv.Long(t)
	c := newModules(t)
	c.expect(`git clone -q --depth 1 "file://$PWD" shallow && git archive --prefix=archive/ HEAD | tar x`, 0, "")
	for folder, remedy := range map[string]string{"shallow": "git fetch --unshallow --tags", "archive": "git clone"} {
		c.expect("cd "+folder+" && "+checkRoot, 0, "not checked.*"+remedy)
		c.expect("cd "+folder+" && TEST_NO_SKIP=1 "+checkRoot, 1, remedy)
		c.expect(raiseRoot+" -C "+folder, 2, remedy)
	}
	c.expect("cd shallow && git fetch --unshallow --tags && "+checkRoot, 0, "all changes")
}
