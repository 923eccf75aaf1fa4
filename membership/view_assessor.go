package membership

import (
	"net/netip"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
)

// assessor decides the Freshness of the view, which tells the application whether to trust its member list: pending until
// the view is first current, and stale whenever there is a reason for doubt after that. viewPublisher.publish calls step, and
// the coordinator passes received envelopes to noteHeader. The assessor sends nothing but two flags in each envelope's
// header.
//
// A node "lacks members" if it misses so many that they may be running the cluster without it. A member is "established"
// if its view has been current and it lacks no members. A period is one probe interval.
//
// Usually a view first becomes current when the node gets the table (the gossiped member records) of an established
// member. A node that meets none is a "founder", and may have begun a second cluster beside an older one. So it waits
// until the older cluster would have found it, and until it has more than half as many members as before its restart.
//
// view_wait.go lets an operator end the wait for members. view_lastgood.go computes what to route by while the view is
// stale.
type assessor struct {
	base
	// agreement tells whether the node is still asking members to compare tables.
	agreement *agreement
	// state tells whether a member's list of services has yet to arrive.
	state *stateRelay
	// delay is how long this node stays dead after refuting its death.
	delay *returnDelay
	// saved has the outlivers and addresses from the state file.
	saved *savedMembership

	// doubt is why the view is not current, as of the last step, or doubtNone.
	doubt doubt
	// hasBeenCurrent is true once the view has been current. It is never reset.
	hasBeenCurrent bool
	// outage tracks the members that have fallen silent together (partition_outage.go).
	outage outage
	// expected has the sorted IDs of the members before the restart, including this node. noteCurrent clears it.
	expected []string
	// refusedAt has, for the saved addresses, when the host last reported a closed port.
	refusedAt map[netip.AddrPort]Instant
	// lacker is the table key of the last member that has said that it lacks members, or 0. An envelope without that flag
	// resets it, if it comes from the same member or from an established member.
	lacker uint64
	// isAccepted is set by AcceptView, which declares that the absent members do not run. It holds until the view would be
	// current without that declaration.
	isAccepted bool

	// foundBy is the time by which an older cluster would have found this node. It is Never before the node has joined.
	foundBy Instant
	// hasMetEstablished is true if an established member was heard while this node's view was pending.
	hasMetEstablished bool
	// hasMetPending is true if a member that is not established was heard while this node's view was pending.
	hasMetPending bool
	// hasHeardOthers is true once an envelope of any other node has arrived.
	hasHeardOthers bool
	// behindSince is when the node began to catch up on changes that it may have missed, or Never.
	behindSince Instant
	// hasAgreed is true if a member has had the same table as this node since behindSince.
	hasAgreed bool
	// steppedAt is the time of the last step. A long gap shows that this process was paused.
	steppedAt Instant
	// closedAt is when the port of the only other member was last reported closed, or 0.
	closedAt Instant
}

// doubt is the reason why a view is not current.
type doubt uint8

