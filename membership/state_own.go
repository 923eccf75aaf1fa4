package membership

import (
	"errors"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/state"
)

// This file is about this node's own member state, of which it is the "owner" and the only writer. Each write gets the next
// version. Versions belong to a generation, one lifetime of the node's ID. A deletion leaves a tombstone, and the "GC version" is
// the version up to which tombstones have been discarded. state_relay.go has the overview.
//
// The second half of the file defends that state. Any member relays it, and so could forge it, and other nodes cannot tell which of
// two copies is true. So when the owner sees a sign of a false copy, it publishes its state again with greater versions.

// WriteState writes the node's own member state and broadcasts the changes. A node
// that has not joined yet broadcasts them when it has. WriteState returns the errors of
// package state, ErrStopped or ErrObserver. After an error, no change was made.
func (c *Coordinator) WriteState(now Instant, changes []state.Change) error {
	c.begin(now)
	if c.stage == stageStopped {
		return ErrStopped
	}
	if c.cfg.Observer && len(changes) > 0 {
		return ErrObserver
	}
	err := c.writeOwn(changes)
	if err != nil {
		return err
	}
	c.announcePlacement(changes)

	isHealth := func(ch state.Change) bool { return ch.Slot == healthSlot }
	if c.cfg.StartsUnhealthy && slices.ContainsFunc(changes, isHealth) && healthIn(c.state.own) != HealthUnhealthy {
		// The node has become healthy for the first time, so its record must stop saying that it starts unhealthy.
		cfg := c.cfg
		cfg.StartsUnhealthy = false
		return c.reconfigure(now, cfg)
	}
	return nil
}

// writeOwn writes the node's own state. If it has run out of versions, it begins a new generation and tries again.
func (c *Coordinator) writeOwn(changes []state.Change) error {
	err := c.state.write(changes)
	if !errors.Is(err, state.ErrExhausted) {
		return err
	}
	if !c.own.renewGeneration(0) {
		return err
	}
	return c.state.write(changes)
}

// OwnState returns the node's own state. Callers must not change it.
func (c *Coordinator) OwnState() *state.Store { return c.state.own }

// write writes and broadcasts changes of the node's own state.
func (s *stateRelay) write(changes []state.Change) error {
	before := s.own.LatestVersion()
	applied, err := s.own.Write(changes, s.scratch[:0])
	s.scratch = applied
	s.noteChanges(s.cfg.ID, Generation(s.own.Generation()), applied)
	if s.own.LatestVersion() != before {
		s.broadcastOwn(before)
	}
	return err
}

// broadcastOwn sends the node's writes above a version to the cluster, by gossip and to each other zone. It does nothing unless the
// node is a live member.
func (s *stateRelay) broadcastOwn(above uint64) {
	if self := s.table.Self(); self != nil && self.Live() {
		s.table.UpdateStateVersion(self, 0)
		s.noteChange()
		s.updates.broadcastState(s.key, above, 0)
		if above < self.StateVersion() {
			s.courier.deliver(above)
		}
	}
}

// bindOwn attaches the node's state to its entry in the member table, after a generation has begun. If other members can recognize
// the new generation as the same process (SameRun), they keep their copies. Otherwise the whole state is broadcast.
func (s *stateRelay) bindOwn() {
	self, own := s.table.Self(), s.own
	g := self.Generation()
	if own.Generation() != 0 && g.SameRun(Generation(own.Generation())) {
		own.Continue(uint64(g), own.LatestVersion())
		s.table.SetOwnState(own)
		s.table.UpdateStateVersion(self, 0)
		return
	}
	if own.Generation() != uint64(g) {
		own.StartGeneration(uint64(g))
		s.tombstoneAges = s.tombstoneAges[:0]
	}
	s.table.SetOwnState(own)
	s.broadcastOwn(0)
}

// tombstoneAge dates tombstones, which have no time of their own.
type tombstoneAge struct {
	// version was the node's latest version at the time at.
	version uint64
	// at is a time at which all tombstones up to version already existed.
	at Instant
}

// tombstoneSteps is how many tombstoneAges are taken per Config.TombstoneRetention. A tombstone is kept up to one step too long.
const tombstoneSteps = 16

// collectTombstones is called in each probe interval. It discards this node's tombstones after Config.TombstoneRetention. It also
// discards those fields of dead members that their schema lets expire some time after the owner's death.
func (s *stateRelay) collectTombstones() {
	s.noteDropped() // empties the table's list of discarded states, which would grow if nobody calls StateChanges
	last := len(s.tombstoneAges) - 1
	isStepDue := last < 0 || s.now.Sub(s.tombstoneAges[last].at) >= s.cfg.TombstoneRetention/tombstoneSteps
	if _, tombstones := s.own.Len(); tombstones > 0 && isStepDue {
		s.tombstoneAges = append(s.tombstoneAges, tombstoneAge{s.own.LatestVersion(), s.now})
	}
	for len(s.tombstoneAges) > 0 && s.now.Sub(s.tombstoneAges[0].at) >= s.cfg.TombstoneRetention {
		before := s.own.LatestVersion()
		if s.own.CollectTombstones(s.tombstoneAges[0].version) {
			s.broadcastOwn(before)
		}
		s.tombstoneAges = slices.Delete(s.tombstoneAges, 0, 1)
	}
	for _, e := range s.table.Gone() {
		if e.State() != nil {
			s.scratch, _ = e.State().Prune(s.now.Sub(e.VerdictChangedAt()), s.scratch[:0])
			s.table.UpdateStateVersion(e, 0)
			s.noteChanges(e.ID(), e.Generation(), s.scratch)
		}
	}
}

