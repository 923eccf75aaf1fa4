package diskstore

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"

	"github.com/hearsay-gossip/hearsay/internal/system/oserror"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

// The errors of a Store are read by operators, so each should name the directory, the cause and a remedy. The code below the
// API returns plain causes, or uses damagef. The methods of Store then pass them through explain.

var (
	// errDamaged is wrapped by each error about a file that is missing or has wrong contents.
	errDamaged = errors.New("the store is damaged")
	// errClosed is the error of a method that is called after Store.Close.
	errClosed = errors.New("the store is closed: close it only after its node has stopped")
)

// damagef returns an error that wraps errDamaged. The arguments describe the damage, as for fmt.Sprintf. The remedy is always
// to discard the whole directory, because a partly repaired store could lack confirmed writes without the cluster knowing.
func damagef(format string, args ...any) error {
	return fmt.Errorf("%w (%s): stop the member, move the whole directory away, and start it again to copy the data from the "+
		"other replicas; if there are none, restore a backup", errDamaged, fmt.Sprintf(format, args...))
}

// damagedValue returns the error for one value. The directory should stay, since it may have the last intact value of other keys.
func damagedValue(key []byte) error {
	return fmt.Errorf("%w (the value of the key %.200q has a wrong checksum): unless another replica repairs it, "+
		"overwrite or delete the key", errDamaged, key)
}

// remedies has the advice that explain gives for errors of the operating system.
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
	{syscall.EMFILE, "raise the limit of open files (ulimit -n)"},
	{syscall.EIO, "check its disk"},
}

// restoreCause wraps the error of the operating system that bbolt has passed on only as text, so that explain finds its remedy.
func restoreCause(err error) error {
	if err == nil {
		return nil
	}
	for _, r := range remedies {
		if context, ok := strings.CutSuffix(err.Error(), r.cause.Error()); ok {
			return fmt.Errorf("%s%w", context, r.cause)
		}
	}
	return err
}

// explain adds the store's directory to an error, and a remedy if one is known for the cause. It returns nil for nil.
func explain(dir string, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, safefile.ErrInUse) {
		return fmt.Errorf("diskstore: %s: the directory is in use: stop the process that has it open, "+
			"or give each member and service its own", dir)
	}
	if noRoom, ok := errors.AsType[*noRoomError](err); ok { // it has a better remedy than its cause
		return fmt.Errorf("diskstore: %s: %w", dir, noRoom)
	}
	for _, r := range remedies {
		if oserror.Is(err, r.cause) {
			return fmt.Errorf("diskstore: %s: %w: %s", dir, r.cause, r.text)
		}
	}
	return fmt.Errorf("diskstore: %s: %w", dir, err)
}
