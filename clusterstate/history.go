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

// history keeps the states of different clusters apart.
//
// Their data cannot tell two clusters from two parts of one, which must merge. But a state gets from one cluster to another only if
// it changes its home (home.go). So a file that has moved is vetted before it takes part (vetting.go): the cluster must know one of
// its witnesses, which are writers from its last home. Ledgers remember all writers, so they need no other identity.
//
// If nobody else has a state, the file founds a fork, whose founder is the only witness from then on. The cluster's own state may just
// be down. So for a week, the fork has the old witnesses as its guard, and exchanges writes only with members that know one of
// them or have nothing.
type history struct {
	home     *home
	readHome func() *home
	// guards has those that other members publish. strangers has the members among them that this store keeps apart from.
	guards    map[string][]uint64
	strangers map[string]bool
	// vetting is nil unless the file waits for a verdict.
	vetting *vetting
}

// forkField has a clusterstatev1.Fork. No message has the type 0.
var forkField = ledger.Field{Type: 0, Number: 1}

const (
	guardTime = 7 * 24 * time.Hour
	// maxWitnesses is the limit of a guard in the schema.
	maxWitnesses = 8
)

var errForeign = errors.New("its cluster state has another history")

// fork returns the latest fork, or nil. Of concurrent ones, the first counts.
func (s *Store) fork() (first *clusterstatev1.Fork) {
	for _, e := range s.snapshot().Get(forkField, "") {
		f := new(clusterstatev1.Fork)
		if f.Unmarshal([]byte(e.Value())) == nil && (first == nil || cmp.Or(cmp.Compare(f.Founded, first.Founded), cmp.Compare(f.Founder, first.Founder)) < 0) {
			first = f
		}
	}
	return first
}

func (s *Store) writeFork(f *clusterstatev1.Fork) {
	s.ledger.Force(s.node.Now().UnixMilli(), ledger.Op{Kind: ledger.Set, Field: forkField, Value: f.AppendTo(nil)})
}

// found begins a fork of a state from a home, which is nil if it is unknown.
func (s *Store) found(guard []uint64, from *home) {
	f := &clusterstatev1.Fork{Founder: s.ledger.ID(), Founded: s.node.Now().UnixMilli(), Guard: guard}
	if from == nil || from.Place != s.home.Place {
		f.CopyOf = s.ledger.Fingerprint()
	}
	s.writeFork(f)
}

func (s *Store) guard() []uint64 {
	if f := s.fork(); f != nil {
		return f.Guard
	}
	return nil
}

// reviewGuard ends a guard whose time is over. The cluster is whole, so it has no strangers.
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

// knownWriter returns one of some writers that the store knows, or 0.
func (s *Store) knownWriter(writers []uint64) uint64 {
	for _, id := range writers {
		if s.ledger.Head(id) > 0 {
			return id
		}
	}
	return 0
}

// passes reports whether a guard lets this store in.
func (s *Store) passes(guard []uint64) bool {
	return len(guard) == 0 || s.ledger.Writers() == 0 || s.knownWriter(guard) != 0
}

// noteGuard takes the guard that a member publishes, and reports whether it is a stranger.
func (s *Store) noteGuard(id string, guard []uint64) (isStranger bool) {
	s.guards[id] = slices.Clone(guard)
	if len(guard) == 0 {
		delete(s.guards, id)
	}
	s.strangers[id] = true
	if s.passes(guard) {
		delete(s.strangers, id)
	}
	return s.strangers[id]
}

// misjudged returns the members that a change of the own state has made strangers, or the reverse.
func (s *Store) misjudged() (ids []string) {
	for id, guard := range s.guards {
		if s.passes(guard) == s.strangers[id] {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// vouch lets the receiver of a request check both guards at the instant of the merge. Member state can be late.
func (s *Store) vouch(request *clusterstatev1.Request, receiver string) {
	if len(request.Spans) > 0 {
		request.Guard, request.Witness = s.guard(), s.knownWriter(s.guards[receiver])
	}
}

// admits reports whether the writes of a request may be merged.
func (s *Store) admits(request *clusterstatev1.Request, sender string) bool {
	if len(request.Spans) == 0 {
		return true
	}
	if len(request.Guard) > 0 && s.awaitsNativeFile() {
		return false
	}
	own, cannotVouch := s.guard(), s.participants[sender].isReleased()
	return s.passes(request.Guard) && (len(own) == 0 || slices.Contains(own, request.Witness) || overlap(own, request.Guard) || cannotVouch)
}

// awaitsNativeFile reports whether the store is empty, and can get a state that has not moved.
func (s *Store) awaitsNativeFile() bool {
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

// adoptReleasedFile gives a home to a file of release 0.3, once the store is loaded. The file may be a backup from another cluster,
// which a fork then protects. Nothing says that it has moved, so there is no guard. In an upgrade, the last member founds it.
func (s *Store) adoptReleasedFile() {
	k := s.file
	if k == nil || k.home != nil || !s.ledger.IsLoaded || s.refusal != nil {
		return
	}
	k.home = s.home
	if s.fork() == nil && !slices.ContainsFunc(slices.Collect(maps.Values(s.participants)), participant.isReleased) {
		s.found(nil, nil)
	}
}

func (s *Store) strangersFinding() hearsay.Finding {
	names := listOf(slices.Collect(maps.Keys(s.strangers)))
	return hearsay.Finding{
		Kind:    library + "-foreign",
		Problem: fmt.Sprintf("the cluster state of %s comes from a cluster with other keys or seeds and has another history, so it is not merged", names),
		Remedy: fmt.Sprintf("stop %s, rename their cluster state files, and start them again; if theirs is the right state, do so with the "+
			"other members instead; you can then import a renamed file", names),
	}
}
