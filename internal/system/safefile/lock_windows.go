package safefile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

const errSharingViolation = syscall.Errno(32)

// openLocked opens or creates a file. extraFlags is 0, or os.O_EXCL if the file must not exist. Others may read and rename
// the file, but cannot open it for writing: that is the lock.
func openLocked(name string, extraFlags int) (*os.File, error) {
	path, err := syscall.UTF16PtrFromString(name)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	creation := uint32(syscall.OPEN_ALWAYS)
	if extraFlags&os.O_EXCL != 0 {
		creation = syscall.CREATE_NEW
	}
	handle, err := syscall.CreateFile(path, syscall.GENERIC_READ|syscall.GENERIC_WRITE,
		syscall.FILE_SHARE_READ|syscall.FILE_SHARE_DELETE, nil, creation, syscall.FILE_ATTRIBUTE_NORMAL, 0)
	if err == errSharingViolation {
		return nil, ErrInUse
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return os.NewFile(uintptr(handle), name), nil
}

func closeLocked(file *os.File) error { return file.Close() }

// renameOpen renames within a folder. Unlike os.Rename, an os.Root can replace a file that is open, on NTFS.
func renameOpen(from, to string) error {
	folder, err := os.OpenRoot(filepath.Dir(to))
	if err != nil {
		return err
	}
	defer folder.Close()
	return folder.Rename(filepath.Base(from), filepath.Base(to))
}

// Without flock, an open file cannot be locked afterwards. Claim and TryLock then succeed without a lock.
func lockExclusive(*os.File) error { return errors.ErrUnsupported }
func lockShared(*os.File) error    { return errors.ErrUnsupported }
