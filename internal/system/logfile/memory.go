package logfile

import (
	"bytes"
	"io"
	"io/fs"
	"slices"
	"time"
)

// Disk has the files of a simulated host. The zero value is empty.
type Disk struct {
	// Files has the files by name.
	Files map[string]*Memory
	// SyncTime is how long a write takes. The writer waits for it before the bytes change.
	SyncTime time.Duration
}

// File returns a file, and adds an empty one if there is none.
func (d *Disk) File(name string) *Memory {
	if d.Files == nil {
		d.Files = map[string]*Memory{}
	}
	if d.Files[name] == nil {
		d.Files[name] = new(Memory)
	}
	return d.Files[name]
}

// Memory has the bytes of a log in place of a file. The zero value is a missing file. It is not safe for concurrent use.
type Memory struct {
	// Bytes is the content. A log never changes the bytes of a slice that was once here, so such a slice is a backup.
	// Set it only before Open.
	Bytes []byte
	// While Err is set, each write stores half of its bytes and fails with Err, as on a full disk.
	Err error
	// Aside has the contents that Header.Aside has moved away.
	Aside [][]byte

	user *memoryStorage
}

// Open is like the function Open. It never returns ErrInUse: a simulated process can end without Close, so the log of an
// earlier Open counts as closed from now on.
func (m *Memory) Open(header Header, read Reader) (Log, error) {
	if header.Aside != "" {
		m.Aside, m.Bytes = append(m.Aside, m.Bytes), nil
	}
	size := int64(len(m.Bytes))
	end, err := scan(bytes.NewReader(m.Bytes), size, header, read)
	if err != nil {
		return nil, err
	}
	m.Bytes, m.user = slices.Clip(m.Bytes), &memoryStorage{m}
	return newLog(m.user, header, end, size), nil
}

// memoryStorage is one opening of a Memory.
type memoryStorage struct{ memory *Memory }

func (s *memoryStorage) WriteAt(b []byte, offset int64) (int, error) {
	m := s.memory
	if err := s.Truncate(offset); err != nil {
		return 0, err
	}
	if m.Err != nil {
		b = b[:len(b)/2]
	}
	m.Bytes = append(m.Bytes, b...)
	return len(b), m.Err
}

func (s *memoryStorage) Truncate(size int64) error {
	if err := s.Sync(); err != nil {
		return err
	}
	if m := s.memory; size < int64(len(m.Bytes)) {
		m.Bytes = m.Bytes[:size:size]
	}
	return nil
}

func (s *memoryStorage) Sync() error {
	if s.memory.user != s {
		return fs.ErrClosed
	}
	return nil
}

func (s *memoryStorage) replace(fill func(io.Writer) error) error {
	if err := s.Sync(); err != nil {
		return err
	}
	if s.memory.Err != nil {
		return s.memory.Err
	}
	var next bytes.Buffer
	if err := fill(&next); err != nil {
		return err
	}
	s.memory.Bytes = next.Bytes()
	return nil
}

func (s *memoryStorage) explain(err error) error { return err }

func (s *memoryStorage) Close() error {
	if s.memory.user == s {
		s.memory.user = nil
	}
	return nil
}
