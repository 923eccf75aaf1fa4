package membership

import (
	"net/netip"
	"slices"
	"strings"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
)

// assessor decides the Freshness of the view. It sends nothing, apart from two flags in the header of each envelope.
//
// A view first becomes current in one of two ways. Usually the node gets the table of an established member: one whose
// view has been current, and that lacks no members. A node that meets none may have begun a second cluster beside one that
// runs. So it waits until that would have found it (seedSearch), and until it has most of the members that it expects.
//
// A node cannot tell a long partition from the end of its members, so an operator decides when to stop waiting for them: with
// Coordinator.Forget, with Coordinator.AcceptView, or in advance with a timeout (memberWait).
type assessor struct {
	base
	agreement *agreement
	state     *stateRelay
	delay     *returnDelay

	doubt          doubt
	hasBeenCurrent bool
	outage         outage
	// expected has the members of the node's last process, including itself, until the view has been current.
	expected []string
	// lastRun is that of the lease. refusedAt has, for its addresses, when a host last reported a closed port.
	lastRun   *savedMembership
	refusedAt map[netip.AddrPort]Instant
	// lacker is the key of the last member that has said that it lacks members, until it or an established one says otherwise.
	lacker uint64
	// isAccepted: an operator has declared that nobody else runs. That holds until the view is current without it.
	isAccepted bool

	// foundBy is when an older cluster has found the node at the latest. It is Never before the node has joined.
	foundBy Instant
	// hasMetEstablished and hasMetPending tell which kinds of members have sent an envelope while the view was pending.
	hasMetEstablished, hasMetPending bool
	// behindSince is when the node has begun to catch up, or Never. hasAgreed: a member has had the same table since.
	behindSince Instant
	hasAgreed   bool
	// steppedAt is the time of the last step, and closedAt that of the last closed port of the only other member.
	steppedAt, closedAt Instant
}

// doubt is the reason why a view is not current.
type doubt uint8

const (
	doubtJoining doubt = iota
	// doubtFounding: the node has met no established member, and one may still find it.
	doubtFounding
	// doubtExpecting: the node has at most half as many members as its last process.
	doubtExpecting
	// doubtShared: the node has no knowledge of its own, and another member lacks members.
	doubtShared
	// doubtCutOff: no member answers.
	doubtCutOff
	// doubtMinority: most members have fallen silent in one outage.
	doubtMinority
	// doubtCatchingUp: the node has contact, but may not have received yet what it has missed.
	doubtCatchingUp
	doubtNone
)

// lacksMembers reports whether only the return of members, or an operator, ends a doubt.
func (d doubt) lacksMembers() bool {
	return d == doubtExpecting || d == doubtShared || d == doubtCutOff || d == doubtMinority
}

// foundingPeriods is how long a node waits for an older cluster. Its members ask an absent seed in each period, and
// probe one whose absence they have not noticed within two. The rest is for lost datagrams and handshakes.
const foundingPeriods = 4

// freshness returns the result of the last step.
func (a *assessor) freshness() Freshness {
	switch {
	case a.doubt == doubtNone:
		return FreshnessCurrent
	case a.hasBeenCurrent:
		return FreshnessStale
	}
	return FreshnessPending
}

// hasStartedInMinority reports whether the node has only ever had the smaller part of its cluster, by its own state file or
// by the word of another member.
func (a *assessor) hasStartedInMinority() bool {
	return a.doubt == doubtExpecting || a.doubt == doubtShared
}

// flags returns what the envelopes of a member say about its view.
func (a *assessor) flags() uint32 {
	switch {
	case a.doubt == doubtExpecting, a.doubt == doubtMinority, a.doubt == doubtCutOff && a.outage.isMajor:
		return uint32(hearsayv1.EnvelopeFlagLacksMembers)
	case !a.hasBeenCurrent:
		return uint32(hearsayv1.EnvelopeFlagPending)
	}
	return 0
}

func isEstablishedSender(from *sender) bool {
	return !hasFlag(from, hearsayv1.EnvelopeFlagPending|hearsayv1.EnvelopeFlagLacksMembers)
}

// noteHeader notes the flags and the digest of an envelope, after everything in it was merged.
func (a *assessor) noteHeader(from *sender) {
	env := from.envelope
	if a.doubt == doubtNone && !a.cfg.Observer || isJoiningSender(from) || env.Sender == a.key {
		return
	}
	isEstablished := isEstablishedSender(from)
	if hasFlag(from, hearsayv1.EnvelopeFlagLacksMembers) {
		a.noteLacker(env.Sender)
	} else if isEstablished || a.lacker == env.Sender {
		a.lacker = 0
	}
	switch {
	case a.hasBeenCurrent:
		// Earlier envelopes may have waited in the socket, and be as old as this node's table.
		a.hasAgreed = a.hasAgreed || a.now >= a.behindSince.Add(a.cfg.GossipInterval) && a.agrees(env.Digest)
	case isEstablished:
		a.hasMetEstablished, a.behindSince = true, min(a.behindSince, a.now)
		a.hasAgreed = a.hasAgreed || a.agrees(env.Digest)
	default:
		a.hasMetPending = true
	}
}

