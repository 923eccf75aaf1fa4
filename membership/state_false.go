package membership

import (
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// replacedBytes is how much of its own state a node replaces per probe interval. It limits
// the traffic that a member can cause with false claims. A state of up to this size is
// replaced once per probe interval, a larger one less often.
const replacedBytes = 64 << 10

// falseState is false state of this node that other nodes hold. The node replaces it: it
// publishes its contents again with greater versions.
type falseState struct {
	isKnown bool
	// version is the greatest version that another node has claimed.
	version uint64
	// replaceAt is the earliest time of the next replacement.
	replaceAt Instant
	// isContinued: the last false versions were ended by a new generation.
	isContinued bool
}

// checkClaim handles the versions of this node's state that another node claims. If they
// are greater than its own, other nodes may hold contents that this node did not write,
// and wait for state that does not exist.
func (s *stateRelay) checkClaim(version, gcVersion uint64) {
	if version > s.own.LatestVersion() || gcVersion > s.own.GCVersion() {
		s.contested.isKnown, s.contested.version = true, max(s.contested.version, version, gcVersion)
	}
}

// checkRequest handles a request for this node's state. A requester without a gap asks
// whether its contents are right.
func (s *stateRelay) checkRequest(request *hearsayv1.StateRequest) {
	s.checkClaim(request.Latest, request.GCVersion)
	if request.From == s.own.LatestVersion() && request.Hash != s.own.Hash() {
		s.contested.isKnown = true
	}
}

// replaceFalse replaces false state of this node if it is time. It returns the time of the
// next call. It reports needsGeneration if the node must begin a new generation instead: if there are
// no greater versions, or if other nodes have claimed versions of large state. In the next generation,
// members keep the state that this node wrote, and only the false versions end.
func (s *stateRelay) replaceFalse() (next Instant, needsGeneration bool) {
	switch {
	case !s.contested.isKnown:
		return Never, false
	case s.now < s.contested.replaceAt:
		return s.contested.replaceAt, false
	}
	version := s.contested.version
	if version > 0 && s.own.Bytes() > records.AsideBytes {
		s.contested = falseState{replaceAt: s.now.Add(s.cfg.ProbeInterval), isContinued: true}
		return Never, true
	}
	s.contested = falseState{replaceAt: s.now.Add(s.replacePause())}
	s.stats.StateReplaced++
	if !s.own.Replace(version) {
		return Never, true
	}
	s.broadcastOwn(0)
	return Never, false
}

// replacePause is the time after which the node may send all its state again.
func (s *stateRelay) replacePause() time.Duration {
	return time.Duration(1+s.own.Bytes()/replacedBytes) * s.cfg.ProbeInterval
}

// noteOwnSent delays the next replacement if members receive this node's state although it continues in
// the new generation. Nodes of earlier versions do not keep it.
func (s *stateRelay) noteOwnSent(bytes int) {
	if s.contested.isContinued {
		later := s.contested.replaceAt.Add(s.cfg.ProbeInterval * time.Duration(bytes) / replacedBytes)
		s.contested.replaceAt = min(later, s.now.Add(s.replacePause()))
	}
}

// stateDiffers handles a member whose record is equal here and at a peer, but whose
// fingerprint may differ. Then one of the two lacks state, or the contents differ.
func (s *stateRelay) stateDiffers(e *records.Entry, peer uint64) {
	switch {
	case e == nil || e == s.table.Self() || !e.Live():
	case e.HasStateGap():
		s.requestNow(s.noteGap(e, peer, 0))
	case e.State() != nil:
		s.unverified = e.Key()
	}
}

// verifyWithOwner sends a member the hash of its state here, if the peer's table still
// differs after its envelope was merged. It asks one member per probe interval.
func (s *stateRelay) verifyWithOwner(from *sender) {
	e := s.table.Lookup(s.unverified)
	s.unverified = 0
	if e == nil || from.envelope.Digest == s.table.Digest() || s.now < s.askedAt.Add(s.cfg.ProbeInterval) {
		return
	}
	s.askedAt = s.now
	to, isReachable := s.peers.route(e)
	if !isReachable {
		return
	}
	held := e.State()
	d := s.openRequest(to, questionState, to.key, s.questions.tokenFor(s.now, to.address))
	d.syncRequest.States = append(d.syncRequest.States, hearsayv1.StateRequest{
		Owner: e.Key(), Generation: uint64(e.Generation()), From: held.ContiguousVersion(), GCVersion: held.GCVersion(),
		Latest: e.StateVersion(), Hash: held.Hash(),
	})
	s.stats.StateRequests++
	s.post(d)
}
