package membership

// lifecycle takes the node through its stages, and runs the work of each. The package comment lists the files of that work.
type lifecycle struct {
	base
	updates   *broadcaster
	sync      *reconciler
	agreement *agreement
	own       *ownRecord

	seeds     seedList
	search    seedSearch
	balancers seedBalancers
	requests  []*JoinRequest
	joining   joinState
	leaving   leaveState
	// targets is reused by reconnectTargets.
	targets []reconnectTarget
}

// becomeUp ends the joining of a member.
func (l *lifecycle) becomeUp(doubtAt Instant) {
	l.stage, l.isJoined, l.joining.doubtAt, l.joining.fallbackAt = stageUp, true, doubtAt, Never
}

// stop ends the node at once.
func (l *lifecycle) stop() { l.stage = stageStopped }

// step does the due work of the node's stage and returns the time of the next call. isBusy: a crowd joins through this node.
func (l *lifecycle) step() Instant {
	next, j := Never, &l.joining
	if l.now >= j.fallbackAt {
		l.takeJoinStep(l.phase().next(onWaitOver), j.fallback)
	}
	if l.stage == stageJoining && !l.agreement.isAsking() {
		l.finishJoining()
	}
	switch l.stage {
	case stageContacting:
		next = l.stepContacting()
	case stageJoining:
		next = l.stepJoining()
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
	return min(next, l.search.dueAt, l.repeatDuplicateProbe())
}

// observerSilence is the number of periods without an answer after which an observer contacts the seeds again.
const observerSilence = 3

// poll keeps an observer up to date, once per period. It has no record, so no member sends it updates or probes. It
// sees changes up to one period later than members do, and deaths up to three periods later, because it receives
// no accusations. The cost is one probe and one ack per period, in a cluster of any size.
func (l *lifecycle) poll() {
	l.agreement.wantOne()
	if l.heardAt < l.afterPeriods(-observerSilence) {
		l.contactSeeds()
	}
}
