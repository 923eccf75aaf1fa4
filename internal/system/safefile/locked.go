package safefile

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
)

// Locked is a data file that one process keeps open for reading and writing. A lock on the file itself keeps other processes
// out. Since a lock belongs to a file and not to its name, Locked also watches that the name still leads to the locked file.
// It is not safe for concurrent use.
type Locked struct {
	// File is the open file. Replace and Sync can exchange it.
	*os.File
	// SyncFile syncs a file or a folder. It is (*os.File).Sync, except in tests that simulate a failing disk.
	SyncFile func(*os.File) error
	// name is absolute, and has no symbolic links. So a replacement keeps the links, and ignores the working directory.
	name string
	// isNameSynced is true once the folder has been synced with File under this name.
	isNameSynced bool
	isClosed     bool
}

var (
	// ErrInUse means that the file is locked already, possibly by the same process.
	ErrInUse = errors.New("another process uses the file")
	// ErrReplaced means that the name of a Locked leads to a different file, so the next process would not find its writes.
	ErrReplaced = errors.New("another file has taken the name while it was in use: remove that file, or restart the process to use it")

	errRemoved = errors.New("the file was removed while in use")
)

// OpenLocked opens a regular file, or creates it with mode 0600, and locks it until Close or the end of the process. It follows
// symbolic links. If the file is locked already, the error is ErrInUse.
func OpenLocked(name string) (*Locked, error) {
	// The owner of the lock can replace the file between the opening and the locking. The next attempt meets its new lock.
	for range 10 {
		if err := CheckRegular(name); err != nil {
			return nil, err
		}
		opened, err := openLocked(name, 0)
		if err != nil {
			return nil, err
		}
		f := &Locked{File: opened, SyncFile: (*os.File).Sync}
		if f.name, err = resolve(name); err == nil {
			err = f.checkName()
		}
		if err == nil {
			return f, nil
		}
		_ = f.Close()
		if err != errRemoved && err != ErrReplaced {
			return nil, err
		}
	}
	return nil, ErrInUse
}

// CheckRegular refuses all but regular files. It does not open them, because that can wait, or have an effect on a device.
func CheckRegular(name string) error {
	switch info, err := os.Stat(name); {
	case err != nil || info.Mode().IsRegular():
		return nil
	case info.IsDir():
		return errors.New("it is a directory: name a file in it, or move it away")
	}
	return errors.New("it is a pipe, a socket or a device: name a regular file")
}

// resolve returns the absolute name of an existing file, without symbolic links.
func resolve(name string) (string, error) {
	name, err := filepath.EvalSymlinks(name)
	if err != nil {
		return "", err
	}
	if !strings.HasPrefix(name, "..") {
		return filepath.Abs(name)
	}
	// The name of the working folder can be that of a link, whose parent is another one.
	folder, err := os.Getwd()
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(folder + string(filepath.Separator) + name)
}

// checkName returns an error unless the name still leads to the open file.
func (f *Locked) checkName() error {
	own, err := f.Stat()
	if err != nil {
		return err
	}
	named, err := os.Stat(f.name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return errRemoved
	case err == nil && !os.SameFile(own, named):
		return ErrReplaced
	}
	return err
}

// nextName is the name of the new file during a replacement. Only the owner of the lock uses it.
func (f *Locked) nextName() string {
	return filepath.Join(filepath.Dir(f.name), "."+filepath.Base(f.name)+".compacting")
}

func (f *Locked) createNext() (*os.File, error) {
	if err := removeLeftover(f.nextName()); err != nil {
		return nil, err
	}
	return openLocked(f.nextName(), os.O_EXCL)
}

func (f *Locked) discardNext(next *os.File) {
	_ = closeLocked(next)
	_ = os.Remove(f.nextName())
}

// Replace atomically replaces the file by a new one with the same mode and owner, whose content fill writes. The change is
// durable after the next Sync. Both files are locked during the rename, so no other process finds the name unlocked.
func (f *Locked) Replace(fill func(io.Writer) error) error {
	if err := f.checkName(); err != nil && err != errRemoved {
		return err
	}
	next, err := f.createNext()
	if err != nil {
		return err
	}
	Inherit(next, f.name)
	if err = fill(next); err == nil {
		err = f.SyncFile(next)
	}
	if err == nil {
		err = renameOpen(f.nextName(), f.name)
	}
	if err != nil {
		f.discardNext(next)
		return err
	}
	_ = closeLocked(f.File)
	f.File = next
	f.isNameSynced = false
	return nil
}

// Sync makes the content and the name of the file durable. If somebody has removed the file, Sync restores it from the open one.
func (f *Locked) Sync() error {
	if err := f.SyncFile(f.File); err != nil {
		return err
	}
	err := f.checkName()
	if err == errRemoved {
		err = f.Replace(f.copyTo)
	}
	if err == nil && !f.isNameSynced {
		err = syncFolder(filepath.Dir(f.name), f.SyncFile)
		f.isNameSynced = err == nil
	}
	return err
}

func (f *Locked) copyTo(w io.Writer) error {
	_, err := io.Copy(w, io.NewSectionReader(f, 0, math.MaxInt64))
	return err
}

// Close releases the lock. Further calls do nothing.
func (f *Locked) Close() error {
	if f.isClosed {
		return nil
	}
	f.isClosed = true
	return closeLocked(f.File)
}

// IsClosed reports whether Close has been called.
func (f *Locked) IsClosed() bool { return f.isClosed }

// Name returns the absolute name of the file, without symbolic links.
func (f *Locked) Name() string { return f.name }

// CheckReplaceable returns an error if the permissions of the folder would fail a Replace. It ignores obstacles that can
// pass, such as a full disk. It also removes the temporary file of a Replace that a crash has interrupted.
func (f *Locked) CheckReplaceable() error {
	next, err := f.createNext()
	if errors.Is(err, fs.ErrPermission) {
		return err
	}
	if err == nil {
		f.discardNext(next)
	}
	return nil
}

// LockAndSetAside adds a suffix to the name of a data file, unless the file is empty. Unlike SetAside, it fails if the new
// name is taken or if a process has the file locked.
func LockAndSetAside(name, suffix string) error {
	f, err := OpenLocked(name)
	if err != nil {
		return err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || info.Size() == 0 {
		return err
	}
	if _, err := os.Lstat(f.name + suffix); err == nil {
		return &fs.PathError{Op: "rename to", Path: f.name + suffix, Err: fs.ErrExist}
	}
	return renameOpen(f.name, f.name+suffix)
}
