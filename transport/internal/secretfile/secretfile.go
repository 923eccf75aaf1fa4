// Package secretfile notices changes of files with keys, and warns if other users can read them.
package secretfile

import (
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"regexp"
	"runtime"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

// HasModes reports whether the system's files have Unix permissions.
const HasModes = runtime.GOOS != "windows"

// WarnIfOpen logs a warning if the mode of a key file gives other users access to it. The
// group of the file may read it, because Kubernetes mounts secrets in this way.
func WarnIfOpen(log *slog.Logger, file string, mode fs.FileMode) {
	if mode.Perm()&0o037 != 0 && HasModes {
		log.Warn("other users can read the key file: run chmod 600 on it", "field", "KeyFile", "file", file, "mode", mode.Perm().String())
	}
}

// IsUnchanged reports whether two results of os.Stat describe one state of one file. It also compares the
// files themselves: a rotation replaces the file by one of the same size, and the file
// system's clock may be too coarse to show it. nil is no state of any file.
func IsUnchanged(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size() && a.Mode() == b.Mode() &&
		safefile.OwnerOf(a) == safefile.OwnerOf(b)
}

var plainName = regexp.MustCompile(`^[\w./-]+$`)

// AccessRemedy returns the remedy for a file that this process may not read.
func AccessRemedy(file string) string {
	const remedy = "make it readable for the node's user"
	if !HasModes {
		return remedy
	}
	if _, err := os.Stat(file); err != nil {
		return fmt.Sprintf("let the node's user, %d, access its parent directories", os.Geteuid())
	}
	if !plainName.MatchString(file) {
		file = "'" + strings.ReplaceAll(file, "'", `'\''`) + "'"
	}
	return fmt.Sprintf("%s; as root, run: chown %d %s && chmod u+r %[3]s", remedy, os.Geteuid(), file)
}
