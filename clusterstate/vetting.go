package clusterstate

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
)

// vetting is the time in which a store does not take part, because its file has moved or is damaged. It asks the others what they have.
type vetting struct {
	// damage is the error of a damaged file, or nil.
	damage error
	// written is the time of the last change in the file, in milliseconds since 1970.
	written int64
	// doubt says why there is no verdict yet.
	doubt string
	// rounds counts the inquiries.
	rounds int
}

const (
	inquiryPause = 250 * time.Millisecond
	// maxAsked is the number of members that one inquiry asks.
	maxAsked = 5
)

// testimony is the answer of a member that has a state.
type testimony struct {
	member string
	// isKin: the file belongs to its history.
	isKin bool
	// guarded is its fork, if that has a guard.
	guarded *clusterstatev1.Fork
}

// vet runs until the verdict, or the end of the store.
func (s *Store) vet() {
	for s.inquire() {
		pause, cancel := s.node.WithTimeout(s.running, inquiryPause)
		_ = s.node.WaitSignal(pause, nil)
		cancel()
	}
}

// inquire asks some members, and reports whether the vetting goes on.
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
	if s.stage == stageVetting && s.judge(answers) {
		s.stage, s.vetting, s.file.home, s.needsChoice, s.grace = stageOpen, nil, s.home, true, nil
		s.scheduleReview()
		s.settle()
	}
	return s.stage == stageVetting
}

// prepareInquiry returns whom to ask. The requests count all writers, and then each witness. Release 0.3 answers them, too.
func (s *Store) prepareInquiry() (ids []string, requests []*clusterstatev1.Request, goesOn bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stage != stageVetting || s.node.Err() != nil {
		return nil, nil, false
	}
	s.readParticipants()
	ranges := []uint64{0, math.MaxUint64}
	for _, id := range s.witnesses() {
		ranges = append(ranges, id, id)
	}
	ids = s.informants()
	s.vetting.rounds++
	if len(ids) > maxAsked { // others in each round, because links may be missing
		first := s.vetting.rounds * maxAsked % len(ids)
		ids = slices.Concat(ids[first:], ids[:first])
		slices.SortStableFunc(ids, func(a, b string) int { return cmp.Compare(len(s.guards[a]), len(s.guards[b])) })
		ids = ids[:maxAsked]
	}
	for _, id := range ids {
		requests = append(requests, &clusterstatev1.Request{Sender: s.ledger.ID(), Receiver: s.participants[id].writer, WriterRanges: ranges, IsVetting: true})
	}
	return ids, requests, true
}

// informants returns the participants that may have a state.
func (s *Store) informants() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.participants)), func(id string) bool {
		p := s.participants[id]
		return !p.isLoaded && (p.storage == clusterstatev1.StorageMemory || p.storage == clusterstatev1.StorageEmptyFile)
	})
}

// judge acts on the answers of an inquiry, and reports whether they allow a verdict.
func (s *Store) judge(answers []hearsay.Answer[*clusterstatev1.Reply]) bool {
	v := s.vetting
	s.readParticipants()
	all, isComplete := s.testimonies(answers)
	if len(all) == 0 {
		return s.judgeAlone(isComplete && len(answers) >= min(len(s.informants()), maxAsked))
	}
	switch best := slices.MinFunc(all, func(a, b testimony) int { return cmp.Compare(a.rank(), b.rank()) }); {
	case v.damage != nil:
		s.setAside(asideDamaged, "it is damaged")
	case !best.isKin:
		s.ledger.Clear()
		s.storage = clusterstatev1.StorageEmptyFile
		s.setAside(asideForeign, "it comes from a cluster with other keys or seeds, and has another history than the state of "+best.member)
	case best.guarded != nil && s.ledger.Head(best.guarded.Founder) == 0:
		s.writeFork(best.guarded) // it needs the guard before it meets anybody else
	}
	return true
}

// rank orders testimonies. A state that is at home here counts more than one that has moved.
func (t testimony) rank() (rank int) {
	if t.guarded != nil {
		rank += 2
	}
	if !t.isKin {
		rank++
	}
	return rank
}

// testimonies also reports whether all that were asked have answered.
func (s *Store) testimonies(answers []hearsay.Answer[*clusterstatev1.Reply]) (all []testimony, isComplete bool) {
	isComplete = true
	for _, a := range answers {
		if a.Err != nil || len(a.Response.Counts) == 0 {
			isComplete = false
		} else if a.Response.Counts[0] > 0 {
			all = append(all, s.testimonyOf(a.Member, a.Response))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.strangers)) {
		all = append(all, testimony{member: id, guarded: &clusterstatev1.Fork{Guard: s.guards[id]}})
	}
	return all, isComplete
}

func (s *Store) testimonyOf(member string, reply *clusterstatev1.Reply) testimony {
	t := testimony{member: member, isKin: slices.Contains(reply.Counts[1:], 1)}
	if f := reply.Fork; f != nil {
		t.isKin = t.isKin && s.passes(f.Guard) && !s.hasOutlived(f)
		if len(f.Guard) > 0 {
			t.guarded = f
		}
	} else if s.precedes(reply.Oldest) {
		t.isKin = true
	}
	return t
}

// precedes reports whether the file has the cluster's key, and is older than all its entries. Then a new seed has begun to write
// before the other members came back, and the file can delete none of that.
func (s *Store) precedes(oldest int64) bool {
	v := s.vetting
	return v.damage == nil && v.written != 0 && v.written < oldest && overlap(s.file.savedHome.Keys, s.home.Keys)
}

// hasOutlived reports whether the file's cluster has gone on after a fork of it, or after the copy from which that began.
func (s *Store) hasOutlived(f *clusterstatev1.Fork) bool {
	switch {
	case s.ledger.Head(f.Founder) > 0:
		return false
	case f.CopyOf != 0:
		return s.ledger.Fingerprint() != f.CopyOf
	}
	return s.vetting.written > f.Founded
}

// judgeAlone is judge if nobody has shown a state. It waits for the same things as the first store that is loaded.
func (s *Store) judgeAlone(hasAllAnswers bool) bool {
	v := s.vetting
	switch reader := s.firstSource(sourceBusy); {
	case v.damage != nil:
		return false
	case !s.hasJoined:
		v.doubt = "the node has not joined"
	case !s.isViewCurrent():
		v.doubt = errViewNotCurrent.Error()
	case reader != "":
		v.doubt = reader + " is still reading its file or handing over its state"
	case !hasAllAnswers:
		v.doubt = "some members do not answer"
	case s.knowsAllStores(s.node.View()) || s.grace != nil && s.grace.isOver:
		s.found(s.witnesses(), s.file.savedHome)
		return true
	default:
		v.doubt = ""
		if s.grace == nil {
			s.beginGrace()
		}
		return false
	}
	s.grace = nil
	return false
}

func (v *vetting) String() string {
	if v.damage != nil {
		return "no other member has shown a state that could replace the file. Start one. If there is none, stop this one: " + v.damage.Error()
	}
	return "its file was last used with other keys or seeds, and is not yet compared with the state of the others: " +
		cmp.Or(v.doubt, "they have not answered yet")
}
