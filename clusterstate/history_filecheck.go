package clusterstate

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

// This file decides what happens to a store's file that is damaged, or that has moved: it was last used with other keys or
// seeds. Until then, the store exchanges no writes. A goroutine (checkFile) asks other members whether they have a state, and
// whether it knows the writers that identify the file's state. The outcomes are:
//
//   - Another state knows such a writer. The file belongs to this cluster, and is merged. So is the file of a cluster of one
//     that grows (isOriginOf).
//   - Another state exists, but the file is unrelated or damaged. The file is set aside (renamed), and the store loads that
//     state.
//   - Nobody has a state. An intact file becomes the cluster's state. The store writes a fork, an entry that marks the new
//     beginning, and restricts merges to states that know such a writer. With a damaged file, it keeps waiting.

// fileCheck is the state of that check. Store.mu protects it.
type fileCheck struct {
	// damage is the error from reading a damaged file, or nil if the file has moved.
	damage error
	// written is the time of the last change in the file, in milliseconds since 1970, or 0 if it is unknown.
	written int64
	// waitReason tells the user why there is no decision yet. It may be empty.
	waitReason string
	// rounds counts the calls of inquire, and rotates the members that are asked.
	rounds int
}

const (
	inquiryPause = 250 * time.Millisecond
	// maxAsked is the number of members that one inquiry asks.
	maxAsked = 5
	// quorumRounds is for how many rounds a file that seems unrelated waits for the program to start its quorum.
	quorumRounds = 40
)

// stateReport is what the check has learned about one member that has a state.
type stateReport struct {
	member string
	// sharesHistory is true if the file may be merged with the member's state.
	sharesHistory bool
	// restrictedFork is the fork of the member's state if that has a merge restriction, and so has recently moved, or else nil.
	restrictedFork *clusterstatev1.Fork
}

// checkFile repeats inquire until the file is decided on or the store closes. It returns at once if the file needs no check.
func (s *Store) checkFile() {
	for s.inquire() {
		pause, cancel := s.node.WithTimeout(s.running, inquiryPause)
		_ = s.node.WaitSignal(pause, nil)
		cancel()
	}
}

// inquire asks some members, and reports whether the check goes on.
func (s *Store) inquire() bool {
	ids, requests, goesOn := s.prepareInquiry()
	if !goesOn {
		return false
	}
	answers := make([]hearsay.Answer[*clusterstatev1.Reply], len(ids))
	for i, id := range ids {
		ctx, cancel := s.node.WithTimeout(s.running, callTimeout)
		reply, err := syncMethod.Call(ctx, s.node, id, requests[i])
		answers[i] = hearsay.Answer[*clusterstatev1.Reply]{Member: id, Response: reply, Err: err}
		cancel()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stage != stageCheckingFile {
		return false
	}
	if s.tryDecideOnFile(answers) {
		s.stage = stageOpen
		s.fileCheck = nil
		s.file.identity = s.identity
		s.needsPeerChoice = true
		s.advertWait = nil // loading begins its own
		s.scheduleReconcile()
		s.propagate()
	}
	return s.stage == stageCheckingFile
}

// prepareInquiry returns the members to ask, with a request for each. The requests are ordinary Sync comparisons, which
// count the writers in ranges of IDs. In the reply, Counts[0] is the number of all writers, and each
// further count is 1 if the member knows that identifying writer.
func (s *Store) prepareInquiry() (ids []string, requests []*clusterstatev1.Request, goesOn bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stage != stageCheckingFile || s.node.Err() != nil {
		return nil, nil, false
	}
	s.readParticipants()
	ranges := []uint64{0, math.MaxUint64}
	for _, id := range s.identifyingWriters() {
		ranges = append(ranges, id, id)
	}
	ids = s.membersToAsk()
	s.fileCheck.rounds++
	if len(ids) > maxAsked {
		// Rotate, because some members may be unreachable, but prefer members without a restriction.
		first := s.fileCheck.rounds * maxAsked % len(ids)
		ids = slices.Concat(ids[first:], ids[:first])
		slices.SortStableFunc(ids, func(a, b string) int { return cmp.Compare(len(s.restrictions[a]), len(s.restrictions[b])) })
		ids = ids[:maxAsked]
	}
	for _, id := range ids {
		requests = append(requests, &clusterstatev1.Request{
			Sender:       s.ledger.ID(),
			Receiver:     s.participants[id].writer,
			WriterRanges: ranges,
			IsVetting:    true,
		})
	}
	return ids, requests, true
}

// membersToAsk returns the sorted IDs of the members whose open stores may have a state.
func (s *Store) membersToAsk() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.participants)), func(id string) bool {
		p := s.participants[id]
		startedEmpty := p.storage == clusterstatev1.StorageMemory || p.storage == clusterstatev1.StorageEmptyFile
		return startedEmpty && !p.isLoaded
	})
}

