package clusterstate

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
)

// Store is one member's replica of the cluster state. Generated handles read and write it. Its methods are safe for
// concurrent use.
//
// Once the store is closed or its node has stopped, reads return the last state and writes fail with
// hearsay.ErrClosed.
type Store struct {
	privatePart
	node       hearsay.AnyNode
	attachment *attachment
	config     Config
	// running ends with the store.
	running     context.Context
	stopRunning context.CancelFunc
	// detach has the functions that take its timers and its step of Leave from the node.
	detach                []func()
	clock                 gapDetector
	isLoaded, hasDiskHung atomic.Bool
	// outward orders what the store tells its node: its participation and its report. It is taken before mu.
	outward sync.Mutex
	// auditing protects the audits in schemas. It is taken before mu.
	auditing sync.Mutex
	schemas  schemas

	// mu protects all below, and config.Memory. Readers of entries do not take it.
	mu     sync.Mutex
	ledger *ledger.Ledger
	// preferredLimit is nil unless one is waiting.
	preferredLimit *preferredLimit
	// file is nil without one.
	file    *keeper
	storage clusterstatev1.Storage
	neighbourhood
	loading
	history
	tidying
	health
	// auditedAt is the EndedMemory of the snapshot at the latest start of an audit by hurryAudit.
	auditedAt int64
	custody   custody
	stage     stage
	// refusal is the error of writes and handlers from the beginning of Close, and ended that of all else after its end.
	refusal, ended error
	// handoverErr is the result of the handover, once isHandoverOver. isReported: Close has returned the store's errors.
	handoverErr                error
	isHandoverOver, isReported bool
	// last is the latest write of the process. hasSkipped: a later one has had no effect, because of entries that last
	// may not cover.
	last       clusterstatev1.Write
	hasSkipped bool
	// progress is closed and dropped at each change for which a function may wait.
	progress chan struct{}
	// seconds counts the ticks. Its remainder sweepAt spreads the sweeps of the members over a minute.
	seconds, sweepAt int
	// origin is the time of the second 0 in milliseconds since 1970, by the earliest clock of the last sweep or else the own.
	origin int64
}

// stage is the part of its life in which a store is.
type stage uint8

const (
	stageOpen stage = iota
	// stageReading comes before stageOpen if there is a file.
	stageReading
	// stageVetting comes between the two if the file has moved or is damaged.
	stageVetting
	// stageHandingOver: the ledger changes no more, and the links still send.
	stageHandingOver
	// stageEnding: only the file is left to write, or nothing.
	stageEnding
)

// IsLoaded reports whether the initial sync is complete. See [Store.WaitLoaded].
func (s *Store) IsLoaded() bool { return s.isLoaded.Load() }

// WaitLoaded waits for the initial sync, in which the store copies the state from a loaded member. If no member is
// loaded, it waits until the node's view is current, the other members have read their files, and the store has caught
// up with its overlay peers. Until then, writes fail with [ErrNotLoaded] and reads may miss entries. Report your
// service as ready only afterwards, so that a rolling restart preserves the state.
//
// Once loaded, a store stays loaded, although its entries may be out of date while the node's view is not current.
//
// If ctx is done first, the error matches both ErrNotLoaded and the cause of ctx.
func (s *Store) WaitLoaded(ctx context.Context) error {
	err := s.await(ctx, func() (bool, error) { return s.ledger.IsLoaded, nil })
	if err != nil && ctx.Err() != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		err = fmt.Errorf("%w: %s: %w", ErrNotLoaded, s.whyNotLoaded(), err)
	}
	return wrap(err)
}

func (s *Store) snapshot() *ledger.Snapshot { return s.ledger.Snapshot() }

// write applies the operations that a function returns for the present entries. The function runs under the lock, and
// can run twice.
func (s *Store) write(operations func(*ledger.Snapshot) ([]ledger.Op, error)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkWritable(); err != nil {
		return wrap(err)
	}
	defer s.settle()
	for {
		ops, err := operations(s.snapshot())
		if err != nil || len(ops) == 0 {
			s.hasSkipped = s.hasSkipped || err == nil
			return err
		}
		err = s.apply(ops)
		if !errors.Is(err, ErrFull) {
			return wrap(err)
		}
		if !s.shed() {
			s.noteFull()
			return fmt.Errorf("clusterstate: %w: %s", err, s.fullRemedy())
		}
	}
}

func (s *Store) checkWritable() error {
	switch {
	case s.refusal != nil:
		return s.refusal
	case s.node.Err() != nil:
		return s.node.Err()
	case !s.ledger.IsLoaded:
		return fmt.Errorf("%w: %s: wait with Store.WaitLoaded", ErrNotLoaded, s.whyNotLoaded())
	}
	return nil
}

func (s *Store) apply(ops []ledger.Op) error { return s.applyWith((*ledger.Ledger).Write, ops) }

func (s *Store) applyWith(write func(*ledger.Ledger, int64, ...ledger.Op) error, ops []ledger.Op) error {
	s.renewAfterGap()
	resets := s.snapshot().Resets()
	if err := write(s.ledger, s.node.Now().UnixMilli(), ops...); err != nil {
		return err
	}
	s.last.Writer, s.last.Number, s.hasSkipped = s.ledger.ID(), s.ledger.Head(s.ledger.ID()), false
	s.custody.written = s.ledger.Changes()
	s.counts.writes++
	if s.snapshot().Resets() > resets {
		s.nextShedding = 0 // a removal makes room at once
	}
	return nil
}

// settle passes on the changes of the ledger: to neighbours, the file, the member state and the functions that wait.
func (s *Store) settle() {
	s.applyPreferredLimit()
	if s.ended != nil {
		return
	}
	s.adoptReleasedFile()
	s.isLoaded.Store(s.ledger.IsLoaded)
	for _, n := range s.neighbours {
		s.noteCopy(n)
		s.wake(n)
	}
	s.wakeKeeper()
	s.hurryAudit()
	if s.stage == stageOpen && (s.published.Writer != s.ledger.ID() || s.published.IsLoaded != s.ledger.IsLoaded) {
		s.scheduleReview()
	}
	s.signalProgress()
}

func (s *Store) signalProgress() {
	if s.progress != nil {
		close(s.progress)
		s.progress = nil
	}
}

// await waits until a condition holds or has an error, or the store ends. The condition runs under the lock.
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

// check returns the signal of the next progress, or nil if await is over.
func (s *Store) check(condition func() (bool, error)) (progress <-chan struct{}, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if holds, err := condition(); holds || err != nil {
		return nil, err
	}
	if s.ended != nil {
		return nil, s.ended
	}
	if s.progress == nil {
		s.progress = make(chan struct{})
	}
	return s.progress, nil
}
