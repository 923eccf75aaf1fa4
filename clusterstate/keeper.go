package clusterstate

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/logfile"
)

const (
	// fileRest is the time after a write of the file in which only Wait causes another.
	fileRest = time.Second
	// A file is written anew when it has twice the size of the state, and compactionSlack more.
	compactionSlack = 32 << 10
	// compactionRetry is the time after a failed compaction, in seconds.
	compactionRetry = 60
)

// keeper keeps the file up to date. It owes the file changes as a link owes them to a neighbour, so a slow or full disk
// delays no write and fills no queue.
type keeper struct {
	// io protects log, which is nil after its end, and unwritten. It is taken before Store.mu.
	io  sync.Mutex
	log logfile.Log
	// unwritten is the delta of a failed attempt, or nil.
	unwritten *fileDelta

	// Store.mu protects the rest.
	debts *ledger.Debts
	// synced and wanted are results of Ledger.Changes: the file has the first, and a function waits for the second.
	synced, wanted              uint64
	isBusy, isResting, isClosed bool
	size                        int64
	// failures counts the failed appends. problem is the error of the last one if that has failed, and
	// compactionProblem the same for compactions.
	failures                   int
	problem, compactionProblem error
	nextCompaction             int
}

// fileDelta is a delta, and the result of Ledger.Changes that it reaches.
type fileDelta struct {
	delta   ledger.Delta
	changes uint64
}

// loadFile merges a file into an empty ledger.
func loadFile(l *ledger.Ledger, name, cluster string, openLog logfile.Opener) (*keeper, error) {
	var delta ledger.Delta
	log, err := openLog(name, logfile.Header{Kind: logfile.ClusterState, Cluster: cluster}, func(page []byte, isLast bool) error {
		if err := delta.AddPage(page); err != nil || !isLast {
			return err
		}
		defer func() { delta = nil }()
		return l.Load(delta)
	})
	if err != nil {
		return nil, err
	}
	return &keeper{log: log, debts: l.NewDebts(), synced: l.Changes(), size: log.Size()}, nil
}

// wakeKeeper writes the file if that is due.
func (s *Store) wakeKeeper() {
	k := s.file
	if k == nil || k.isBusy || k.isClosed || k.synced == s.ledger.Changes() || k.isResting && k.wanted <= k.synced {
		return
	}
	if k.isBusy = true; !k.isResting {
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
			s.compact()
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		k.isBusy = false
		s.wakeKeeper()
	})
}

// flush appends all that the file lacks.
func (s *Store) flush() error {
	k := s.file
	if k == nil {
		return nil
	}
	k.io.Lock()
	defer k.io.Unlock()
	if k.log == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		return k.problem // of the last attempt, which the end of the node may have caused
	}
	if k.unwritten != nil {
		if err := s.append(k.unwritten); err != nil {
			return err
		}
	}
	s.mu.Lock()
	next := &fileDelta{k.debts.Take(), s.ledger.Changes()}
	s.mu.Unlock()
	return s.append(next)
}

func (s *Store) append(next *fileDelta) (err error) {
	k := s.file
	if len(next.delta) > 0 {
		err = k.log.Append(next.delta.Pages())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.signalProgress()
	if err != nil {
		k.unwritten, k.problem, k.failures, k.wanted = next, fmt.Errorf("%w: %w", ErrFile, err), k.failures+1, 0
		return k.problem
	}
	k.unwritten, k.problem, k.synced, k.size = nil, nil, next.changes, k.log.Size()
	return nil
}

// compact writes the file anew if most of it is outdated. The debts stay, and repeat some of the new content.
func (s *Store) compact() {
	k := s.file
	k.io.Lock()
	defer k.io.Unlock()
	s.mu.Lock()
	if k.log == nil || k.size <= 2*int64(s.ledger.EncodedBytes())+compactionSlack || s.seconds < k.nextCompaction {
		s.mu.Unlock()
		return
	}
	everything := s.ledger.Everything()
	s.mu.Unlock()
	err := k.log.Replace(everything.Pages())
	s.mu.Lock()
	defer s.mu.Unlock()
	if k.size, k.compactionProblem = k.log.Size(), err; err != nil {
		k.nextCompaction = s.seconds + compactionRetry
	}
}

// releaseFile closes the file without writing it.
func (s *Store) releaseFile() {
	if k := s.file; k != nil {
		k.io.Lock()
		defer k.io.Unlock()
		if k.log != nil {
			_ = k.log.Close() // all that it has confirmed is on the disk
			k.log = nil
			s.mu.Lock()
			defer s.mu.Unlock()
			k.debts.Close()
			k.isClosed = true
		}
	}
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
