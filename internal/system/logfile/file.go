package logfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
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
		if err := safefile.LockAndSetAside(name, header.Aside); err != nil {
			return nil, explain(name, err)
		}
	}
	locked, err := safefile.OpenLocked(name)
	if err != nil {
		return nil, explain(name, err)
	}
	f := &file{locked}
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
	if err := safefile.CheckRegular(name); err != nil {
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

// file is the storage of a log on a real disk.
type file struct{ *safefile.Locked }

// ErrReplaced is the error of Append or Replace when somebody has put another file in the place of the log.
var ErrReplaced = safefile.ErrReplaced

func (f *file) load(header Header, read Reader) (*log, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	scanned := newScanner(f, info.Size(), header.Kind)
	if err := scanned.readAll(header, read); err != nil {
		return nil, err
	}
	if err := f.CheckReplaceable(); err != nil {
		return nil, err
	}
	// The last process may have ended before its sync, and the caller relies on all that it has read.
	if err := f.Sync(); err != nil {
		return nil, err
	}
	return inheritLog(f, header, scanned), nil
}

func (f *file) replace(fill func(io.Writer) error) error { return f.Replace(fill) }

func (f *file) explain(err error) error {
	// The system's error names the file as it was called at its creation, which may be before a rename.
	if path, ok := err.(*fs.PathError); ok && !errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("%s: %w", path.Op, path.Err)
	}
	return explain(f.Name(), err)
}

// checkContent notices that another file was copied over that of cluster state, as people do with a backup. A write would damage it.
func (l *log) checkContent() error {
	r, ok := l.storage.(io.ReaderAt)
	if !ok || l.header.Kind != ClusterState || l.end.offset == 0 {
		return nil
	}
	var tail [tailBytes + 1]byte
	switch n, err := r.ReadAt(tail[:], l.end.offset-tailBytes); {
	case err != nil && err != io.EOF:
		return err
	case n < tailBytes || n > tailBytes && !l.isTorn || binary.LittleEndian.Uint32(tail[:]) != l.end.sum:
		return ErrReplaced
	}
	return nil
}
