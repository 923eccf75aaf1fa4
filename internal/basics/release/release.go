// Package release names the release that a build belongs to.
package release

import "strings"

// current is the release of the first section in CHANGELOG.md.
const current = "v0.5.0"

// Version returns the version of a build, given the one that Go has recorded for the module. Without a git tag, Go counts
// from v0.0.0, so Version puts the current release in its place, and keeps the time and the commit.
func Version(recorded string) string {
	if recorded == "" || recorded == "(devel)" {
		return current + "-devel"
	}
	commit, isUntagged := strings.CutPrefix(recorded, "v0.0.0-")
	if isUntagged {
		return current + "-" + commit
	}
	return recorded
}
