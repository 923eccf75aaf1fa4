package clusterstate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

// This file has the Store and the path of every local write. The data is in a ledger.Ledger, a CRDT without locks or I/O,
// in which each process is a writer with a random ID. The Store adds the lock, and after each change calls propagate, which
// starts the work of sending and saving it. doc.go has a map of the other files.
//
// Throughout the package, a method that uses fields below Store.mu and does not lock it needs its caller to hold it.

// Store is one member's replica of the cluster state. Generated handles read and write it. Its methods are safe for
// concurrent use.
//
// Once the store is closed or its node has stopped, reads return the last state and writes fail with
// hearsay.ErrClosed.
type Store struct {
	// privatePart gives other packages of this module access (store_private.go).
	privatePart
	// node supplies membership, calls, the clock and goroutines, so that a simulation can run the store.
	node    hearsay.AnyNode
	runtime *nodeapi.Runtime
	// attachment publishes the store's member state, and routes calls to the store.
	attachment *attachment
	// config has its defaults filled in. Only Memory can change after Open, under mu.
	config Config
	// running is cancelled when the store has shut down. Background work runs under it.
	running     context.Context
	stopRunning context.CancelFunc
	// detach has the functions that remove the store's timers and hooks from the node.
	detach []func()
	// successors has the participants that could take the state during a stop of the node.
	successors nodeapi.Successors
	// clockJumps notices that the process may have been restored from a memory snapshot.
	clockJumps jumpDetector
	// isLoaded mirrors ledger.IsLoaded for readers without the lock.
	isLoaded atomic.Bool
	// hasDiskHung is set once Close has given up waiting for the file.
	hasDiskHung atomic.Bool

	// publishing serialises publish and report, so that older information never overwrites newer. It is taken before mu.
	publishing sync.Mutex
	// auditing lets one auditSchemas run at a time. It is taken before mu.
	auditing sync.Mutex
	// schemas has the message types that the program uses, under its own lock.
	schemas schemas

	// mu protects all fields below. Reads of entries use the ledger's snapshot, and do not take it.
	mu     sync.Mutex
	ledger *ledger.Ledger
	// preferredLimit is a lower memory limit that waits for the store to be loaded, or nil.
	preferredLimit *preferredLimit
	// file saves the ledger. It is nil if the store has no file.
	file *persister
	// storage tells other members whether the store has a file, and whether that had data at the start.
	storage clusterstatev1.Storage

	topology          // sync_topology.go
	loading           // store_loading.go
	history           // history.go
	garbageCollection // store_gc.go
	health            // store_report.go

	// auditedAt is the snapshot's DeletedMemory when hurryAudit last started an audit.
	auditedAt int64
	loss      lossTracker

	stage stage
	// closingErr is nil until the store begins to close. From then on, writes and incoming changes fail with it.
	closingErr error
	// closedErr is nil until the store has shut down. From then on, every wait fails with it.
	closedErr error
	// isHandoverOver is true once Close or Leave has stopped trying to pass the state to another member.
	isHandoverOver bool
	// handoverErr is the result of that attempt.
	handoverErr error
	// wasCloseCalled is set by the first Close, which alone returns the errors of closing.
	wasCloseCalled bool

	// lastWrite identifies the latest local write, which Wait asks other members to confirm.
	lastWrite clusterstatev1.Write
	// hasSkipped is true if a write after lastWrite was skipped, for example because MERGE_MAX found a greater value. A
	// member that confirms lastWrite may lack that value, so Wait must first make an empty write.
	hasSkipped bool
	// progress is closed and set to nil at each change for which await may be waiting. Waiters create it.
	progress chan struct{}

	// seconds is the uptime, counted by tick. Setting the wall clock does not affect it.
	seconds int
	// sweepAt is the second of each minute in which expired entries are deleted. It is random, to spread the members'
	// sweeps.
	sweepAt int
}

// stage is a step in the life of a store. The order is reading, checking the file, open, handing over, ending; a store can skip
// steps.
type stage uint8

const (
	// stageOpen is normal operation, whether or not the store is loaded yet.
	stageOpen stage = iota
	// stageReading means that Open is reading the file.
	stageReading
	// stageCheckingFile means that the file is damaged or may belong to another cluster, and is being checked.
	stageCheckingFile
	// stageHandingOver means that the ledger is frozen, and that its last changes are being sent to other members.
	stageHandingOver
	// stageEnding means that nothing is sent any more. At most the last save of the file is left.
	stageEnding
)

// IsLoaded reports whether the initial sync is complete. See [Store.WaitLoaded].
func (s *Store) IsLoaded() bool { return s.isLoaded.Load() }