const (
	// doubtJoining means that the node has not finished joining.
	doubtJoining doubt = iota
	// doubtFounding means that the node has met no established member, and one may still find it.
	doubtFounding
	// doubtExpecting means that the node has at most half as many members as before its restart.
	doubtExpecting
	// doubtShared means that the node cannot judge the size of the cluster itself, and another member lacks members.
	doubtShared
	// doubtCutOff means that no member answers.
	doubtCutOff
	// doubtMinority means that most members have fallen silent in one outage.
	doubtMinority
	// doubtCatchingUp means that the node has contact, but may not have received yet what it has missed.
	doubtCatchingUp
	// doubtNone means that the view is current.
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

// flags returns the header flags by which this node tells others that it lacks members, or that its view is pending.
func (a *assessor) flags() uint32 {
	switch {
	case a.doubt == doubtExpecting, a.doubt == doubtMinority, a.doubt == doubtCutOff && a.outage.isMajor:
		return uint32(hearsayv1.EnvelopeFlagLacksMembers)
	case !a.hasBeenCurrent:
		return uint32(hearsayv1.EnvelopeFlagPending)
	}
	return 0
}

// isEstablishedSender reports whether the sender's view has been current, and the sender lacks no members.
func isEstablishedSender(from *sender) bool {
	return !hasFlag(from, hearsayv1.EnvelopeFlagPending|hearsayv1.EnvelopeFlagLacksMembers)
}

// noteHeader notes the flags of an envelope and its digest, the hash of the sender's table. Call it after the envelope's
// records were merged, so that the digest is compared with the resulting table.
func (a *assessor) noteHeader(from *sender) {
	env := from.envelope
	if env.Sender != a.key {
		a.hasHeardOthers = true
	}
	isCurrentMember := a.doubt == doubtNone && !a.cfg.Observer
	if isCurrentMember || isJoiningSender(from) || env.Sender == a.key {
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
		if !a.hasAgreed && a.now >= a.behindSince.Add(a.cfg.GossipInterval) && a.agrees(env.Digest) {
			a.hasAgreed = true
		}
	case isEstablished:
		a.hasMetEstablished = true
		a.behindSince = min(a.behindSince, a.now)
		// An answer to a stranger has no digest, and 0 is also the digest of a table that has no other member yet.
		if !a.hasAgreed && env.Digest != 0 && a.agrees(env.Digest) {
			a.hasAgreed = true
		}
	default:
		a.hasMetPending = true
	}
}

// noteLacker notes a sender that lacks members. A founder that knows no other member has then been found by an older
// cluster, and extends its wait so that the sender's record can arrive.
func (a *assessor) noteLacker(key uint64) {
	a.lacker = key
	if a.doubt == doubtFounding && !a.isAccepted && len(a.table.Peers())+len(a.table.Gone()) == 0 {
		a.foundBy = a.afterPeriods(foundingPeriods)
	}
}

// step assesses the view. isUpToDate tells whether the view has all changes of the table, without which it cannot become
// current. step returns the end of a founder's wait, or Never: for all other waits, the regular call in each period is
// enough.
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
		// No members are missing, so no wait has to start over.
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

func (a *assessor) isOnLoopback() bool {
	return !slices.ContainsFunc(a.cfg.Endpoints, func(e Endpoint) bool { return !e.Address.Addr().IsLoopback() })
}

// noteJoined begins the wait for an older cluster. A single node on loopback is taken for a local experiment, and does not
// wait.
func (a *assessor) noteJoined() {
	a.foundBy = a.afterPeriods(foundingPeriods)
	if a.isOnLoopback() && len(a.table.Peers()) == 0 {
		a.foundBy = a.now
	}
	if len(a.table.Peers()) == 0 { // whoever it has heard has not given it a table
		a.hasMetEstablished = false
		a.hasAgreed = false
		a.behindSince = Never
	}
	// A join that downloads the table page by page ends without equal digests. It counts as agreement if the source
	// was established, which is certain if the node has met only established members.
	if !a.hasAgreed && a.hasMetEstablished && !a.hasMetPending {
		a.hasAgreed = true
	}
}

// noteCurrent marks the view as current, and resets the state of the waits that have led there.
func (a *assessor) noteCurrent() {
	if a.behindSince != Never || a.isAccepted {
		a.outage.end()
	}
	a.outage.expire()
	a.doubt = doubtNone
	a.hasBeenCurrent = true
	a.expected = nil
	a.behindSince = Never
	if a.isAccepted && !a.getsNoAnswers() {
		a.isAccepted = false
	}
}

// fallBehind notes that the node may have missed changes until now, so that earlier comparisons of tables no longer count.
func (a *assessor) fallBehind() {
	a.behindSince = a.now
	a.hasAgreed = false
}

// findDoubt returns the first reason why the view is not current, or doubtNone.
func (a *assessor) findDoubt() doubt {
	isFounder := !a.hasBeenCurrent && !a.hasMetEstablished
	// An observer, which reads the table without joining, gets no accusations, and no operator accepts its view. So it takes
	// the members' word on whether members are lacking, as does a founder that remembers no members.
	isFirstStart := isFounder && len(a.expected) == 0
	reliesOnOthers := a.cfg.Observer || isFirstStart
	switch {
	case a.isAccepted:
		// The operator has overruled all doubts about absent members.
	case a.getsNoAnswers() && !a.hasOutlivedOnlyPeer():
		return doubtCutOff
	case a.outage.isMajor && !a.cfg.Observer:
		return doubtMinority
	case isFounder && a.lacksExpected():
		return doubtExpecting
	case reliesOnOthers && a.livePeer(a.lacker) != nil:
		return doubtShared
	}
	switch {
	case isFounder && a.now < a.foundBy:
		return doubtFounding
	case a.behindSince != Never && !a.hasCaughtUp(), a.partition.IsRecovering() && !a.isAccepted:
		return doubtCatchingUp
	case a.hasBeenCurrent && a.stage == stageUp && a.view.Len() == 0:
		// Nobody is live in the view: the node has learned of its own death before the others' refutations of theirs.
		return doubtCatchingUp
	case !a.hasBeenCurrent && a.foundBy > a.afterPeriods(-maxStatePeriods) && a.state.awaitsServiceList():
		return doubtCatchingUp
	}
	return doubtNone
}

// lacksExpected reports whether a restarted node must wait for its former members: it has at most half as many as before,
// and the absent members may still run, or hold stored data.
func (a *assessor) lacksExpected() bool {
	live := a.table.LiveCount()
	count := partition.Count{Answering: live, Dead: max(len(a.expected)-live, 0), Expected: len(a.expected)}
	if count.Side() == partition.Larger || a.hints.isClusterFound {
		return false
	}
	return a.hints.hasStoredData || !a.followsStopOfAll()
}

// refusalPeriods is for how many periods a closed port counts as proof that a member from the state file does not run. A
// lone node contacts each such member again within that time.
const refusalPeriods = 60

// followsStopOfAll reports whether the whole cluster was evidently stopped: this node's previous process left while it
// reached all expected members, and each of them is either back or has a closed port. A single silent host may run the
// cluster behind a partition.
func (a *assessor) followsStopOfAll() bool {
	for _, id := range a.expected {
		if id != a.cfg.ID && !slices.Contains(a.saved.last.Outlivers, id) {
			return false
		}
	}
	for _, address := range a.saved.addresses {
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

// noteRefusal notes a closed port, if the address belongs to a member from the state file.
func (a *assessor) noteRefusal(address netip.AddrPort) {
	if len(a.expected) > 0 && slices.Contains(a.saved.addresses, address) {
		a.refusedAt[address] = a.now
	}
}

// getsNoAnswers reports whether the node is cut off, or only receives. Members that do not hear it send it no news.
// Unless they have declared it dead, a few probes without an answer may have met only members that have crashed.
func (a *assessor) getsNoAnswers() bool {
	switch silence := a.silences.current(a.now).length; {
	case a.isCutOff():
		return true
	case silence == 0 || a.cfg.Observer || !a.pace.MayInfer(pace.Failure) || len(a.table.Peers()) == 0:
		return false
	default:
		return a.selfState != selfLive || int(silence/a.cfg.ProbeInterval) >= suspicion.LonePeriods(a.cfg.tolerancePeriods())
	}
}

// hasOutlivedOnlyPeer reports whether the host of the only other member says that its process has ended. If several hosts
// say so at once, and nobody answers, a firewall that rejects this node's datagrams is as likely.
func (a *assessor) hasOutlivedOnlyPeer() bool {
	return len(a.table.Peers()) == 1 && a.closedAt > a.memberHeardAt
}

// noteClosedPort notes a host's report of a closed port, if the port belongs to the only other member and no other route
// leads there.
func (a *assessor) noteClosedPort(address netip.AddrPort) {
	if peers := a.table.Peers(); len(peers) == 1 && peers[0].ListensAt("", address) && !a.peers.hasFallbackRoute(peers[0].Key()) {
		a.closedAt = a.now
	}
}

// catchUpPeriods is the number of probe intervals in which anti-entropy repairs all differences.
const catchUpPeriods = maxSyncPeriods + 2

// hasCaughtUp reports whether the node has received the changes that it has missed. A peer's equal table does not prove
// that while members are still silent, because the peer may have been on the same side of a partition. Tables that change
// all the time are rarely equal, so it is also enough that the periodic exchange of tables has had catchUpPeriods to
// repair them.
func (a *assessor) hasCaughtUp() bool {
	switch {
	case a.hasBeenCurrent && (a.isAccepted || len(a.table.Peers()) == 0 && !a.cfg.Observer):
		return true // there is nobody to ask
	case a.hasAgreed && a.outage.absent == 0 && !a.awaitsReturns():
		return true
	}
	return a.behindSince <= a.afterPeriods(-catchUpPeriods) && (a.cfg.Observer || !a.agreement.isAsking())
}

// awaitsReturns reports whether the node itself, or a member that it has lost, is still shown as dead. After a partition,
// returning members call themselves dead for half a period (own_selfstate.go). A view that became current meanwhile would
// drop members that View.LastGood has kept all along.
func (a *assessor) awaitsReturns() bool {
	if a.selfState == selfReturning && !a.delay.isShortest() {
		return false // the node has died repeatedly and delays its return for long, which its users must learn
	}
	return a.hasBeenCurrent && (len(a.outage.lost) > 0 || a.view.status(a.cfg.ID) == StatusDead)
}