// noteLacker notes a sender that lacks members. If it is the first of an older cluster to find this node, the node
// waits for its record.
func (a *assessor) noteLacker(key uint64) {
	a.lacker = key
	if a.doubt == doubtFounding && !a.isAccepted && len(a.table.Peers())+len(a.table.Gone()) == 0 {
		a.foundBy = a.afterPeriods(foundingPeriods)
	}
}

// step assesses the view. It becomes current only if it isUpToDate with the table. step returns the time of the next call.
// The waits that it does not name end with the next period.
func (a *assessor) step(isUpToDate bool) Instant {
	if a.stage != stageUp && a.stage != stageObserving {
		return Never
	}
	if a.foundBy == Never {
		a.noteJoined()
	} else if a.hasBeenCurrent && a.now.Sub(a.steppedAt) > a.cfg.PauseTolerance+a.cfg.ProbeInterval {
		a.fallBehind()
	}
	a.steppedAt = a.now
	a.outage.count()
	switch {
	case !a.doubt.lacksMembers():
	case a.hasBeenCurrent:
		a.fallBehind()
	case len(a.table.Peers()) > 0 && !a.isAccepted:
		// The cluster begins when enough members are back. These still have to join, and others start with them.
		a.foundBy = a.afterPeriods(foundingPeriods)
	}
	if next := a.findDoubt(); next != doubtNone || isUpToDate {
		a.doubt = next
	}
	if a.doubt == doubtNone {
		a.noteCurrent()
	}
	if a.doubt == doubtFounding && a.now < a.foundBy {
		return a.foundBy
	}
	return Never
}

// noteJoined begins the wait for an older cluster. A single node on loopback is a trial, and does not wait.
func (a *assessor) noteJoined() {
	a.foundBy = a.afterPeriods(foundingPeriods)
	isOnLoopback := !slices.ContainsFunc(a.cfg.Endpoints, func(e Endpoint) bool { return !e.Address.Addr().IsLoopback() })
	if isOnLoopback && len(a.table.Peers()) == 0 {
		a.foundBy = a.now
	}
	if len(a.table.Peers()) == 0 { // whoever it has heard has not given it a table
		a.hasMetEstablished, a.hasAgreed, a.behindSince = false, false, Never
	}
	// A download ends without equal digests. Its source is established if the node has met no other kind.
	a.hasAgreed = a.hasAgreed || a.hasMetEstablished && !a.hasMetPending
}

// noteCurrent drops what only a view that is not current needs.
func (a *assessor) noteCurrent() {
	if a.behindSince != Never || a.isAccepted {
		a.outage.end()
	}
	a.outage.expire()
	a.doubt, a.hasBeenCurrent, a.expected, a.behindSince = doubtNone, true, nil, Never
	a.isAccepted = a.isAccepted && a.getsNoAnswers()
}

func (a *assessor) fallBehind() { a.behindSince, a.hasAgreed = a.now, false }

// findDoubt returns the first reason that applies.
func (a *assessor) findDoubt() doubt {
	isFounder := !a.hasBeenCurrent && !a.hasMetEstablished
	// An observer gets no accusations, and no operator accepts its view. So it takes the word of the members.
	reliesOnOthers := a.cfg.Observer || isFounder && len(a.expected) == 0
	switch {
	case a.isAccepted:
	case a.getsNoAnswers() && !a.hasOutlivedOnlyPeer():
		return doubtCutOff
	case a.outage.isMajor && !a.cfg.Observer:
		return doubtMinority
	case isFounder && a.lacksExpected():
		return doubtExpecting
	case reliesOnOthers && a.member(a.lacker) != nil:
		return doubtShared
	}
	switch {
	case isFounder && a.now < a.foundBy:
		return doubtFounding
	case a.behindSince != Never && !a.hasCaughtUp(), a.partition.IsRecovering() && !a.isAccepted:
		return doubtCatchingUp
	case a.hasBeenCurrent && a.stage == stageUp && a.view.Len() == 0: // it has learned of its death before the others' refutations
		return doubtCatchingUp
	case !a.hasBeenCurrent && a.foundBy > a.afterPeriods(-maxStatePeriods) && a.state.awaitsServiceList():
		return doubtCatchingUp
	}
	return doubtNone
}

