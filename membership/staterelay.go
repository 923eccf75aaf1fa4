package membership

import (
	"cmp"
	"container/heap"
	"errors"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
	"github.com/hearsay-gossip/hearsay/state"
)

// StateChange is a change of a member's published state.
type StateChange struct {
	// ID is the member's node ID.
	ID string
	// Generation is the generation of the member that wrote the change.
	Generation Generation
	// Change has the field and its new value. Callers must not modify the value.
	Change state.Change
	// Reset: all earlier state of the member is void, because it restarted or was
	// forgotten. Generation and Change are empty.
	Reset bool
	// Continued: all earlier state of the member remains valid in Generation, because the same
	// process has begun a new generation. Change is empty.
	Continued bool
}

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
	err := c.state.write(changes)
	if errors.Is(err, state.ErrExhausted) && c.own.renew(0) {
		err = c.state.write(changes)
	}
	if err == nil && c.cfg.StartsUnhealthy && hasHealth(changes) && healthIn(c.state.own) != HealthUnhealthy {
		cfg := c.cfg
		cfg.StartsUnhealthy = false
		return c.reconfigure(now, cfg)
	}
	return err
}

// hasHealth reports whether changes set or remove the health.
func hasHealth(changes []state.Change) bool {
	return slices.ContainsFunc(changes, func(ch state.Change) bool { return ch.Slot == healthSlot })
}

// OwnState returns the node's own state. Callers must not change it.
func (c *Coordinator) OwnState() *state.Store { return c.state.own }

// StateOf returns the state that this node holds of a member, or nil. Callers must not
// change it.
func (c *Coordinator) StateOf(id string) *state.Store {
	if id == c.cfg.ID {
		return c.state.own
	}
	if e := c.table.LookupID(id); e != nil {
		return e.State()
	}
	return nil
}

// StateChanges returns the changes of all members' state since the last call, in order.
// The first call starts the recording and returns nothing. From then on, call it
// regularly, because the list grows until the next call. The slice is valid until the
// next call.
func (c *Coordinator) StateChanges() []StateChange { return c.state.takeChanges() }

// heldState returns the state that this node holds of a member, or an empty one.
func heldState(e *records.Entry) *state.Store {
	if e.State() != nil {
		return e.State()
	}
	return state.NewStore(state.Config{Owner: e.Key(), Generation: uint64(e.Generation())})
}

// stateRelay writes the node's own replicated state, and merges, requests and sends the
// state of all members. The broadcaster sends the updates.
type stateRelay struct {
	base
	updates *broadcaster
	courier *courier
	// own is the node's own state. It exists before the node has a record.
	own           *state.Store
	tombstoneAges []tombstoneAge
	// contested is false state of this node that other nodes hold.
	contested falseState
	gaps      gapQueue
	// catchesUpUntil is a period after the last time at which there were many gaps.
	catchesUpUntil Instant
	// refusedAt is the last time at which the memory for state was too small, or 0.
	refusedAt Instant
	// unverified is a member whose state may be false here, or 0. askedAt is the last time at
	// which an owner was asked.
	unverified uint64
	askedAt    Instant

	// changes are recorded since the first call of takeChanges (isRecording).
	isRecording bool
	changes     mailbox[StateChange]

	// selected, delta and scratch are reused.
	selected []*stateGap
	delta    state.Delta
	scratch  []state.Change
}

func newStateRelay(b base, updates *broadcaster, courier *courier) stateRelay {
	return stateRelay{
		base: b, updates: updates, courier: courier, gaps: gapQueue{byOwner: make(map[uint64]*stateGap)},
		own: state.NewStore(state.Config{Owner: b.key, Limit: b.cfg.StateBudget}),
	}
}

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

// broadcastOwn broadcasts the node's own state above a version.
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

// bindOwn attaches the node's own state to its record after the start of a generation.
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

// takeChanges returns the recorded changes and starts a new list.
func (s *stateRelay) takeChanges() []StateChange {
	s.isRecording = true
	s.noteDropped()
	return s.changes.take()
}

