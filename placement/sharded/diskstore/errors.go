package diskstore

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/system/oserror"
)

var (
	errDamaged = errors.New("the store is damaged")
	errClosed  = errors.New("the store is closed: close it only after its node has stopped")
)

func damagef(format string, args ...any) error {
	return fmt.Errorf("%w (%s): stop the member, move the whole directory away, and start it again to copy the data from the "+
		"other replicas; if there are none, restore a backup", errDamaged, fmt.Sprintf(format, args...))
}

var remedies = []struct {
	cause error
	text  string
}{
	{syscall.ENOSPC, "free some space on its disk, or enlarge it"},
	{syscall.EDQUOT, "free some space on its disk, or raise the quota"},
	{syscall.EROFS, "mount it for writing, or name another directory"},
	{fs.ErrPermission, "let the user of this process read and write the directory and its files"},
	{syscall.ENOTDIR, "name a directory, or move the file away"},
	{syscall.ENOMEM, "raise the limit of virtual memory (ulimit -v), because the store is mapped into it"},
	{syscall.EIO, "check its disk"},
}

// explain adds the directory and a remedy to an error, which may be nil.
func explain(dir string, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, logfile.ErrInUse) {
		return fmt.Errorf("diskstore: %s: the directory is in use: stop the process that has it open, or give each member and service its own", dir)
	}
	for _, r := range remedies {
		if oserror.Is(err, r.cause) {
			return fmt.Errorf("diskstore: %s: %w: %s", dir, r.cause, r.text)
		}
	}
	return fmt.Errorf("diskstore: %s: %w", dir, err)
}