// lacksExpected reports whether the node has at most half as many members as its last process, and the others may run or
// have data.
func (a *assessor) lacksExpected() bool {
	live := a.table.LiveCount()
	count := partition.Count{Answering: live, Dead: max(len(a.expected)-live, 0), Expected: len(a.expected)}
	if count.Side() == partition.Larger || a.hints.isClusterFound {
		return false
	}
	return a.hints.hasStoredData || !a.followsStopOfAll()
}

// refusalPeriods is how long a closed port shows that a saved member does not run. A lone node asks each of them again
// within that time.
const refusalPeriods = 60

// followsStopOfAll reports whether the last process has left while it reached all expected members, and the hosts of those
// that are not back report closed ports. A single silent host may run the cluster behind a partition.
func (a *assessor) followsStopOfAll() bool {
	for _, id := range a.expected {
		if id != a.cfg.ID && !slices.Contains(a.lastRun.Outlivers, id) {
			return false
		}
	}
	for _, address := range a.lastRun.addresses {
		at, wasRefused := a.refusedAt[address]
		isClosed := wasRefused && at > a.afterPeriods(-refusalPeriods)
		e := a.table.LookupAddress("", address)
		isBack := e != nil && e.Live()
		if !isClosed && !isBack {
			return false
		}
	}
	return len(a.refusedAt) > 0
}

// noteRefusal notes a closed port, if it is that of a saved member.
func (a *assessor) noteRefusal(address netip.AddrPort) {
	if len(a.expected) > 0 && slices.Contains(a.lastRun.addresses, address) {
		a.refusedAt[address] = a.now
	}
}

// getsNoAnswers reports whether the node is cut off, or only receives. Members that do not hear it send it no news.
// Unless they have declared it dead, a few probes without an answer may have met only members that have crashed.
func (a *assessor) getsNoAnswers() bool {
	switch silence := a.silences.current(a.now).length; {
	case a.isCutOff():
		return true
	case silence == 0 || a.cfg.Observer || !a.pace.IsEvidence(pace.OfFailure) || len(a.table.Peers()) == 0:
		return false
	default:
		return a.selfState != selfLive || int(silence/a.cfg.ProbeInterval) >= suspicion.LonePeriods(a.cfg.tolerancePeriods())
	}
}

// hasOutlivedOnlyPeer reports whether the host of the only other member says that its process has ended. If several hosts
// say so at once, and nobody answers, a firewall that rejects this node's datagrams is as likely.
func (a *assessor) hasOutlivedOnlyPeer() bool {
	return len(a.table.Peers()) == 1 && a.closedAt > a.heardAt
}

// noteClosedPort notes that no member is at an address, by the word of its host.
func (a *assessor) noteClosedPort(address netip.AddrPort) {
	if peers := a.table.Peers(); len(peers) == 1 && peers[0].ListensAt("", address) && !a.peers.hasFallbackRoute(peers[0].Key()) {
		a.closedAt = a.now
	}
}

// maxUnwitnessedPorts is the number of closed ports by which a node routes although nobody answers it. More of them are as
// likely a new firewall rule on all hosts, which must not empty the load balancers.
const maxUnwitnessedPorts = 2

// lastGoodMembers returns the members that View.LastGood shows differently from a stale view, sorted by ID.
func (a *assessor) lastGoodMembers() []viewMember {
	members := a.outage.members()
	if a.doubt == doubtCutOff {
		members = a.withUnwitnessedPorts(members)
	}
	if self, ok := a.selfAsLive(); ok {
		members = append(members, self)
	}
	slices.SortFunc(members, func(x, y viewMember) int { return strings.Compare(x.ID(), y.ID()) })
	return members
}

// selfAsLive returns this node as a live member, if its view shows it as dead because others do not hear it. It knows
// better than of any other member that its services run.
func (a *assessor) selfAsLive() (self viewMember, ok bool) {
	if a.stage != stageUp || a.view.status(a.cfg.ID) != StatusDead {
		return viewMember{}, false
	}
	return newViewMember(a.table, a.table.Self(), StatusUp), true
}

// withUnwitnessedPorts adds the members with a closed port, and disregards those ports if they are too many.
func (a *assessor) withUnwitnessedPorts(members []viewMember) []viewMember {
	for m := range a.view.live.All() {
		if m.isUnreachable {
			members = append(members, m)
		}
	}
	if countFunc(members, func(m viewMember) bool { return m.isUnreachable }) > maxUnwitnessedPorts {
		for i, m := range members {
			members[i] = m.unreachableIf(false)
		}
	}
	return members
}

