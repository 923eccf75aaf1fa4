package clusterstate

import (
	"context"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file frees memory. Store.tick drives it, and a write that finds the store full calls reclaimMemory. There are two
// kinds of garbage.
//
// Expired entries are hidden from readers at once, but deleting them is replicated and cannot be undone. So a store does
// that only by a time that other members have confirmed.
//
// Metadata is needed only while concurrent writes may still be on their way, and goes once the cluster has been fully
// connected for a while. A counter has one subtotal for each process. Removing it leaves counter resets, the tombstones of
// the additions seen. And a subtotal lists those that it has inherited from stopped processes, until it is compacted.

const (
	// sweepSeconds is the time between two runs of sweepExpired.
	sweepSeconds = 60
	// expiryMargin is how long an entry must have been expired before sweepExpired deletes it.
	expiryMargin = time.Minute
)

// sweepExpired deletes the entries that are past expiryMargin. It deletes nothing by a clock that it has not compared with others.
func (s *Store) sweepExpired() {
	now := s.clusterTime()
	if !now.IsChecked || !now.IsCompared {
		return
	}
	entries := s.snapshot().ExpiredBy(now.Earliest.Add(-expiryMargin).UnixMilli())
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closingErr == nil && len(entries) > 0 {
		s.deleteExpired(entries)
		s.propagate()
	}
}

// handleClock tells the time to a member of release 0.6, which asks for it before it deletes expired entries.
func (s *Store) handleClock(context.Context, *wire.Empty) (*wire.Int64Value, error) {
	return &wire.Int64Value{Value: s.clusterTime().Earliest.UnixMilli()}, nil
}

// expiredWithoutPeers returns the expired entries that a full store may delete if no other store is live.
func (s *Store) expiredWithoutPeers() []*ledger.Entry {
	if len(s.participants) > 0 || len(s.missingClocks()) > 0 {
		return nil
	}
	return s.snapshot().ExpiredBy(s.clusterTime().Earliest.UnixMilli())
}

// missingClocks returns the dead participants if the node has never compared its clock. They may be running behind a partition, and
// a wrong clock must not delete their entries.
func (s *Store) missingClocks() []string {
	if s.clusterTime().IsCompared {
		return nil
	}
	return s.deadParticipants()
}

func (s *Store) deleteExpired(entries []*ledger.Entry) {
	before := s.snapshot().Len()
	s.ledger.Delete(entries)
	s.counts.expired += int64(before - s.snapshot().Len())
}

// stableSeconds is how long the cluster must be fully connected until all earlier writes are assumed to have arrived.
const stableSeconds = 300

// garbageCollection is the part of a Store that decides when to free memory. Metadata is collected in rounds, one for
// each stableSeconds of full connection. Store.mu protects it.
type garbageCollection struct {
	// connectedSeconds is the number of seconds for which isFullyConnected has been true without interruption.
	connectedSeconds int
	// unusedCounterResets has the resets that applied to no subtotal in the previous round. An interruption clears it.
	unusedCounterResets map[*ledger.Entry]bool
	// hasInheritedSubtotals is cleared by each round.
	hasInheritedSubtotals bool
	// nextReclaim is the value of Store.seconds from which reclaimMemory may run again.
	nextReclaim int
	// reclaimable estimates the bytes that reclaimMemory would free. It is computed only for a nearly full store, and 0
	// otherwise.
	reclaimable int
}

// isFullyConnected reports whether no member seems to be cut off. Any dead member counts, because after a restart of the
// whole cluster it is unknown which of them had a store.
func (s *Store) isFullyConnected() bool {
	for range s.node.View().Dead() {
		return false
	}
	hasProblem := func(peer *syncPeer) bool { return peer.problem != nil }
	refusesNobody := len(s.foreignMembers) == 0 && len(s.oldMembers()) == 0
	return s.isViewCurrent() && refusesNobody && !slices.ContainsFunc(s.peers, hasProblem)
}

// collectGarbage runs once a second, and starts a round when it is due.
func (s *Store) collectGarbage() {
	if s.closingErr != nil || !s.ledger.IsLoaded {
		return
	}
	if s.seconds%10 == 0 {
		s.reclaimable = 0
		if s.isNearlyFull() {
			s.reclaimable = ledger.MemoryOf(s.expiredWithoutPeers()) + ledger.MemoryOf(s.orphanedCounterResets())
		}
	}
	s.connectedSeconds++
	if !s.isFullyConnected() {
		s.connectedSeconds = 0
		s.unusedCounterResets = nil
	} else if s.connectedSeconds%stableSeconds == 0 {
		s.collectCounterGarbage()
		s.expireMergeRestriction()
	}
}

// collectCounterGarbage deletes the resets that were unused in both this and the previous round. It compacts the subtotals unless
// one was inherited since the previous round.
func (s *Store) collectCounterGarbage() {
	var unusedTwice []*ledger.Entry
	unusedOnce := map[*ledger.Entry]bool{}
	for _, e := range s.snapshot().UnusedResets(func(uint64) bool { return true }) {
		if s.unusedCounterResets[e] {
			unusedTwice = append(unusedTwice, e)
		} else {
			unusedOnce[e] = true
		}
	}
	s.ledger.Delete(unusedTwice)
	if !s.hasInheritedSubtotals {
		s.ledger.CompactSubtotals(s.node.Now().UnixMilli())
	}
	s.unusedCounterResets = unusedOnce
	s.hasInheritedSubtotals = false
}

// isNearlyFull reports whether the memory that cannot be reclaimed exceeds 90% of the limit.
func (s *Store) isNearlyFull() bool {
	return s.ledger.Memory()-s.reclaimable > s.config.Memory-s.config.Memory/10
}

// reclaimMemory frees garbage in a full store without waiting for a round, and reports whether that has gained anything. It
// scans all entries, so it does nothing if it has already run in this second.
func (s *Store) reclaimMemory() bool {
	if s.seconds < s.nextReclaim {
		return false
	}
	before := s.ledger.Memory()
	s.readParticipants()
	s.renewAfterClockJump()
	s.deleteExpired(s.expiredWithoutPeers())
	s.ledger.Delete(s.orphanedCounterResets())
	s.ledger.CompactSubtotals(s.node.Now().UnixMilli())
	s.nextReclaim = s.seconds + 1
	s.reclaimable = 0
	return s.ledger.Memory() < before
}

// orphanedCounterResets returns the unused resets that nobody else will delete. Normally the process whose additions a reset
// cancels deletes it, but that process may be gone.
func (s *Store) orphanedCounterResets() []*ledger.Entry {
	isRunning := map[uint64]bool{}
	for _, p := range s.participants {
		isRunning[p.writer] = true
	}
	return s.snapshot().UnusedResets(func(writer uint64) bool { return !isRunning[writer] })
}
