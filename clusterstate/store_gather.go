package clusterstate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file brings a store up to date with all participants, for a backup. A participant whose state differs makes an empty write, the
// mark. Replication is causal, so a store that has the mark has all that this participant had.

const (
	// gatherTimeout outlasts the detection of a crash.
	gatherTimeout = 20 * time.Second
	// markTimeout limits one attempt, and markPause is the time before the next.
	markTimeout = 3 * time.Second
	markPause   = 200 * time.Millisecond
)

// Gather implements fieldstore.Gatherer.
func (s insideStore) Gather(ctx context.Context) (write func(io.Writer) error, _ error) {
	ctx, cancel := s.node.WithTimeout(ctx, gatherTimeout)
	defer cancel()
	for {
		err := s.tryGather(ctx)
		if err == nil {
			snapshot := s.snapshot()
			return func(w io.Writer) error { return writeBackup(w, snapshot) }, nil
		}
		pause, cancel := s.node.WithTimeout(ctx, markPause)
		_ = s.node.WaitSignal(pause, nil)
		cancel()
		if ctx.Err() != nil || s.node.Err() != nil || errors.Is(err, errCannotMark) {
			return nil, fmt.Errorf("cluster state: %w", err)
		}
	}
}

var errCannotMark = errors.New("runs release 0.6, which cannot take part in a backup: upgrade it")

func (s *Store) tryGather(ctx context.Context) error {
	ctx, cancel := s.node.WithTimeout(ctx, markTimeout)
	defer cancel()
	ids, fingerprint, err := s.participantsToGather()
	if err != nil || len(ids) == 0 {
		return err
	}
	answers, err := markMethod.CallEach(ctx, s.node, ids, &wire.UInt64Value{Value: fingerprint})
	if len(answers) == 0 {
		return err
	}
	for _, a := range answers {
		if errors.Is(a.Err, hearsay.ErrNoHandler) {
			return fmt.Errorf("%s %w", a.Member, errCannotMark)
		}
	}
	for _, a := range answers {
		err := a.Err
		if err == nil {
			err = s.await(ctx, func() (bool, error) { return s.hasSeen(a.Response), nil })
		}
		if err != nil {
			return fmt.Errorf("the latest writes of %s have not arrived: %w", a.Member, err)
		}
	}
	return nil
}

// participantsToGather returns the other participants, and the fingerprint of the local state.
func (s *Store) participantsToGather() (ids []string, fingerprint uint64, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkOpenAndLoaded(); err != nil {
		return nil, 0, err
	}
	defer s.propagate()
	s.readParticipants()
	if !s.isViewCurrent() {
		return nil, 0, errViewNotCurrent
	}
	ids = slices.DeleteFunc(slices.Sorted(maps.Keys(s.participants)), func(id string) bool { return s.participants[id].writer == 0 })
	return ids, s.ledger.Fingerprint(), nil
}

// handleMark returns a write that follows all that the store has. It is zero if the caller has the same state.
func (s *Store) handleMark(_ context.Context, fingerprint *wire.UInt64Value) (*clusterstatev1.Write, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	mark := &clusterstatev1.Write{}
	if err := s.checkOpenAndLoaded(); err != nil || s.ledger.Fingerprint() == fingerprint.Value {
		return mark, err
	}
	defer s.propagate()
	written := s.loss.written
	err := s.apply(nil)
	s.loss.written = written // a mark is no loss
	mark.CopyFrom(&s.lastWrite)
	return mark, err
}
