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
// The data alone cannot tell two clusters from two sides of a partition, which must merge. These terms, which the schema
// also uses, describe the solution:
//
//   - A writer is a process that has written, known by a random ID. A state remembers all its writers for ever. So two
//     states that know the same writer share a history.
//   - The home is a node's keys and seeds (history_home.go). A file has moved if it was last used with another home.
//   - The witnesses of a state are a few writers that identify it. A moved file is vetted before it takes part: the cluster
//     must know one of its witnesses (history_vetting.go).
//   - A fork is a replicated entry that marks a new beginning. A store writes it if its file has moved and nobody else has
//     a state. The fork's writer, the founder, is the only witness from then on.
//   - The guard of a fork is the list of the witnesses before the fork. The cluster's real state may only be down. So for a
//     week, a forked state exchanges writes only with members that know a writer in its guard or are empty.
//
// Guards are checked when member state is read (noteGuard), and again for each Sync call (admits). Store.mu protects the
// fields.
type history struct {
	// home is the node's home as of the last tick.
	home *home
	// readHome reads the present home from the node.
	readHome func() *home
	// guards has the non-empty guards that other members publish, by member ID.
	guards map[string][]uint64
	// foreignMembers has the members whose guards this store does not pass. It does not sync with them.
	foreignMembers map[string]bool
	// vetting is nil unless the store's own file is being vetted.
	vetting *vetting
}

// forkField is where the ledger keeps the clusterstatev1.Fork. No message of an application has the type 0.
var forkField = ledger.Field{Type: 0, Number: 1}

const (
	// guardTime is how long a fork keeps its guard, at least.
	guardTime = 7 * 24 * time.Hour
	// maxWitnesses is the limit of a guard in the schema.
	maxWitnesses = 8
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

// startFork writes a fork with this process as its founder. from is the state's previous home, or nil if it is unknown.
// Unless the member ID and path (Home.Place) are unchanged, the state may be a copy whose original still runs. The fork
// then records the state's fingerprint, by which hasDivergedFrom recognises an original that has changed since.
func (s *Store) startFork(guard []uint64, from *home) {
	f := &clusterstatev1.Fork{Founder: s.ledger.ID(), Founded: s.node.Now().UnixMilli(), Guard: guard}
	if from == nil || from.Place != s.home.Place {
		f.CopyOf = s.ledger.Fingerprint()
	}
	s.writeFork(f)
}

// guard returns the guard of the local state, or nil.
func (s *Store) guard() []uint64 {
	if f := s.fork(); f != nil {
		return f.Guard
	}
	return nil
}

// reviewGuard removes the guard once guardTime is over. It is called only while no member is dead or foreign.
func (s *Store) reviewGuard() {
	if f := s.fork(); f != nil && len(f.Guard) > 0 && s.node.Now().Sub(time.UnixMilli(f.Founded)) > guardTime {
		f.Guard = nil
		s.writeFork(f)
	}
}

// witnesses returns writers that only states of this history know.
func (s *Store) witnesses() []uint64 {
	if f := s.fork(); f != nil {
		return []uint64{f.Founder}
	}
	return s.ledger.BusiestWriters(maxWitnesses)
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

// passesGuard reports whether this store may exchange writes with a state that has the given guard.
func (s *Store) passesGuard(guard []uint64) bool {
	return len(guard) == 0 || s.ledger.Writers() == 0 || s.knownWriter(guard) != 0
}

// noteGuard records the guard that the member id publishes, and reports whether that makes the member foreign.
func (s *Store) noteGuard(id string, guard []uint64) (isForeign bool) {
	s.guards[id] = slices.Clone(guard)
	if len(guard) == 0 {
		delete(s.guards, id)
	}
	if s.passesGuard(guard) {
		delete(s.foreignMembers, id)
		return false
	}
	s.foreignMembers[id] = true
	return true
}

// membersToReclassify returns the sorted IDs of the members for which noteGuard would now decide differently, because the
// local state has changed.
func (s *Store) membersToReclassify() (ids []string) {
	for id, guard := range s.guards {
		if s.passesGuard(guard) == s.foreignMembers[id] {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// addHistoryProof adds to a request with writes the local guard, and a writer that this store knows from the receiver's
// guard. Member state can be late, and this lets the receiver check both guards at the instant of the merge.
func (s *Store) addHistoryProof(request *clusterstatev1.Request, receiver string) {
	// Spans has the writes and deletions of a request. A request without spans changes no entry.
	if len(request.Spans) > 0 {
		request.Guard = s.guard()
		request.Witness = s.knownWriter(s.guards[receiver])
	}
}

// admits reports whether the writes of a request may be merged: each side must pass the guard of the other.
func (s *Store) admits(request *clusterstatev1.Request, sender string) bool {
	if len(request.Spans) == 0 {
		return true
	}
	if len(request.Guard) > 0 && s.awaitsUnmovedFile() {
		return false
	}
	if !s.passesGuard(request.Guard) {
		return false
	}
	own := s.guard()
	if len(own) == 0 || s.participants[sender].runsRelease03() { // that release sends no proof
		return true
	}
	return slices.Contains(own, request.Witness) || overlap(own, request.Guard)
}

// awaitsUnmovedFile reports whether the store is empty while another member has an unguarded state from its file. An empty
// store passes every guard, but should take the cluster's own state and not a state that has moved.
func (s *Store) awaitsUnmovedFile() bool {
	if s.ledger.Writers() > 0 {
		return false
	}
	s.readParticipants()
	s.scheduleReview()
	for id, p := range s.participants {
		if p.storage == clusterstatev1.StorageUsedFile && len(s.guards[id]) == 0 {
			return true
		}
	}
	return false
}

// adoptRelease03File gives a home to a file of release 0.3, which records none, once the store is loaded. The file may be a
// backup from another cluster, so a fork gives the state its own identity. There is no sign of a move, so the fork has no
// guard. In a rolling upgrade, the last member to be upgraded writes it.
func (s *Store) adoptRelease03File() {
	file := s.file
	lacksHome := file != nil && file.home == nil
	if !lacksHome || !s.ledger.IsLoaded || s.closingErr != nil {
		return
	}
	file.home = s.home
	if s.fork() == nil && !slices.ContainsFunc(slices.Collect(maps.Values(s.participants)), participant.runsRelease03) {
		s.startFork(nil, nil)
	}
}

// foreignFinding tells the operator about the foreign members.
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
