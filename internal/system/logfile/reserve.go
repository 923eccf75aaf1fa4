package logfile

import (
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
)

func (l *log) Reserve(bytes int64) {
	if l.isTorn && l.checkContent() == nil {
		_ = l.cutTornTail() // the next Append tries again
	}
	if f, ok := l.storage.(*file); ok && !f.IsClosed() {
		f.reserve(bytes)
	}
}

// reserve gives a hidden file a size, as far as the disk allows. Its bytes are random, because some file systems compress.
func (f *file) reserve(bytes int64) {
	name := filepath.Join(filepath.Dir(f.Name()), "."+filepath.Base(f.Name())+".reserve")
	if info, err := os.Lstat(name); err == nil && (bytes == 0 || !info.Mode().IsRegular()) && os.Remove(name) != nil || bytes == 0 {
		return
	}
	spare, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return
	}
	defer spare.Close()
	if size, err := spare.Seek(0, io.SeekEnd); err == nil && size < bytes {
		_, _ = io.CopyN(spare, rand.Reader, bytes-size)
	} else {
		_ = spare.Truncate(bytes)
	}
}