// noteChanges records changes of a member's state, and updates its health in the view.
func (s *stateRelay) noteChanges(id string, g Generation, changes []state.Change) {
	if hasHealth(changes) {
		if e := s.table.LookupID(id); e != nil {
			s.recompute(e)
			s.backlog.addHealth(e.Live())
		}
	}
	if !s.isRecording {
		return
	}
	s.noteDropped()
	for _, ch := range changes {
		s.changes.add(StateChange{ID: id, Generation: g, Change: ch})
	}
}

// noteDropped records the members whose state the table has dropped.
func (s *stateRelay) noteDropped() {
	for _, dropped := range s.table.TakeDroppedState() {
		if !s.isRecording || dropped.ID == s.cfg.ID {
			continue
		}
		if dropped.Next != 0 && dropped.IsUnchanged {
			s.changes.add(StateChange{ID: dropped.ID, Generation: dropped.Next, Continued: true})
			continue
		}
		s.changes.add(StateChange{ID: dropped.ID, Reset: true})
		if e := s.table.LookupID(dropped.ID); dropped.Next != 0 && e != nil && e.State() != nil {
			for ch := range e.State().All() {
				s.changes.add(StateChange{ID: dropped.ID, Generation: e.Generation(), Change: ch})
			}
		}
	}
}

// tombstoneAge says that the tombstones up to a version are older than a time.
type tombstoneAge struct {
	version uint64
	at      Instant
}

// tombstoneSteps is the number of tombstoneAges in Config.TombstoneRetention. A
// tombstone is kept for up to one step longer than necessary.
const tombstoneSteps = 16

