package diskstore

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"sync"
	"weak"

	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

// A simulated process can use a store in a real directory, from Open. The operating system does not notice the crash of such a
// process, so the files would stay locked against the next one. This file releases them.
//
// It does so when the directory is opened again, and not at the crash itself, because a test may instead keep the Store, to
// read it or to pass it to the next process.

// simulatedUsers has the open stores in real directories that simulated processes have given to a service. It is empty in a
// real program.
var simulatedUsers = userTable{byStore: map[*Store]weak.Pointer[user]{}}

// user is a simulated process, in a form that lives as long as that does, and to which a weak pointer can point.
type user struct{ nodeapi.Host }

// userTable tells which simulated process uses a store.
type userTable struct {
	// mu guards byStore, because simulations run in parallel.
	mu sync.Mutex
	// byStore has the latest process of each store. The pointer is weak, so that it keeps no finished simulation in memory.
	byStore map[*Store]weak.Pointer[user]
}

func (t *userTable) set(s *Store, process nodeapi.Host) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.byStore[s] = weak.Make(nodeapi.Register(process, &user{process}))
}

func (t *userTable) remove(s *Store) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byStore, s)
}

// releaseEnded closes the store that an ended process has left in dir. It also closes those whose directories were moved or
// deleted, so that a test with many runs does not collect open files.
func (t *userTable) releaseEnded(dir string) {
	t.mu.Lock()
	users := maps.Clone(t.byStore)
	t.mu.Unlock()
	for s, pointer := range users {
		process := pointer.Value()
		hasEnded := process == nil || process.Err() != nil
		if hasEnded && isGoneOrSame(s.dir, dir) {
			s.abandon()
		}
	}
}

// isGoneOrSame reports whether the directory old no longer exists, or is dir, possibly by another name.
func isGoneOrSame(old, dir string) bool {
	oldInfo, err := os.Stat(old)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	info, err := os.Stat(dir)
	return err == nil && os.SameFile(oldInfo, info)
}

// abandon closes a store in a real directory as a crash does: unlike Close, it leaves the last commits in the write-ahead log.
func (s *Store) abandon() {
	s.commitMu.Lock()
	defer s.commitMu.Unlock()
	e, wasOpen := s.takeStorage().(*engine)
	if wasOpen {
		// All commits are synced, and the next Open reports any problem with the files.
		_ = e.checkpoint.await()
		_ = e.close()
	}
}