// tryDecideOnFile keeps the file or sets it aside, by the responses of one round. It returns false if they allow no decision yet.
func (s *Store) tryDecideOnFile(answers []hearsay.Answer[*clusterstatev1.Reply]) bool {
	v := s.fileCheck
	s.readParticipants()
	awaitsQuorum := v.rounds <= quorumRounds && s.runtime.Host.AwaitsQuorum() // which isOriginOf needs
	all, isComplete := s.stateReports(answers)
	if len(all) == 0 {
		return s.tryDecideAlone(isComplete && len(answers) >= min(len(s.membersToAsk()), maxAsked))
	}
	// A fork's Founder is the process that wrote the fork. If the ledger's Head for it is 0, the file lacks that fork.
	switch best := slices.MinFunc(all, func(a, b stateReport) int { return cmp.Compare(a.rank(), b.rank()) }); {
	case v.damage != nil:
		s.setAside(asideDamaged, "it is damaged")
	case !best.sharesHistory && awaitsQuorum:
		v.waitReason = "the quorum in the data directory is not started"
		return false
	case !best.sharesHistory:
		s.ledger.Clear()
		s.storage = clusterstatev1.StorageEmptyFile
		s.setAside(asideForeign, "it comes from a cluster with other keys or seeds, and has another history than the state of "+best.member)
	case best.restrictedFork != nil && s.ledger.Head(best.restrictedFork.Founder) == 0:
		s.writeFork(best.restrictedFork) // the file has moved with that state, and needs its restriction before meeting others
	}
	return true
}

// rank orders reports; the lowest decides. A state that has not moved comes before a state that has. Among equals, a state
// that shares the file's history comes first.
func (t stateReport) rank() (rank int) {
	if t.restrictedFork != nil {
		rank += 2
	}
	if !t.sharesHistory {
		rank++
	}
	return rank
}

// stateReports returns a report for each response that shows a state, and for each member whose restriction rejects the file.
// isComplete is true if all asked members have responded.
func (s *Store) stateReports(answers []hearsay.Answer[*clusterstatev1.Reply]) (all []stateReport, isComplete bool) {
	isComplete = true
	for _, a := range answers {
		if a.Err != nil || len(a.Response.Counts) == 0 {
			isComplete = false
		} else if a.Response.Counts[0] > 0 {
			all = append(all, s.stateReportOf(a.Member, a.Response))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.foreignMembers)) {
		all = append(all, stateReport{member: id, restrictedFork: &clusterstatev1.Fork{Guard: s.restrictions[id]}})
	}
	return all, isComplete
}

// stateReportOf interprets the reply to a request of prepareInquiry.
func (s *Store) stateReportOf(member string, reply *clusterstatev1.Reply) stateReport {
	t := stateReport{member: member, sharesHistory: slices.Contains(reply.Counts[1:], 1)}
	if f := reply.Fork; f != nil {
		if !s.meetsRestriction(f.Guard) || s.hasDivergedFrom(f) {
			t.sharesHistory = false
		}
		if len(f.Guard) > 0 {
			t.restrictedFork = f
		}
	} else if s.filePrecedes(reply.Oldest) || s.isOriginOf(member) {
		t.sharesHistory = true
	}
	return t
}

// filePrecedes reports whether the file was used with one of the cluster's keys, and last changed before oldest, the time
// of the other state's oldest entry. That happens if a new seed starts empty and writes before the old members are back.
// Merging is then safe, because the file cannot delete any of these writes.
func (s *Store) filePrecedes(oldest int64) bool {
	v := s.fileCheck
	if v.damage != nil || v.written == 0 {
		return false
	}
	return v.written < oldest && overlap(s.file.savedIdentity.Keys, s.identity.Keys)
}

// isOriginOf reports whether this node was a cluster of one, and member has come to join its quorum. Growing gives the node
// its first keys and seeds, and the new members may have started first, and written.
func (s *Store) isOriginOf(member string) bool {
	group := nodeapi.Quorum(s.runtime.Host)
	return group != nil && group.IsOriginOf(member)
}

// hasDivergedFrom reports whether the file comes from the cluster from which f was forked, and has changed independently of
// the fork. The two states then know the same writers, but must not merge.
func (s *Store) hasDivergedFrom(f *clusterstatev1.Fork) bool {
	switch {
	case s.ledger.Head(f.Founder) > 0: // the file is part of the fork
		return false
	case f.CopyOf != 0: // the fork began from a copy with this fingerprint
		return s.ledger.Fingerprint() != f.CopyOf
	}
	return s.fileCheck.written > f.Founded
}

// tryDecideAlone is tryDecideOnFile if no member has shown a state. Before it makes the file the cluster's state, it waits for
// every member that might still have a state, as store_loading.go does.
func (s *Store) tryDecideAlone(hasAllAnswers bool) bool {
	v := s.fileCheck
	switch {
	case v.damage != nil:
		return false
	case !s.hasJoined:
		v.waitReason = "the node has not joined"
	case !s.isViewCurrent():
		v.waitReason = errViewNotCurrent.Error()
	case s.absentState() != "":
		v.waitReason = s.absentState()
	case !hasAllAnswers:
		v.waitReason = "some members do not answer"
	case s.knowsAllStores(s.node.View()) || s.isAdvertWaitOver():
		s.startFork(s.identifyingWriters(), s.file.savedIdentity)
		return true
	default:
		v.waitReason = ""
		if s.advertWait == nil {
			s.beginAdvertWait()
		}
		return false
	}
	s.advertWait = nil
	return false
}

// String tells the user why the store is not loaded.
func (v *fileCheck) String() string {
	if v.damage != nil {
		return "no other member has shown a state that could replace the file. Start one. If there is none, stop this one: " + v.damage.Error()
	}
	return "its file was last used with other keys or seeds, and is not yet compared with the state of the others: " +
		cmp.Or(v.waitReason, "they have not answered yet")
}