// collectTombstones collects the tombstones of the node's own state after their
// retention, and the expired fields of dead members.
func (s *stateRelay) collectTombstones() {
	s.noteDropped() // even if nothing is recorded: the table's list must not grow
	last := len(s.tombstoneAges) - 1
	if _, tombstones := s.own.Len(); tombstones > 0 &&
		(last < 0 || s.now.Sub(s.tombstoneAges[last].at) >= s.cfg.TombstoneRetention/tombstoneSteps) {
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

// mergeDelta merges a delta of a member, from the peer source. It reports whether the delta ends an answer whose
// sender has more.
func (s *stateRelay) mergeDelta(e *records.Entry, delta *hearsayv1.StateDelta, source uint64, isAnswer bool) (hasMore bool) {
	g := Generation(delta.Generation)
	switch {
	case g < e.Generation() || !e.Live():
		s.stats.StateIgnored++
		return false
	case e == s.table.Self():
		s.checkClaim(max(delta.To, delta.Latest), delta.GCVersion)
		return false
	}
	decodeState(&s.delta, delta)
	before, announced := e.ContiguousVersion(), e.StateVersion()
	applied, result := s.table.ApplyState(e, &s.delta, s.scratch[:0])
	s.scratch = applied
	s.stats.StateDeltas++
	s.stats.StateChanged += uint64(len(applied))
	s.stats.StateRefused += uint64(result.Refused)
	s.noteChanges(e.ID(), g, applied)
	if len(applied) > 0 || e.StateVersion() > announced || e.ContiguousVersion() != before {
		s.noteChange()
		// The rumour of a write stays in the node that has heard it, so that its zone waits for the delivery.
		if !isAnswer && (delta.End == hearsayv1.StateEndCut || len(applied) > 0 || !s.peers.isInOtherZone(source)) {
			s.updates.broadcastState(e.Key(), min(before, e.ContiguousVersion()), source)
		}
	}
	switch {
	case !e.HasStateGap():
		s.closeGap(e, source)
	case result.ExceedsLimit:
		s.stateRefused(e, source)
	case isAnswer:
		return s.gapAnswered(e, source, result.Advanced, delta.End)
	default:
		s.gapUpdated(e, source, delta.End == hearsayv1.StateEndCut)
	}
	return false
}

// Limits of state requests.
const (
	// maxStateRequests limits the requests in one step.
	maxStateRequests = 8
	// maxRequestedOwners limits the members in one request.
	maxRequestedOwners = 128
	// promptAttempts limits the requests that follow each other at once because the
	// last peer had nothing more.
	promptAttempts = 4
	// steadyAttempts is the number of requests before the backoff begins. With 20 % packet
	// loss, one request in three remains without an answer.
	steadyAttempts = 7
	// maxGapDoublings limits the backoff between requests.
	maxGapDoublings = 4
	// maxAttempts is the number of requests without progress after which no member seems to
	// have the state. If a member has it, the next comparison of tables finds it.
	maxAttempts = steadyAttempts + 7
	// maxExaminedGaps limits the gaps that are examined for one request.
	maxExaminedGaps = 1024
)

// stateGap is a member whose state this node holds only in part.
type stateGap struct {
	owner uint64
	// holder is the peer that last announced or sent newer state.
	holder uint64
	// requestedFrom is the peer of the last request, and attempts the number of
	// requests without progress.
	requestedFrom       uint64
	requestedAt, nextAt Instant
	attempts            int
	// isAnswering: requestedFrom is sending its answer. The answer ends at cutAt, and
	// the peer has more. cutAt is zero if the end has not arrived.
	isAnswering bool
	cutAt       state.Position
	// passesOn: the update did not fit into a datagram, or is fetched from another zone. This node broadcasts the state
	// above the version since when the gap is closed, so that other peers can request
	// it here.
	passesOn bool
	since    uint64
	// index is the index in the queue.
	index int
}

// noteGap notes that a peer has announced newer state of a member. The state is
// requested after wait, unless it arrives before.
func (s *stateRelay) noteGap(e *records.Entry, holder uint64, wait time.Duration) *stateGap {
	gap := s.gaps.byOwner[e.Key()]
	if gap == nil {
		gap = &stateGap{owner: e.Key(), holder: holder, nextAt: s.now.Add(wait), since: e.ContiguousVersion()}
		heap.Push(&s.gaps, gap)
		return gap
	}
	if !gap.isAnswering && !(gap.attempts < steadyAttempts && s.peers.isInOtherZone(holder) && !s.peers.isInOtherZone(gap.holder)) {
		gap.holder = holder
		if gap.attempts == 0 {
			s.gaps.schedule(gap, min(gap.nextAt, s.now.Add(wait)))
		}
	}
	return gap
}

// requestNow lets the holder be asked in this step, in spite of the backoff. It has no
// effect while a peer is answering or was just asked.
func (s *stateRelay) requestNow(gap *stateGap) {
	if !gap.isAnswering && (gap.requestedAt == 0 || s.now.Sub(gap.requestedAt) >= s.retryDelay()) {
		gap.attempts = 0
		s.gaps.schedule(gap, s.now)
	}
}

// recordMerged notes a gap if a received record announces more state than this node
// holds. In the answer to a comparison, the difference is certain to remain, so the
// state is requested at once.
func (s *stateRelay) recordMerged(e *records.Entry, source uint64, isAnswer bool) {
	// A member that seemed dead may have lost expired fields.
	if e.Live() && e.VerdictChangedAt() == s.now && e.State() != nil && e.State().Revive() {
		s.table.UpdateStateVersion(e, 0)
	}
	if e.HasStateGap() && isAnswer {
		s.requestNow(s.noteGap(e, source, 0))
	} else if e.HasStateGap() {
		s.noteGap(e, source, s.cfg.GossipInterval)
	}
}

// gapUpdated notes that an update did not close a gap. Other updates usually do. But an
// update that does not fit into a datagram is sent only in part, and a peer that has
// the rest says so (hasRest). It is asked at once. After that, this node has the rest,
// too, and says so to its peers. So a large write spreads from peer to peer, and not
// from the owner to all.
func (s *stateRelay) gapUpdated(e *records.Entry, source uint64, hasRest bool) {
	wait := s.retryDelay()
	if s.peers.isInOtherZone(source) {
		wait = s.crossingWait(s.table.Lookup(source))
	}
	gap := s.noteGap(e, source, wait)
	if hasRest {
		gap.passesOn = true
		s.requestNow(gap)
	}
}

// refusalPause is the number of probe intervals after which state is requested again that
// this node could not store.
const refusalPause = 60

// stateRefused handles state that this node cannot store because of its limits. Members are
// asked for it again after a long time, when there may be memory.
func (s *stateRelay) stateRefused(e *records.Entry, source uint64) {
	pause := refusalPause * s.cfg.ProbeInterval
	gap := s.noteGap(e, source, pause)
	gap.attempts, gap.isAnswering = max(gap.attempts, 1), false
	gap.requestedAt = s.now.Add(pause)
	s.gaps.schedule(gap, gap.requestedAt)
	if s.refusedAt == 0 || s.now.Sub(s.refusedAt) >= pause {
		s.emit(StateMemoryExceeded{Limit: s.cfg.StateMemory})
	}
	s.refusedAt = s.now
}

// expects reports whether the node is trying to get the missing state of a member.
func (s *stateRelay) expects(e *records.Entry) bool {
	gap := s.gaps.byOwner[e.Key()]
	return gap != nil && gap.requestedAt <= s.now // a later time follows a refusal
}

// isCatchingUp reports whether the node has lately missed the state of many members.
func (s *stateRelay) isCatchingUp() bool {
	if s.gaps.Len() >= burstSize {
		s.catchesUpUntil = s.afterPeriods(1)
	}
	return s.now < s.catchesUpUntil
}

// closeGap removes the gap of a member whose state is complete.
func (s *stateRelay) closeGap(e *records.Entry, source uint64) {
	gap := s.gaps.byOwner[e.Key()]
	if gap == nil {
		return
	}
	heap.Remove(&s.gaps, gap.index)
	// A node that has missed much has probably missed it alone.
	if gap.passesOn || s.isJoined && !s.isCatchingUp() && s.peers.isInOtherZone(source) {
		s.updates.broadcastState(e.Key(), gap.since, source)
	}
}

// gapAnswered handles a part of an answer that did not close the gap. It reports
// whether the answer has ended and the peer has more. Datagrams can overtake each
// other, so an answer ends when all parts before its end have arrived, or after a
// timeout.
func (s *stateRelay) gapAnswered(e *records.Entry, source uint64, advanced bool, end hearsayv1.StateEnd) (hasMore bool) {
	gap := s.gaps.byOwner[e.Key()]
	if gap == nil {
		return false
	}
	if advanced {
		gap.holder, gap.isAnswering, gap.attempts = source, true, 0
		s.gaps.schedule(gap, s.now.Add(s.rtt.Timeout()))
	}
	switch end {
	case hearsayv1.StateEndAll:
		gap.requestedAt = 0 // the next peer that has the rest can be asked at once
		// A peer that knows of its own gap will soon have more. Any other peer will
		// not, so a random peer is next.
		if s.delta.LatestVersion <= s.delta.To && gap.attempts < promptAttempts {
			gap.attempts = max(gap.attempts, 2)
			s.gaps.schedule(gap, s.now)
		}
		return false
	case hearsayv1.StateEndCut:
		if gap.cutAt = s.delta.End(); !e.State().Reached(gap.cutAt) {
			s.gaps.schedule(gap, s.now.Add(s.rtt.Timeout()/2))
		}
	}
	return gap.cutAt != state.Position{} && e.State().Reached(gap.cutAt)
}

// step sends the due requests and returns the time of the next call.
func (s *stateRelay) step() Instant {
	var random uint64 // the same random peer for all gaps, so that they share a request
	for requests := 0; s.gaps.Len() > 0; {
		gap := s.gaps.heap[0]
		switch e := s.table.Lookup(gap.owner); {
		case gap.nextAt > s.now:
			return gap.nextAt
		case e == nil || !e.HasStateGap() || gap.attempts >= maxAttempts: // it is closed, or no member seems to have the state
			heap.Pop(&s.gaps)
			continue
		case requests == maxStateRequests:
			return gap.nextAt
		}
		requests++
		if random == 0 {
			random = s.randomSource()
		}
		source := s.nextSource(gap, random)
		if to, ok := s.peers.routeTo(source); ok {
			s.requestState(to, func(gap *stateGap) bool { return gap.nextAt <= s.now && s.nextSource(gap, random) == source })
		} else {
			s.postpone(gap)
		}
	}
	return Never
}

// randomSource returns the key of a random peer, if possible in this zone, or 0.
func (s *stateRelay) randomSource() uint64 {
	if s.peers.spreadsByZone() {
		for _, e := range s.peers.pickInZone(s.cfg.Zone, 1, nil) {
			return e.Key()
		}
	}
	for _, e := range s.peers.pickPeers(1, nil) {
		return e.Key()
	}
	return 0
}

// nextSource returns the key of the next peer to ask: the holder twice, because a
// request can be lost, then a random peer twice, then the owner. Random peers may have
// the same gap. The owner comes last, so that not all nodes ask it.
// An owner in another zone misses its first turn, because it is probably delivering the state to this one.
func (s *stateRelay) nextSource(gap *stateGap, random uint64) uint64 {
	switch turn := gap.attempts % 5; {
	case turn == 2, turn == 3:
		return random
	case turn == 4 && (gap.attempts > turn || !s.peers.isInOtherZone(gap.owner)):
		return gap.owner
	}
	return gap.holder
}

// postpone sets the time of the next request, with exponential backoff.
func (s *stateRelay) postpone(gap *stateGap) {
	wait := s.rtt.Timeout()
	if gap.attempts > 0 {
		wait = max(wait, s.retryDelay()<<min(max(gap.attempts-steadyAttempts, 0), maxGapDoublings))
	}
	// On long links, requests that overtake their answers would also push the earlier ones out of the question log.
	wait = max(wait, s.waitFor(s.tableRoundTrip))
	wait = s.pace.wait(forState, wait)
	if e := s.member(gap.requestedFrom); e != nil && s.peers.isInOtherZone(e.Key()) {
		wait = max(wait, s.zoneWait(e))
	} else if e != nil {
		wait = max(wait, s.distanceWait(e))
	}
	gap.attempts, gap.isAnswering = gap.attempts+1, false
	s.gaps.schedule(gap, s.now.Add(wait))
}

// requestRest requests the rest of the state that the sender was asked for.
func (s *stateRelay) requestRest(from *sender) {
	if from.entry == nil {
		from.entry = s.table.Lookup(from.envelope.Sender)
	}
	s.requestState(s.replyTo(from), func(gap *stateGap) bool {
		if gap.requestedFrom != from.envelope.Sender {
			return false
		}
		gap.attempts = min(gap.attempts, steadyAttempts) // it may only wait behind other gaps, which is no reason for a backoff
		return true
	})
}

// requestState requests the state of the selected gaps, as many as fit into an
// envelope.
func (s *stateRelay) requestState(to destination, isSelected func(*stateGap) bool) {
	d := s.openRequest(to, questionState, to.key, s.questions.tokenFor(s.now, to.address))
	d.measure(s.cfg.DatagramBudget - elementOverhead)
	s.selected = s.selected[:0]
	for _, gap := range s.gaps.heap[:min(s.gaps.Len(), maxExaminedGaps)] {
		if isSelected(gap) && len(s.selected) < maxRequestedOwners {
			s.selected = append(s.selected, gap)
		}
	}
	for _, gap := range s.selected {
		e := s.table.Lookup(gap.owner)
		if e == nil {
			continue
		}
		held := heldState(e).Request()
		request := hearsayv1.StateRequest{
			Owner: e.Key(), Generation: uint64(e.Generation()), From: held.From, GCVersion: held.GCVersion, Until: held.Until,
			PartVersion: held.PartVersion, PartOffset: held.PartOffset, Continuing: gap.isAnswering, Latest: e.StateVersion(),
		}
		if !d.reserve(request.Size() + elementOverhead) {
			break
		}
		d.syncRequest.States = append(d.syncRequest.States, request)
		gap.requestedFrom, gap.requestedAt, gap.cutAt = to.key, s.now, state.Position{}
		s.postpone(gap)
	}
	if len(d.syncRequest.States) > 0 {
		s.stats.StateRequests++
		s.post(d)
	}
}

// gapQueue has the members with incomplete state. It is a heap, in the order of their next requests. Owners decide
// between equal times, so that the order is deterministic.
type gapQueue struct {
	byOwner map[uint64]*stateGap
	heap    []*stateGap
}

// schedule sets the time of the next request.
func (q *gapQueue) schedule(gap *stateGap, at Instant) {
	gap.nextAt = at
	heap.Fix(q, gap.index)
}

func (q *gapQueue) Len() int { return len(q.heap) }

func (q *gapQueue) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(q.heap[i].nextAt, q.heap[j].nextAt), cmp.Compare(q.heap[i].owner, q.heap[j].owner)) < 0
}

