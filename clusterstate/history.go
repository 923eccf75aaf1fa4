package clusterstate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
)

// history is the part of a Store that keeps the states of different clusters apart, as when a file from staging is copied
// to production. Merging the two could not be undone.
//
// The data alone cannot tell two clusters from two sides of a partition, which must merge. The solution, with the schema's
// names in brackets:
//
//   - A writer is a process that has written, known by a random ID. A state remembers all its writers for ever. So two
//     states that know the same writer share a history.
//   - A file has moved if it was last used with another clusterIdentity [Home]. It is checked before it takes part: the
//     cluster must know one of a few writers that identify the file's state.
//   - A fork is a replicated entry that marks a new beginning. A store writes it if its file has moved and nobody else has
//     a state. The fork's writer, the founder, alone identifies the state from then on.
//   - The cluster's real state may only be down. So for a week, a fork has a merge restriction [Guard]: its state exchanges
//     writes only with members that are empty, or know one of the writers that identified it before the fork.
//
// Restrictions are checked when adverts are read (noteRestriction), and again for each Sync call (admits). Store.mu protects the
// fields.
type history struct {
	// identity is as of the last tick.
	identity     *clusterIdentity
	readIdentity func() *clusterIdentity
	// restrictions has the non-empty restrictions that other members publish, by member ID.
	restrictions map[string][]uint64
	// foreignMembers has the members whose restrictions this store does not meet. It does not sync with them.
	foreignMembers map[string]bool
	// fileCheck is nil unless the store's own file is being checked.
	fileCheck *fileCheck
}

func (h *history) isCheckingFile() bool { return h.fileCheck != nil }

// forkField is where the ledger keeps the clusterstatev1.Fork. No message of an application has the type 0.
var forkField = ledger.Field{Type: 0, Number: 1}

const (
	// restrictionTime is how long a fork keeps its restriction, at least.
	restrictionTime = 7 * 24 * time.Hour
	// maxIdentifyingWriters is the limit of a restriction in the schema.
	maxIdentifyingWriters = 8
)

var errForeign = errors.New("its cluster state has another history")

// fork returns the state's fork, or nil. A new fork overwrites earlier forks. Among concurrent forks, the earliest counts.
func (s *Store) fork() (first *clusterstatev1.Fork) {
	for _, e := range s.snapshot().Get(forkField, "") {
		f := new(clusterstatev1.Fork)
		if err := f.Unmarshal([]byte(e.Value())); err != nil {
			continue
		}
		if first == nil || cmp.Or(cmp.Compare(f.Founded, first.Founded), cmp.Compare(f.Founder, first.Founder)) < 0 {
			first = f
		}
	}
	return first
}

func (s *Store) writeFork(f *clusterstatev1.Fork) {
	s.ledger.Force(s.node.Now().UnixMilli(), ledger.Op{Kind: ledger.Set, Field: forkField, Value: f.AppendTo(nil)})
}

// startFork writes a fork with this process as its founder. from is the state's previous identity, or nil if it is unknown.
// Unless the member ID and path (Home.Place) are unchanged, the state may be a copy whose original still runs. The fork
// then records the state's fingerprint, by which hasDivergedFrom recognises an original that has changed since.
func (s *Store) startFork(restriction []uint64, from *clusterIdentity) {
	f := &clusterstatev1.Fork{Founder: s.ledger.ID(), Founded: s.node.Now().UnixMilli(), Guard: restriction}
	if from == nil || from.Place != s.identity.Place {
		f.CopyOf = s.ledger.Fingerprint()
	}
	s.writeFork(f)
}

func (s *Store) mergeRestriction() []uint64 {
	if f := s.fork(); f != nil {
		return f.Guard
	}
	return nil
}

// expireMergeRestriction removes the restriction once restrictionTime is over. It is called only while no member is dead or foreign.
func (s *Store) expireMergeRestriction() {
	if f := s.fork(); f != nil && len(f.Guard) > 0 && s.clusterTime().Earliest.Sub(time.UnixMilli(f.Founded)) > restrictionTime {
		f.Guard = nil
		s.writeFork(f)
	}
}

