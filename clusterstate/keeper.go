package clusterstate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
)

// fileRest is the time after a write of the file in which only Wait causes another.
const fileRest = time.Second

// keeper keeps the file up to date. It owes the file changes as a link owes them to a neighbour, so a slow or full disk
// delays no write and fills no queue.
type keeper struct {
	// io protects log, which is nil without a usable file, and reserved. It is taken before Store.mu.
	io       sync.Mutex
	log      logfile.Log
	reserved int64
	// begin adds a suffix to the name of the file, and opens a new one.
	begin func(suffix string) (logfile.Log, error)

	// Store.mu protects the rest.
	debts *ledger.Debts
	// synced and wanted are results of Ledger.Changes: the file has the first, and a function waits for the second.
	synced, wanted              uint64
	isBusy, isResting, isClosed bool
	size                        int64
	// The file has savedHome, and should have home. Both can be nil. written is the time of its last change before the start.
	home, savedHome *home
	written         int64
	// aside is nil unless the file must be set aside.
	aside *aside
	// failures counts the failed writes, and problem is the error of the last one if that has failed.
	failures int
	problem  error
	compaction
}

// loadFile merges a file into an empty ledger. After an error, that is still empty, and the keeper has no log.
func loadFile(l *ledger.Ledger, name, cluster string, openLog logfile.Opener) (k *keeper, err error) {
	k = &keeper{reserved: -1, begin: func(suffix string) (logfile.Log, error) {
		header := logfile.Header{Kind: logfile.ClusterState, Cluster: cluster, Aside: suffix}
		return openLog(name, header, func([]byte, bool) error { return logfile.ErrReplaced })
	}}
	if k.log, err = openLog(name, logfile.Header{Kind: logfile.ClusterState, Cluster: cluster}, k.reader(l)); err == nil {
		k.size = k.log.Size()
	} else {
		l.Clear()
	}
	k.debts, k.synced, k.syncedBytes, k.home = l.NewDebts(), l.Changes(), int64(l.EncodedBytes()), k.savedHome
	return k, err
}

func (k *keeper) reader(l *ledger.Ledger) logfile.Reader {
	var delta ledger.Delta
	var first *clusterstatev1.Page
	return func(encoded []byte, isLast bool) error {
		page := new(clusterstatev1.Page)
		if err := page.Unmarshal(encoded); err != nil {
			return err
		}
		first = cmp.Or(first, page)
		if err := delta.AddDecoded(page); err != nil || !isLast {
			return err
		}
		k.savedHome, k.written = cmp.Or(first.Home, k.savedHome), cmp.Or(first.Written, k.written)
		defer func() { delta, first = nil, nil }()
		return l.Load(delta)
	}
}

// isFileBehind reports whether the keeper has work. An empty state has no home.
func (s *Store) isFileBehind() bool {
	k := s.file
	return k.synced != s.ledger.Changes() || k.aside != nil || k.home != k.savedHome && s.ledger.Writers() > 0
}

// wakeKeeper writes the file if that is due.
func (s *Store) wakeKeeper() {
	k := s.file
	if k == nil || k.isBusy || k.isClosed || !s.isFileBehind() || k.isResting && k.wanted <= k.synced {
		return
	}
	k.isBusy = true
	if !k.isResting {
		k.isResting = true
		s.node.After(fileRest, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			k.isResting = false
			s.wakeKeeper()
		})
	}
	s.node.Go(func() {
		if s.flush() == nil {
			s.maintainFile()
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		k.isBusy = false
		s.wakeKeeper()
	})
}

// flush writes all that the file lacks.
func (s *Store) flush() error {
	k := s.file
	if k == nil {
		return nil
	}
	k.io.Lock()
	defer k.io.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if k.isClosed || !s.isFileBehind() {
		return k.problem // of the last attempt, which the end of the node may have caused
	}
	s.mu.Unlock()
	err := s.catchUp()
	s.mu.Lock()
	if err != nil {
		k.problem, k.failures, k.wanted = fmt.Errorf("%w: %w", ErrFile, err), k.failures+1, 0
		s.signalProgress()
	}
	return k.problem
}

// catchUp is flush without the locks. The caller holds keeper.io.
func (s *Store) catchUp() error {
	err := s.append()
	if errors.Is(err, logfile.ErrReplaced) {
		s.mu.Lock()
		s.setAside(asideReplaced, "it has replaced the member's own file while that was in use")
		s.mu.Unlock()
		err = s.append()
	}
	if err == nil || s.file.log == nil {
		return err
	}
	defer s.file.keepReserve()
	return errUnless(s.compact(true), err)
}

func (s *Store) append() error {
	if err := s.renewFile(); err != nil {
		return err
	}
	return s.save(false)
}

// maintainFile follows a successful write.
func (s *Store) maintainFile() {
	k := s.file
	k.io.Lock()
	defer k.io.Unlock()
	if k.log != nil {
		s.compact(false)
		k.keepReserve()
	}
}

// save appends the debts, or replaces the file by the whole state. The caller holds keeper.io.
func (s *Store) save(isWhole bool) (err error) {
	k := s.file
	s.mu.Lock()
	delta, giveBack := k.debts.Borrow()
	write, changes, bytes, home := k.log.Append, s.ledger.Changes(), s.stateBytes(), k.savedHome
	if isWhole {
		write, delta = k.log.Replace, s.ledger.Everything()
	}
	var notes clusterstatev1.Page
	if len(delta) > 0 {
		notes.Written = s.node.Now().UnixMilli()
	}
	if (isWhole || k.home != k.savedHome) && s.ledger.Writers() > 0 {
		notes.Home, home = k.home, k.home
	}
	s.mu.Unlock()

	if isWhole || notes.Size() > 0 {
		err = write(withNotes(delta.Pages(), &notes))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	k.size = k.log.Size()
	if err != nil {
		giveBack()
		return err
	}
	k.problem, k.synced, k.syncedBytes, k.savedHome = nil, changes, bytes, home
	s.signalProgress()
	return nil
}

// withNotes adds some fields to the first page.
func withNotes(pages iter.Seq[[]byte], notes *clusterstatev1.Page) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		extra := notes.AppendTo(nil)
		for page := range pages {
			if !yield(append(page, extra...)) {
				return
			}
			extra = nil
		}
	}
}

// releaseFile closes the file without writing it.
func (s *Store) releaseFile() {
	k := s.file
	if k == nil {
		return
	}
	k.io.Lock()
	defer k.io.Unlock()
	if k.log != nil {
		_ = k.log.Close() // all that it has confirmed is on the disk
		k.log = nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	k.debts.Close()
	k.isClosed = true
}

// syncRequest is the state of the ledger and the keeper when a function has asked for a write of the file.
type syncRequest struct {
	changes  uint64
	failures int
}

// requestSync asks for the present state to be written at once.
func (s *Store) requestSync() (request syncRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if k := s.file; k != nil {
		request, k.wanted = syncRequest{s.ledger.Changes(), k.failures}, s.ledger.Changes()
		s.wakeKeeper()
	}
	return request
}

// awaitSync waits until the file has the state of a request, or an attempt has failed.
func (s *Store) awaitSync(ctx context.Context, request syncRequest) error {
	return s.await(ctx, func() (bool, error) {
		k := s.file
		if k == nil || k.synced >= request.changes {
			return true, nil
		}
		if k.failures > request.failures {
			return false, k.problem
		}
		return false, nil
	})
}