func (q *gapQueue) Swap(i, j int) {
	q.heap[i], q.heap[j] = q.heap[j], q.heap[i]
	q.heap[i].index, q.heap[j].index = i, j
}

// Push adds a gap to the end.
func (q *gapQueue) Push(value any) {
	gap := value.(*stateGap)
	gap.index, q.byOwner[gap.owner] = len(q.heap), gap
	q.heap = append(q.heap, gap)
}

// Pop removes the last gap.
func (q *gapQueue) Pop() any {
	last := len(q.heap) - 1
	gap := q.heap[last]
	q.heap = slices.Delete(q.heap, last, last+1)
	delete(q.byOwner, gap.owner)
	if last == 0 && cap(q.heap) > maxReusedCap { // a join leaves room for all members
		q.heap, q.byOwner = nil, make(map[uint64]*stateGap)
	}
	return gap
}

// stateAnswerFactor multiplies Config.AnswerDatagrams for answers with state.
const stateAnswerFactor = 4

// answerState sends the requested state, as much as an answer may hold. The last delta
// says whether there is more.
func (s *stateRelay) answerState(from *sender) {
	env := from.envelope
	a := stateAnswer{
		relay: s, to: s.replyTo(from), ack: env.Sequence, remaining: stateAnswerFactor * s.cfg.AnswerDatagrams,
		fullRoom: s.bulkBytes() - headerBytes - stateEndBytes,
	}
	for i := range env.SyncRequest.States {
		request := &env.SyncRequest.States[i]
		e := s.table.Lookup(request.Owner)
		if e == nil || uint64(e.Generation()) != request.Generation {
			continue
		}
		if e == s.table.Self() {
			s.checkRequest(request)
		}
		if !a.add(e, stateRequest(request)) {
			break
		}
	}
	a.flush()
}

