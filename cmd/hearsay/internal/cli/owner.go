package cli

import (
	"fmt"
	"io"
	"os"

	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

// KeepingOwner calls write, which replaces files. It warns of each one whose owner this user could not keep.
func KeepingOwner(stderr io.Writer, write func() error, files ...string) error {
	before := make(map[string]os.FileInfo)
	for _, file := range files {
		before[file], _ = os.Stat(file)
	}
	err := write()
	for _, file := range files {
		old := before[file]
		if now, err := os.Stat(file); err == nil && old != nil && safefile.OwnerOf(now) != safefile.OwnerOf(old) {
			owner := safefile.OwnerOf(old)
			fmt.Fprintf(stderr, "warning: this user cannot keep the owner of %s, so a node may be unable to read it; as root, run: chown %d:%d %s && chmod %o %[4]s\n",
				file, owner.User, owner.Group, ShellWord(file), old.Mode().Perm())
		}
	}
	return err
}
