package logfile

import (
	"bufio"
	"errors"
	"io"
)

// After a failed sync, Linux keeps the unwritten bytes in its cache, and takes them for written. The next process reads a
// complete delta there, and its own sync writes nothing. What it appends would lie behind a hole on the disk. So Open writes
// the last delta again, and Append fails until that has succeeded.

var errVanished = errors.New("the last write of the previous process has not reached the disk: check the disk, and restart this process")

// inherited is the last delta that Open has found, or the header if there was none.
type inherited struct {
	// source reads the storage.
	source io.ReaderAt
	// begin is where the delta begins. It ends at log.end.
	begin position
}

// inheritLog continues a log that a scanner has read to its end, possibly from a cache.
func inheritLog(s storage, header Header, scanned *scanner) *log {
	l := newLog(s, header, scanned.end, scanned.size)
	if scanned.end.offset > 0 {
		l.inherited = &inherited{source: scanned.source, begin: scanned.last}
	}
	// Even overwriting can fail on a full disk, which must not prevent the start. The first Append reports the error.
	_ = l.rewriteInherited()
	return l
}

// rewriteInherited makes the inherited delta durable, by writing the same bytes to the same place. It checks them on the way,
// because the cache may have dropped them since Open.
func (l *log) rewriteInherited() error {
	if l.inherited == nil {
		return nil
	}
	begin := l.inherited.begin
	delta := io.NewSectionReader(l.inherited.source, begin.offset, l.end.offset-begin.offset)
	copying := io.TeeReader(delta, io.NewOffsetWriter(l.storage, begin.offset))
	s := &scanner{position: begin, in: bufio.NewReader(copying), size: l.end.offset}
	err := s.readAll(l.header, func([]byte, bool) error { return nil })
	if err != nil && !errors.Is(err, ErrDamaged) {
		return err
	}
	if s.end != l.end {
		return errVanished
	}
	if err := l.storage.Sync(); err != nil {
		return err
	}
	l.inherited = nil
	return nil
}