// stateAnswer builds the envelopes of an answer.
type stateAnswer struct {
	relay *stateRelay
	to    destination
	ack   uint32
	// remaining is the number of envelopes that can still be opened. Each has fullRoom
	// bytes for state.
	remaining, fullRoom int
	// draft is the open envelope, or nil.
	draft *draft
	// isCut: the last delta in the draft does not end the state of its member.
	isCut bool
}

// add adds the requested state of one member. It reports whether there is room for
// another member.
func (a *stateAnswer) add(e *records.Entry, r state.Request) bool {
	delta, held := &a.relay.delta, heldState(e)
	for cursor := held.Begin(r); ; {
		if a.draft == nil && !a.open() {
			return false
		}
		filled := held.Fill(&cursor, a.draft.room-stateEndBytes, a.fullRoom, delta)
		if !filled && !cursor.Done() {
			if !a.flush() {
				return false // not even an empty envelope has room
			}
			continue
		}
		delta.LatestVersion = max(delta.LatestVersion, e.StateVersion())
		if a.draft.room < delta.Size()+stateEndBytes { // without changes, only the versions need room
			a.flush()
			continue
		}
		a.draft.addState(delta)
		if e == a.relay.table.Self() {
			a.relay.noteOwnSent(delta.Size())
		}
		if a.isCut = !cursor.Done(); a.isCut {
			continue
		}
		a.end(hearsayv1.StateEndAll)
		if delta.To < held.ContiguousVersion() { // the request had an upper limit
			a.end(hearsayv1.StateEndCut)
		}
		return true
	}
}