// replacedBytes is how much of its state a node publishes again per probe interval, on average. It limits the traffic that a forger
// can cause.
const replacedBytes = 64 << 10

// falseState is what this node knows about false copies of its state at other nodes.
type falseState struct {
	// isKnown is true if a false copy was noticed since the last replacement.
	isKnown bool
	// forgedVersion is the greatest false version seen. It is 0 if only the content was false.
	forgedVersion uint64
	// replaceAt is the earliest time of the next replacement.
	replaceAt Instant
	// isContinued is true if the last replacement began a new generation, instead of publishing the state again.
	isContinued bool
}

// checkClaim checks the versions that another node attributes to this node's state. Versions that this node has never reached are
// false: other nodes may then hold content that it did not write, or wait for writes that do not exist.
func (s *stateRelay) checkClaim(version, gcVersion uint64) {
	if version > s.own.LatestVersion() || gcVersion > s.own.GCVersion() {
		s.contested.isKnown = true
		s.contested.forgedVersion = max(s.contested.forgedVersion, version, gcVersion)
	}
}

// checkRequest checks a request for this node's state. A requester that already has the latest version is asking whether its copy is
// true (verifyWithOwner), and has sent the copy's hash.
func (s *stateRelay) checkRequest(request *hearsayv1.StateRequest) {
	s.checkClaim(request.Latest, request.GCVersion)
	if request.From == s.own.LatestVersion() && request.Hash != s.own.Hash() {
		s.contested.isKnown = true
	}
}

// replaceFalse publishes the state again if a false copy is known and the rate limit allows it. It returns when it must be called
// again.
//
// needsGeneration tells the caller to begin a new generation instead. That is necessary if no greater version is left. It is also
// cheaper if the state is large, because members carry the true writes over to the new generation, and drop only the false versions.
func (s *stateRelay) replaceFalse() (next Instant, needsGeneration bool) {
	switch {
	case !s.contested.isKnown:
		return Never, false
	case s.now < s.contested.replaceAt:
		return s.contested.replaceAt, false
	}
	forgedVersion := s.contested.forgedVersion
	if forgedVersion > 0 && s.own.Bytes() > records.AsideBytes {
		s.contested = falseState{replaceAt: s.now.Add(s.cfg.ProbeInterval), isContinued: true}
		return Never, true
	}
	s.contested = falseState{replaceAt: s.now.Add(s.replacePause())}
	s.stats.StateReplaced++
	if !s.own.Replace(forgedVersion) {
		return Never, true
	}
	s.broadcastOwn(0)
	return Never, false
}

// replacePause is the time after which the node may send all its state again.
func (s *stateRelay) replacePause() time.Duration {
	return time.Duration(1+s.own.Bytes()/replacedBytes) * s.cfg.ProbeInterval
}

// noteOwnSent counts bytes of this node's state that it has sent in an answer. After a replacement by a new generation, they count
// against replacedBytes, because a member that has not carried the state over fetches all of it again.
func (s *stateRelay) noteOwnSent(bytes int) {
	if s.contested.isContinued {
		later := s.contested.replaceAt.Add(s.cfg.ProbeInterval * time.Duration(bytes) / replacedBytes)
		s.contested.replaceAt = min(later, s.now.Add(s.replacePause()))
	}
}

// stateDiffers is called when anti-entropy with a peer has returned a record of e that this node already has. The difference between
// the two nodes is then in the state of e: either one of them lacks writes, or one copy is false.
func (s *stateRelay) stateDiffers(e *records.Entry, peer uint64) {
	switch {
	case e == nil || e == s.table.Self() || !e.Live():
		// Only the state of other live members is fetched.
	case e.HasStateGap():
		s.requestNow(s.noteGap(e, peer, 0))
	case e.State() != nil:
		s.unverified = e.Key()
	}
}

// verifyWithOwner follows up on stateDiffers after the peer's whole message was merged. If the two nodes still differ, it sends the
// hash of its copy to the owner, which replaces the state if the hash is wrong. At most one owner is asked per probe interval.
func (s *stateRelay) verifyWithOwner(from *sender) {
	e := s.table.Lookup(s.unverified)
	s.unverified = 0
	if e == nil || from.envelope.Digest == s.table.Digest() || s.now < s.verifiedAt.Add(s.cfg.ProbeInterval) {
		return
	}
	s.verifiedAt = s.now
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
