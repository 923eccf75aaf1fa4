package logfile

import (
	"errors"
	"io"
	"iter"

	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

// The errors of Open. Package clusterstate exports and documents them.
var (
	ErrDamaged      = errors.New("the file is damaged")
	ErrOtherCluster = errors.New("the file belongs to another cluster")
	ErrInUse        = safefile.ErrInUse
)

// Log is a list of deltas that outlives its process. A delta is one or more pages of at most 256 KiB, whose bytes a log
// does not interpret. A Log is not safe for concurrent use.
type Log interface {
	// Append adds a delta, and returns when it is on the disk. After an error, the caller may try the same one again.
	Append(pages iter.Seq[[]byte]) error
	// Replace makes a delta the only one. After a crash or an error, the log has all old deltas or the new one. It stays
	// usable after an error.
	Replace(pages iter.Seq[[]byte]) error
	// Reserve keeps some space on the disk for later, as far as it can. 0 frees it, and that of a failed Append.
	Reserve(bytes int64)
	// Size returns the bytes of the log, without an incomplete last delta.
	Size() int64
	// Close lets another process open the log.
	Close() error
}

// Reader gets the pages of a log in their order. isLast marks the end of a delta. The pages of an incomplete last delta
// may come, too, but never with isLast. A page is valid until the return. An error means that the log is damaged.
type Reader func(page []byte, isLast bool) error

// storage has the bytes of a log.
type storage interface {
	io.WriterAt
	io.Closer
	Truncate(size int64) error
	// Sync returns when all changes would survive a power failure.
	Sync() error
	// replace exchanges all bytes for those that fill writes. After an error, nothing has changed.
	replace(fill func(io.Writer) error) error
	// explain adds the name and a remedy to the error of a change.
	explain(err error) error
}

// log is the Log on a storage.
type log struct {
	storage storage
	header  Header
	// end is behind the last complete delta, or else behind the header. It is zero without a complete header.
	end position
	// isTorn: the storage may have bytes behind end.
	isTorn bool
	// inherited is nil once all bytes before end are known to be on the disk.
	inherited *inherited
}

// newLog continues a log that scan has read up to end, of size bytes.
func newLog(s storage, header Header, end position, size int64) *log {
	l := &log{storage: s, header: header, end: end, isTorn: end.offset < size}
	// A full disk must not prevent the start. The first Append tries again, and reports the error.
	_ = l.ensureHeader()
	return l
}

func (l *log) Size() int64  { return l.end.offset }
func (l *log) Close() error { return l.storage.Close() }

func (l *log) Append(pages iter.Seq[[]byte]) error {
	err := l.ensureHeader()
	if err == nil {
		err = l.extend(func(e *encoder) { e.delta(pages) })
	}
	if err != nil {
		return l.storage.explain(err)
	}
	return nil
}

func (l *log) ensureHeader() error {
	if l.end.offset > 0 {
		return nil
	}
	return l.extend(func(e *encoder) { e.header(l.header) })
}

// extend writes behind the end, and syncs. After a failed sync, the system may have dropped the bytes although the next
// sync succeeds. So they count as torn, and are written again.
func (l *log) extend(write func(*encoder)) error {
	if err := l.checkContent(); err != nil {
		return err
	}
	if err := l.cutTornTail(); err != nil {
		return err
	}
	if err := l.rewriteInherited(); err != nil {
		return err
	}
	l.isTorn = true
	end, err := encode(io.NewOffsetWriter(l.storage, l.end.offset), l.end, write)
	if err != nil {
		return err
	}
	if err := l.storage.Sync(); err != nil {
		return err
	}
	l.end, l.isTorn = end, false
	return nil
}

// cutTornTail syncs, because a power failure could otherwise leave the rest of the old tail behind a new delta.
func (l *log) cutTornTail() error {
	if !l.isTorn {
		return nil
	}
	if err := l.storage.Truncate(l.end.offset); err != nil {
		return err
	}
	return l.storage.Sync()
}

func (l *log) Replace(pages iter.Seq[[]byte]) error {
	if err := l.checkContent(); err != nil {
		return l.storage.explain(err)
	}
	var end position
	err := l.storage.replace(func(w io.Writer) (err error) {
		end, err = encode(w, position{}, func(e *encoder) {
			e.header(l.header)
			e.delta(pages)
		})
		return err
	})
	if err == nil {
		l.end, l.isTorn = end, false
		l.inherited = nil
		err = l.storage.Sync()
	}
	if err != nil {
		return l.storage.explain(err)
	}
	return nil
}