// end marks the last delta.
func (a *stateAnswer) end(end hearsayv1.StateEnd) {
	a.draft.stateDeltas[len(a.draft.stateDeltas)-1].End = end
}

// open opens an envelope. It reports whether the answer may have another one.
func (a *stateAnswer) open() bool {
	if a.remaining == 0 {
		return false
	}
	a.remaining--
	a.draft = a.relay.openAnswer(a.to, a.ack)
	a.draft.measure(a.relay.bulkBytes())
	return true
}

// flush sends the open envelope. It reports whether there was anything in it.
func (a *stateAnswer) flush() bool {
	d := a.draft
	a.draft = nil
	if d == nil || d.empty() {
		return false
	}
	if a.isCut && a.remaining == 0 {
		d.stateDeltas[len(d.stateDeltas)-1].End = hearsayv1.StateEndCut
	}
	a.relay.stats.StateAnswers += uint64(len(d.stateDeltas))
	a.relay.post(d)
	return true
}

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

// stateEndBytes is the size of the field StateDelta.End.
const stateEndBytes = 2

// addState appends a delta that fits into the room. Values are shared, not copied.
func (d *draft) addState(delta *state.Delta) {
	d.room -= delta.Size() + stateEndBytes
	k := len(d.stateDeltas)
	d.stateDeltas = slices.Grow(d.stateDeltas, 1)[:k+1] // with the memory of an earlier delta
	encodeState(&d.stateDeltas[k], delta)
	d.envelope.State = d.stateDeltas
}