// WaitLoaded waits for the initial sync, in which the store copies the state from a loaded member. If no member is
// loaded, it waits until the node's view is current, the other members have read their files, and the store has caught
// up with its overlay peers. Until then, writes fail with [ErrNotLoaded] and reads may miss entries. Report your
// service as ready only afterwards, so that a rolling restart preserves the state.
//
// WaitLoaded also lets the node compare its clock with those of the others, so that its Now is the cluster time.
//
// Once loaded, a store stays loaded, although its entries may be out of date while the node's view is not current.
//
// If ctx is done first, the error matches both ErrNotLoaded and the cause of ctx.
func (s *Store) WaitLoaded(ctx context.Context) error {
	err := s.await(ctx, func() (bool, error) { return s.ledger.IsLoaded, nil })
	if err == nil {
		s.awaitClock(ctx)
	}
	if err != nil && ctx.Err() != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		err = fmt.Errorf("%w: %s: %w", ErrNotLoaded, s.whyNotLoaded(), err)
	}
	return wrap(err)
}

func (s *Store) snapshot() *ledger.Snapshot { return s.ledger.Snapshot() }

// write atomically applies what operations returns for the present entries. operations runs under s.mu. It runs again if
// the store was full and could reclaim memory.
func (s *Store) write(operations func(*ledger.Snapshot) ([]ledger.Op, error)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkWritable(); err != nil {
		return wrap(err)
	}
	defer s.propagate()
	for {
		ops, err := operations(s.snapshot())
		if err != nil {
			return err
		}
		if len(ops) == 0 {
			s.hasSkipped = true
			return nil
		}
		err = s.apply(ops)
		if !errors.Is(err, ErrFull) {
			return wrap(err)
		}
		if !s.reclaimMemory() {
			s.noteFull()
			return fmt.Errorf("clusterstate: %w: %s", err, s.fullRemedy())
		}
	}
}

func (s *Store) checkWritable() error {
	return cmp.Or(private.Of(&s.config).WriteRefusal, s.checkOpenAndLoaded())
}

func (s *Store) checkOpenAndLoaded() error {
	switch {
	case s.closingErr != nil:
		return s.closingErr
	case s.node.Err() != nil:
		return s.node.Err()
	case !s.ledger.IsLoaded:
		return fmt.Errorf("%w: %s: wait with Store.WaitLoaded", ErrNotLoaded, s.whyNotLoaded())
	}
	return nil
}

func (s *Store) apply(ops []ledger.Op) error { return s.applyWith((*ledger.Ledger).Write, ops) }

// applyWith makes a local write with ledger.Ledger.Write or Restore, and records it for the file, Wait, Close and the metrics.
func (s *Store) applyWith(write func(*ledger.Ledger, int64, ...ledger.Op) error, ops []ledger.Op) error {
	// A jump of the clock may mean a restored memory snapshot, after which the writer ID must change (store_clock.go).
	s.renewAfterClockJump()
	resets := s.snapshot().Resets()
	if err := write(s.ledger, s.node.Now().UnixMilli(), ops...); err != nil {
		return err
	}
	s.lastWrite.Writer = s.ledger.ID()
	s.lastWrite.Number = s.ledger.Head(s.ledger.ID())
	s.hasSkipped = false
	s.loss.written = s.ledger.Version()
	s.hurrySave()
	s.counts.writes++
	if s.snapshot().Resets() > resets {
		// Removing a counter has left resets, bookkeeping entries that take memory. Let a full store reclaim them at once.
		s.nextReclaim = 0
	}
	return nil
}

// propagate must follow every change of the ledger. It starts sending the change to the sync peers and saving it, schedules
// an update of the member state if needed, and wakes the callers of await. It does not block.
func (s *Store) propagate() {
	s.applyPreferredLimit()
	if s.closedErr != nil {
		return
	}
	s.adoptFileWithoutIdentity()
	s.isLoaded.Store(s.ledger.IsLoaded)
	for _, peer := range s.peers {
		s.notePeerProgress(peer)
		s.wakePeer(peer)
	}
	s.wakePersister()
	s.hurryAudit()
	isPublished := s.published.Writer == s.ledger.ID() && s.published.IsLoaded == s.ledger.IsLoaded
	if s.stage == stageOpen && !isPublished {
		s.scheduleReconcile()
	}
	s.signalProgress()
}

// signalProgress makes all callers of await check their conditions again.
func (s *Store) signalProgress() {
	if s.progress != nil {
		close(s.progress)
		s.progress = nil
	}
}

// await waits until condition returns true or an error, ctx is done, or the store has shut down. condition runs under s.mu,
// which the caller must not hold.
func (s *Store) await(ctx context.Context, condition func() (bool, error)) error {
	for {
		progress, err := s.check(condition)
		if progress == nil {
			return err
		}
		if err := s.node.WaitSignal(ctx, progress); err != nil {
			return err
		}
	}
}

// check evaluates the condition of await once. It returns the channel to wait on, or nil and the result of await.
func (s *Store) check(condition func() (bool, error)) (progress <-chan struct{}, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if holds, err := condition(); holds || err != nil {
		return nil, err
	}
	if s.closedErr != nil {
		return nil, s.closedErr
	}
	if s.progress == nil {
		s.progress = make(chan struct{})
	}
	return s.progress, nil
}
