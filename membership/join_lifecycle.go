package membership

// lifecycle takes the node through its stages (core.stage), and runs the timed work of each:
//
//	stageNew -> stageContacting -> stageJoining -> stageUp -> stageLeaving -> stageStopped
//
// A node first contacts its seeds, then fetches the member table, and is then Up. A node without seeds is Up at once. An observer,
// which follows the cluster without being a member, enters stageObserving in place of stageUp.
//
// Coordinator.Tick calls step. The other methods are in these files:
//
//	join.go              the first join, and the messages Join and JoinAck
//	join_phase.go        which seed's answer the node acts on
//	join_seedcontact.go  when a Join is sent and repeated
//	join_duplicate.go    another process has this node's ID
//	join_request.go      joins at further addresses, on request
//	join_reconnect.go    finding lost members and seeds again
//	leave.go             the graceful leave
type lifecycle struct {
	base
	// updates sends gossip and probes.
	updates *broadcaster
	// sync compares this node's member table with that of one other node.
	sync *reconciler
	// agreement repeats such comparisons until enough members have the same table.
	agreement *agreement
	// own publishes this node's member record.
	own *ownRecord
	// deadRelay gets the dead members for an observer.
	deadRelay *deadRelay

	// seeds has the configured and the discovered seeds.
	seeds seedList
	// lacksSeeds is true from AwaitSeeds until SetSeeds: the node has seeds, whose addresses are unknown.
	lacksSeeds bool
	// search is the state of the search for seeds that have restarted.
	search seedSearch
	// balancers is the state of the repeated Joins to seeds that may be load balancers.
	balancers seedBalancers
	// requests are the open requests of RequestJoin and Rejoin, each with its own seeds.
	requests []*JoinRequest
	joining  joinState
	leaving  leaveState
	// targets is a buffer for reconnectTargets.
	targets []reconnectTarget
}

// becomeUp makes the node a full member. From distrustAt on, it trusts only members that it has heard.
func (l *lifecycle) becomeUp(distrustAt Instant) {
	l.stage = stageUp
	l.isJoined = true
	l.joining.distrustAt = distrustAt
	l.joining.fallbackAt = Never
}

// stop ends the node at once, without telling the cluster.
func (l *lifecycle) stop() { l.stage = stageStopped }

// step does the work that is due in the node's stage, and returns when it must be called again.
func (l *lifecycle) step() Instant {
	next, j := Never, &l.joining
	if l.now >= j.fallbackAt { // no better seed has answered in time
		l.takeJoinStep(l.phase().next(onWaitOver), j.fallback)
	}
	if l.stage == stageJoining && !l.agreement.isAsking() { // the node has all live members
		next = l.deadRelay.fetch(l.agreement.last.to)
		if next == Never {
			l.finishJoining()
		}
	}
	switch l.stage {
	case stageContacting:
		next = l.stepContacting()
	case stageJoining:
		next = min(next, l.stepJoining())
	case stageUp, stageObserving:
		l.preferSeed()
		next, _ = l.agreement.step()
	case stageLeaving:
		next = l.stepLeaving()
	}
	if len(l.requests) > 0 {
		next = min(next, l.stepRequests())
	}
	if l.now >= l.search.dueAt {
		l.searchSeeds()
	}
	probeAt := l.repeatDuplicateProbe()
	seekAt := l.seekLoneSeeds()
	return min(next, l.search.dueAt, probeAt, seekAt)
}

// observerSilence is the number of probe intervals without a message from any member after which an observer contacts its seeds.
const observerSilence = 3

// poll is called on an observer in each probe interval. Nobody sends gossip or probes to an observer, so it asks one member whether
// their tables are equal. That costs one probe and one ack in a cluster of any size. The observer sees changes up to one interval
// later than members do, and deaths up to three intervals later, because it does not hear of the suspicions before them.
func (l *lifecycle) poll() {
	l.agreement.wantOne()
	if l.memberHeardAt < l.afterPeriods(-observerSilence) {
		l.contactSeeds()
	}
}