// encodeState converts a delta to its wire form in dst. Values are shared.
func encodeState(dst *hearsayv1.StateDelta, delta *state.Delta) {
	kind := delta.Type()
	changes := dst.Changes[:0]
	for i := range delta.Changes {
		ch := &delta.Changes[i]
		changes = slices.Grow(changes, 1)[:i+1]
		key := append(changes[i].Key[:0], ch.Key...)
		changes[i] = hearsayv1.Change{
			Field: ch.Field, Key: key, Version: ch.Version,
			ContentKind: hearsayv1.ChangeContentValue, Value: ch.Value,
			Priority: uint32(ch.Priority), DropAfter: ch.DropAfter, Offset: ch.Offset, TotalSize: ch.TotalSize,
		}
		if ch.Deleted {
			changes[i].ContentKind, changes[i].Value, changes[i].Deleted = hearsayv1.ChangeContentDeleted, nil, true
		}
		if ch.Type != kind {
			changes[i].Type = ch.Type
		}
	}
	*dst = hearsayv1.StateDelta{
		Owner: delta.Owner, Generation: delta.Generation, Type: kind,
		From: delta.From, To: delta.To, GCVersion: delta.GCVersion, Latest: delta.LatestVersion, Changes: changes,
	}
}

// decodeState converts a delta from its wire form to dst. Values are shared.
func decodeState(dst *state.Delta, delta *hearsayv1.StateDelta) {
	*dst = state.Delta{
		Owner: delta.Owner, Generation: delta.Generation,
		From: delta.From, To: delta.To, GCVersion: delta.GCVersion, LatestVersion: delta.Latest, Changes: dst.Changes[:0],
	}
	for i := range delta.Changes {
		ch := &delta.Changes[i]
		dst.Changes = append(dst.Changes, state.Change{
			Slot:    state.Slot{Type: cmp.Or(ch.Type, delta.Type), Field: ch.Field, Key: string(ch.Key)},
			Version: ch.Version, Value: ch.Value, Deleted: ch.ContentKind == hearsayv1.ChangeContentDeleted,
			Priority: state.Priority(ch.Priority), DropAfter: ch.DropAfter, Offset: ch.Offset, TotalSize: ch.TotalSize,
		})
	}
}

// stateRequest converts a request from its wire form.
func stateRequest(w *hearsayv1.StateRequest) state.Request {
	return state.Request{
		From: w.From, GCVersion: w.GCVersion, Until: w.Until,
		PartVersion: w.PartVersion, PartOffset: w.PartOffset, Continuing: w.Continuing,
	}
}
