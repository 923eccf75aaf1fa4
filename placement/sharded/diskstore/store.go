package diskstore

import (
	"bytes"
	"errors"
	"path/filepath"
	"sync"

	"github.com/hearsay-gossip/hearsay/placement/sharded"
)

// Store is a [sharded.BatchStore] of plain bytes, for one service. Handlers read with Save and write with Load, and the service
// calls the other methods.
//
// It is safe for concurrent use. It copies the bytes that it is given, and the caller owns those that it returns.
type Store struct {
	dir string

	// writing serialises Commit and Close. It is taken first.
	writing sync.Mutex
	// mu is held to read the engine, and exclusively to change what readers see.
	mu     sync.RWMutex
	engine *engine // nil after Close

	// overlay has exactly the keys whose value differs from the committed one. So nothing stays in it when the service has
	// nothing left to commit. It needs mu, and also overlayMu unless mu is held exclusively.
	overlayMu sync.Mutex
	overlay   map[string][]byte
}

var _ sharded.BatchStore = (*Store)(nil)

// Open opens the store in a directory, or creates one if the directory is empty or missing. Only the user of the process can
// read what it creates.
//
// It fails if the directory is in use, read-only or damaged, is from a newer version, or has other files and no store.
func Open(dir string) (*Store, error) {
	if dir == "" {
		return nil, errors.New("diskstore: the name of the directory is empty: name one that outlasts a restart")
	}
	absolute, err := filepath.Abs(dir)
	if err != nil {
		return nil, explain(dir, err)
	}
	s := &Store{dir: absolute, overlay: map[string][]byte{}}
	if s.engine, err = openEngine(absolute, &s.mu); err != nil {
		return nil, explain(absolute, err)
	}
	return s, nil
}

// Close releases the directory, and drops uncommitted writes. Call it after the node has stopped. A process that ends
// without it loses no commit. Further calls do nothing, and the other methods fail.
func (s *Store) Close() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.mu.Lock()
	e := s.engine
	s.engine, s.overlay = nil, nil
	s.mu.Unlock()
	if e == nil {
		return nil
	}
	e.emptyLogs()
	return explain(s.dir, e.close())
}

// Save returns the value of a key, whether committed or not, or nil if it has none. An empty value is not nil.
func (s *Store) Save(key string) (value []byte, err error) {
	err = s.read(func() error {
		s.overlayMu.Lock()
		uncommitted, ok := s.overlay[key]
		s.overlayMu.Unlock()
		if ok {
			value = bytes.Clone(uncommitted)
			return nil
		}
		value, err = s.engine.get(key)
		return err
	})
	return value, err
}

// Load sets the value of a key, or deletes it if given nil. It changes only the memory, until the service commits the key. So
// call it only in a handler for that key, or in [sharded.Service.Do].
func (s *Store) Load(key string, value []byte) error {
	return s.read(func() error {
		isCommitted, own := s.engine.has(key, value), bytes.Clone(value)
		s.overlayMu.Lock()
		defer s.overlayMu.Unlock()
		if isCommitted {
			delete(s.overlay, key)
		} else {
			s.overlay[key] = own
		}
		return nil
	})
}

// Keys returns the keys that have a committed value, in any order. It reads no values.
func (s *Store) Keys() (keys []string, err error) {
	err = s.read(func() error {
		return s.engine.scanKeys(func(key []byte) { keys = append(keys, string(key)) })
	})
	return keys, err
}

// Notes returns all notes by their names.
func (s *Store) Notes() (map[string][]byte, error) {
	notes := map[string][]byte{}
	err := s.read(func() error {
		return s.engine.scanNotes(func(name, note []byte) { notes[string(name)] = bytes.Clone(note) })
	})
	return notes, err
}

// Scan passes the results of Keys and Notes to two functions, which must neither keep nor change the bytes, nor use the Store.
// sharded.Start prefers it, because it is faster.
func (s *Store) Scan(visitKey func(key []byte), visitNote func(name, note []byte)) error {
	return s.read(func() error {
		if err := s.engine.scanKeys(visitKey); err != nil {
			return err
		}
		return s.engine.scanNotes(visitNote)
	})
}

func (s *Store) read(do func() error) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.engine == nil {
		return explain(s.dir, errClosed)
	}
	return explain(s.dir, do())
}

// SetNote commits one note, or its deletion if given nil.
func (s *Store) SetNote(name string, note []byte) error {
	return s.Commit(sharded.Batch{Notes: map[string][]byte{name: note}})
}

// Commit writes a batch atomically, and returns when it is synced. It never changes what Save returns, because the batch can
// be older than the last Load. After an error, the next Open finds all of the batch or nothing.
func (s *Store) Commit(batch sharded.Batch) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.engine == nil {
		return explain(s.dir, errClosed)
	}
	return explain(s.dir, s.engine.commit(batch, s.rebase))
}

// rebase adjusts the overlay to data that is about to become the committed one. The caller holds mu exclusively.
func (s *Store) rebase(data map[string][]byte) error {
	for key, value := range data {
		if _, ok := s.overlay[key]; ok || s.engine.has(key, value) {
			continue
		}
		// The key has returned to its committed value since the batch was made.
		current, err := s.engine.get(key)
		if err != nil {
			return err
		}
		s.overlay[key] = current
	}
	for key, value := range data {
		if isSame(s.overlay[key], value) {
			delete(s.overlay, key)
		}
	}
	return nil
}

// isSame compares two values. Unlike bytes.Equal, it tells an empty one from none.
func isSame(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }
