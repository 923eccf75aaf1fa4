package logfile

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

const errSharingViolation = syscall.Errno(32)

// openLocked opens or creates a file. With isNew, it must not exist. Others may read and rename it, but cannot open it
// for writing: that is the lock.
func openLocked(name string, isNew bool) (*os.File, error) {
	path, err := syscall.UTF16PtrFromString(name)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	creation := uint32(syscall.OPEN_ALWAYS)
	if isNew {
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

// rename renames within a folder. Unlike os.Rename, an os.Root can replace a file that is open, on NTFS.
func rename(from, to string) error {
	folder, err := os.OpenRoot(filepath.Dir(to))
	if err != nil {
		return err
	}
	defer folder.Close()
	return folder.Rename(filepath.Base(from), filepath.Base(to))
}