// hasCaughtUp reports whether the node has what it has missed. An equal table does not prove that while members are still
// silent: its sender may have been on the same side of a partition. Tables that change all the time are rarely equal, but
// anti-entropy has repaired them after catchUpPeriods.
func (a *assessor) hasCaughtUp() bool {
	switch {
	case a.hasBeenCurrent && (a.isAccepted || len(a.table.Peers()) == 0 && !a.cfg.Observer):
		return true // there is nobody to ask
	case a.hasAgreed && a.outage.absent == 0 && !a.awaitsReturns():
		return true
	}
	return a.behindSince <= a.afterPeriods(-catchUpPeriods) && (a.cfg.Observer || !a.agreement.isAsking())
}

// awaitsReturns reports whether the node itself, or a member that it has lost, is still shown as dead. After a partition, they
// step out for half a period. A view that became current meanwhile would drop members that View.LastGood has kept all along.
func (a *assessor) awaitsReturns() bool {
	if a.selfState == selfReturning && !a.delay.isShortest() {
		return false // the node flaps, and its users must learn that it stays out
	}
	return a.hasBeenCurrent && (len(a.outage.lost) > 0 || a.view.status(a.cfg.ID) == StatusDead)
}

// forget stops expecting a member, and reports whether the node has missed it.
func (a *assessor) forget(id string) bool {
	i := slices.Index(a.expected, id)
	if i < 0 || a.isPresent(id) {
		return false
	}
	a.expected = slices.Delete(a.expected, i, i+1)
	return true
}

func (a *assessor) isPresent(id string) bool {
	e := a.table.LookupID(id)
	return id == a.cfg.ID || e != nil && e.Live()
}

// lacked returns Condition.Lacked and Condition.LackedBy.
func (a *assessor) lacked() (ids []string, by string) {
	add := func(e *records.Entry) { ids = append(ids, e.ID()) }
	switch a.doubt {
	case doubtExpecting:
		ids = slices.DeleteFunc(slices.Clone(a.expected), a.isPresent)
	case doubtCutOff, doubtMinority:
		for _, e := range a.table.Peers() {
			if a.doubt == doubtCutOff || a.partition.ShowsAsDead(e.Key()) {
				add(e)
			}
		}
		for _, e := range a.table.Gone() {
			if a.outage.has(e.ID()) {
				add(e)
			}
		}
	case doubtShared:
		if e := a.member(a.lacker); e != nil {
			by = e.ID()
		}
	}
	slices.Sort(ids)
	return ids, by
}

// Expect passes the IDs of members that the node's previous process knew when it stopped. Call it before Join.
// Unless the node meets a member whose view has been current, its own stays pending until it has more than half as
// many members. After a Leave, it is also enough that the hosts of all absent members report closed ports.
func (c *Coordinator) Expect(ids []string) {
	c.assessor.expected = sortedSet(ids, []string{c.cfg.ID})
	c.assessor.lastRun = &c.lease.saved
	c.assessor.refusedAt = make(map[netip.AddrPort]Instant)
}

// AcceptView declares that the members which the node lacks do not run, so that its view can become current without them.
// A node that nobody answers declares them dead. They can still return, and they still count for Contact.Majority.
// A node whose isolation has just ended shows the unsuspected ones as live instead, until it detects their failure.
func (c *Coordinator) AcceptView(now Instant) {
	c.begin(now)
	c.lease.presumedDead = nil
	c.assessor.isAccepted, c.assessor.outage.acceptedAt = true, c.now
	if c.hasRecord() && c.assessor.getsNoAnswers() {
		c.detector.declareAll()
	}
	c.detector.confirmUnaccused() // most of these run, and the detector finds the others
}

// memberWait lets the driver put a timeout on the wait for members.
type memberWait struct{ c *Coordinator }

// LacksMembers reports whether only the return of members, or an operator, makes the view current. That is still open
// while the node finds out who has outlasted its isolation.
func (w memberWait) LacksMembers() bool {
	return w.c.assessor.doubt.lacksMembers() && !w.c.partition.IsRecovering()
}

// StopWaiting is AcceptView after a timeout. Nobody has checked that the members are down, so it gives no lease.
func (w memberWait) StopWaiting(now Instant) {
	c := w.c
	presumed := c.lease.presumedDead
	for _, e := range c.table.Peers() {
		presumed = append(presumed, e.ID())
	}
	c.AcceptView(now)
	if len(c.table.Peers()) == 0 {
		c.lease.presumedDead = presumed
		// The others may have timed out too. If the silence confirmed their verdicts, all would step out when they meet again.
		c.silences.forget(c.now)
	}
}
