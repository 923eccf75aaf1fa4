package logfile

import (
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"strings"
	"syscall"

	"github.com/hearsay-gossip/hearsay/internal/system/oserror"
)

// explain adds the name of the file to an error, and a remedy if it has none.
func explain(name string, err error) error {
	if path, ok := err.(*fs.PathError); ok && path.Path == name {
		err = path.Err
	}
	if d, ok := errors.AsType[*damage](err); ok {
		return fmt.Errorf("%s: %w. Restore a backup, or %s", name, err, repair(name, d.intact))
	}
	for _, r := range remedies {
		if oserror.Is(err, r.cause) {
			return fmt.Errorf("%s: %w: %s", name, err, r.text)
		}
	}
	return fmt.Errorf("%s: %w", name, err)
}

var remedies = []struct {
	cause error
	text  string
}{
	{ErrInUse, "stop that process, or give each node a file of its own"},
	{fs.ErrNotExist, "create its directory"},
	{fs.ErrPermission, "let the user of this process read and write the file and its directory"},
	{syscall.EROFS, "choose a writable directory"},
	{syscall.ENOSPC, "free some space on its disk"},
	{syscall.EDQUOT, "free some space on its disk, or raise the quota"},
	{syscall.EBUSY, "mount its directory instead of the file alone"},
	{syscall.EIO, "check its disk"},
}

// repair returns the advice for a damaged file whose first bytes are intact. It ends with a command.
func repair(name string, intact int64) string {
	if runtime.GOOS == "windows" {
		return fmt.Sprintf(`set the file aside, and get the state from the other members: move "%s" "%[1]s.damaged"`, name)
	}
	// Unlike truncate, dd is on every system. The file keeps its owner and its mode.
	return fmt.Sprintf("keep a copy, truncate the file before the damage, and get the rest from the other members: "+
		"cp -p %s %s && dd if=/dev/null of=%[1]s bs=1 seek=%[3]d", quote(name), quote(name+".damaged"), intact)
}

// quote makes a text one word for a shell.
func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
