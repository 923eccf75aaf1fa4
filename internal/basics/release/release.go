package release

import (
	"cmp"
	"runtime/debug"
	"strings"
)

// current is the release of the first section in CHANGELOG.md.
const current = "v0.7.0"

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

// module is the path of hearsay's main module.
const module = "github.com/hearsay-gossip/hearsay"

// Build returns the version of hearsay in this program, and the program's commit. Only a build in a clone of a repository knows
// the commit.
func Build() (version, commit string) {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown", "unknown"
	}
	for _, setting := range info.Settings {
		if setting.Key == "vcs.revision" {
			commit = setting.Value
		}
	}
	version = info.Main.Version
	for _, dependency := range info.Deps {
		if dependency.Path == module {
			version = dependency.Version
		}
	}
	return Version(version), cmp.Or(commit, "unknown")
}
