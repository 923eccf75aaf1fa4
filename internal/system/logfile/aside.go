package logfile

import (
	"encoding/binary"
	"io"
	"io/fs"
	"os"
)

// setAside adds a suffix to the name of a file, unless it is empty. It overwrites nothing, and takes no file from another process.
func setAside(name, suffix string) error {
	f, err := openFile(name)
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
	return rename(f.name, f.name+suffix)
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