// identifyingWriters returns writers that only states of this history know.
func (s *Store) identifyingWriters() []uint64 {
	if f := s.fork(); f != nil {
		return []uint64{f.Founder}
	}
	return s.ledger.BusiestWriters(maxIdentifyingWriters)
}

// knownWriter returns the first of writers from which the store has seen a write, or 0.
func (s *Store) knownWriter(writers []uint64) uint64 {
	for _, id := range writers {
		if s.ledger.Head(id) > 0 {
			return id
		}
	}
	return 0
}

// meetsRestriction reports whether this store may exchange writes with a state that has the given restriction.
func (s *Store) meetsRestriction(restriction []uint64) bool {
	return len(restriction) == 0 || s.ledger.Writers() == 0 || s.knownWriter(restriction) != 0
}

// noteRestriction records the restriction that the member id publishes, and whether that makes the member foreign.
func (s *Store) noteRestriction(id string, restriction []uint64) {
	s.restrictions[id] = slices.Clone(restriction)
	if len(restriction) == 0 {
		delete(s.restrictions, id)
	}
	if s.meetsRestriction(restriction) {
		delete(s.foreignMembers, id)
	} else {
		s.foreignMembers[id] = true
	}
}

// membersToReclassify returns the sorted IDs of the members for which noteRestriction would now decide differently, because the
// local state has changed.
func (s *Store) membersToReclassify() (ids []string) {
	for id, restriction := range s.restrictions {
		if s.meetsRestriction(restriction) == s.foreignMembers[id] {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// addHistoryProof adds to a request with writes the local restriction, and a writer that this store knows from the receiver's
// restriction. Member state can be late, and this lets the receiver check both restrictions at the instant of the merge.
func (s *Store) addHistoryProof(request *clusterstatev1.Request, receiver string) {
	// Spans has the writes and deletions of a request. A request without spans changes no entry.
	if len(request.Spans) > 0 {
		request.Guard = s.mergeRestriction()
		request.Witness = s.knownWriter(s.restrictions[receiver])
	}
}

// admits reports whether the writes of a request may be merged: each side must meet the restriction of the other.
func (s *Store) admits(request *clusterstatev1.Request) bool {
	if len(request.Spans) == 0 {
		return true
	}
	if len(request.Guard) > 0 && s.awaitsUnmovedFile() {
		return false
	}
	if !s.meetsRestriction(request.Guard) {
		return false
	}
	own := s.mergeRestriction()
	if len(own) == 0 {
		return true
	}
	return slices.Contains(own, request.Witness) || overlap(own, request.Guard)
}

// awaitsUnmovedFile reports whether the store is empty while another member has an unrestricted state from its file. An empty
// store meets every restriction, but should take the cluster's own state and not a state that has moved.
func (s *Store) awaitsUnmovedFile() bool {
	if s.ledger.Writers() > 0 {
		return false
	}
	s.readParticipants()
	s.scheduleReconcile()
	for id, p := range s.participants {
		if p.storage == clusterstatev1.StorageUsedFile && len(s.restrictions[id]) == 0 {
			return true
		}
	}
	return false
}

func (file *persister) lacksIdentity() bool { return file.identity == nil }

// adoptFileWithoutIdentity gives a cluster identity to a file that records none, once the store is loaded. The file may be a backup
// from another cluster, so a fork gives the state its own history. There is no sign of a move, so the fork has no restriction.
func (s *Store) adoptFileWithoutIdentity() {
	file := s.file
	if file == nil || !file.lacksIdentity() || !s.ledger.IsLoaded || s.closingErr != nil {
		return
	}
	file.identity = s.identity
	if s.fork() == nil {
		s.startFork(nil, nil)
	}
}

func (s *Store) foreignFinding() hearsay.Finding {
	names := listOf(slices.Collect(maps.Keys(s.foreignMembers)))
	return hearsay.Finding{
		Kind: library + "-foreign",
		Problem: fmt.Sprintf("the cluster state of %s comes from a cluster with other keys or seeds and has another history, "+
			"so it is not merged", names),
		Remedy: fmt.Sprintf("stop %s, rename their cluster state files, and start them again; if theirs is the right state, do so with the "+
			"other members instead; you can then import a renamed file", names),
	}
}
