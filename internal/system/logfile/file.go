package logfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
)

// The names of the files in a data directory.
const (
	DefaultName = "kv.db"
	QuorumName  = "quorum.db"
)

// Open opens the log in a file, and gives its pages to read. A missing or empty file is a new log, and a missing one gets
// mode 0600. The folder must exist and be writable. Open follows symbolic links, and Replace keeps them.
//
// An error names the file and a remedy, and leaves the content as it was. Until Close or the end of the process, each
// other Open of the file fails with ErrInUse, also in this process.
func Open(name string, header Header, read Reader) (Log, error) {
	if header.Aside != "" {
		if err := setAside(name, header.Aside); err != nil {
			return nil, explain(name, err)
		}
	}
	f, err := openFile(name)
	if err != nil {
		return nil, explain(name, err)
	}
	l, err := f.load(header, read)
	if err != nil {
		_ = f.Close()
		return nil, f.explain(err)
	}
	return l, nil
}

// Inspect returns the error that Open would find in the header and the checksums of a file. It neither locks nor changes it.
func Inspect(name string, header Header) error {
	if err := inspect(name, header); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return explain(name, err)
	}
	return nil
}

func inspect(name string, header Header) error {
	if err := checkKind(name); err != nil {
		return err
	}
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	before, err := f.Stat()
	if err != nil {
		return err
	}
	_, err = scan(f, before.Size(), header, func([]byte, bool) error { return nil })
	if errors.Is(err, ErrDamaged) && !errors.Is(err, ErrOtherKind) {
		if after, failure := f.Stat(); failure == nil && !after.ModTime().Equal(before.ModTime()) {
			return nil // its owner is writing
		}
	}
	return err
}

// Opener is a function like Open.
type Opener func(name string, header Header, read Reader) (Log, error)

// Patiently gives a process that is just ending a second to release the file.
func Patiently(open Opener) Opener {
	const attempts = 20
	return func(name string, header Header, read Reader) (log Log, err error) {
		for range attempts {
			if log, err = open(name, header, read); !errors.Is(err, ErrInUse) {
				break
			}
			time.Sleep(time.Second / attempts)
		}
		return log, err
	}
}

// file is the storage in a locked file.
type file struct {
	*os.File
	// name is absolute, and has no symbolic links.
	name string
	// isNameSynced: the folder on the disk has this file under the name.
	isNameSynced bool
	isClosed     bool
	// sync is (*os.File).Sync, except in tests.
	sync func(*os.File) error
}

var (
	errRemoved = errors.New("the file was removed while in use")
	// ErrReplaced is the error of a change.
	ErrReplaced = errors.New("another file has taken the name while it was in use: remove that file, or restart the process to use it")
)

func openFile(name string) (*file, error) {
	// The owner of the lock can replace the file between the opening and the locking. The next attempt meets its new lock.
	for range 10 {
		if err := checkKind(name); err != nil {
			return nil, err
		}
		opened, err := openLocked(name, false)
		if err != nil {
			return nil, err
		}
		f := &file{File: opened, sync: (*os.File).Sync}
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

// checkKind refuses all but regular files. It does not open them, because that can wait, or have an effect on a device.
func checkKind(name string) error {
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
func (f *file) checkName() error {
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

func (f *file) load(header Header, read Reader) (*log, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	end, err := scan(f, info.Size(), header, read)
	if err != nil {
		return nil, err
	}
	// This removes what an interrupted Replace has left, and shows now whether the folder allows the next one.
	if next, err := f.createNext(); err == nil {
		f.discardNext(next)
	} else if errors.Is(err, fs.ErrPermission) {
		return nil, err
	}
	// The last process may have ended before its sync, and the caller relies on all that it has read.
	if err := f.Sync(); err != nil {
		return nil, err
	}
	return newLog(f, header, end, info.Size()), nil
}

// nextName is the name of the new file during a replacement. Only the owner of the lock uses it.
func (f *file) nextName() string {
	return filepath.Join(filepath.Dir(f.name), "."+filepath.Base(f.name)+".compacting")
}

func (f *file) createNext() (*os.File, error) {
	if err := os.Remove(f.nextName()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return openLocked(f.nextName(), true)
}

func (f *file) discardNext(next *os.File) {
	_ = closeLocked(next)
	_ = os.Remove(f.nextName())
}

// replace holds the locks of both files during the rename, so no other process finds a moment without one.
func (f *file) replace(fill func(io.Writer) error) error {
	if err := f.checkName(); err != nil && err != errRemoved {
		return err
	}
	next, err := f.createNext()
	if err != nil {
		return err
	}
	smallfile.Inherit(next, f.name)
	if err = fill(next); err == nil {
		err = f.sync(next)
	}
	if err == nil {
		err = rename(f.nextName(), f.name)
	}
	if err != nil {
		f.discardNext(next)
		return err
	}
	_ = closeLocked(f.File)
	f.File, f.isNameSynced = next, false
	return nil
}

// Sync also makes sure that the next Open finds the file. If somebody has removed it, it comes back.
func (f *file) Sync() error {
	if err := f.sync(f.File); err != nil {
		return err
	}
	err := f.checkName()
	if err == errRemoved {
		err = f.replace(f.copyTo)
	}
	if err == nil && !f.isNameSynced {
		err = syncFolder(filepath.Dir(f.name), f.sync)
		f.isNameSynced = err == nil
	}
	return err
}

func (f *file) copyTo(w io.Writer) error {
	_, err := io.Copy(w, io.NewSectionReader(f, 0, math.MaxInt64))
	return err
}

// SyncFolder makes the names in a folder durable. It does nothing where the system or the rights do not allow it.
func SyncFolder(name string) error { return syncFolder(name, (*os.File).Sync) }

func syncFolder(name string, sync func(*os.File) error) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	folder, err := os.Open(name)
	if err == nil {
		err = sync(folder)
		_ = folder.Close()
	}
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) {
		return nil
	}
	return err
}

func (f *file) Close() error {
	if f.isClosed {
		return nil
	}
	f.isClosed = true
	return closeLocked(f.File)
}

func (f *file) explain(err error) error {
	// The system's error names the file as it was called at its creation, which may be before a rename.
	if path, ok := err.(*fs.PathError); ok && !errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("%s: %w", path.Op, path.Err)
	}
	return explain(f.name, err)
}
