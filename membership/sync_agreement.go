package membership

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// agreement makes this node's member table equal to those of other members when the node cannot wait for background anti-entropy.
// Every message carries a digest, a hash of its sender's table, and a member "agrees" if its digest equals this node's. There is one
// rule: while fewer members agree than are wanted, ask another for its digest (a "question"), and if that differs, exchange the
// differing records (a "comparison", sync_reconciler.go). Other parts set the goal:
//
//	A node that                     wants the agreement of           Set by
//	joins                           one member                       join
//	has just joined                 five members in a row            compareAfterJoin
//	has found unknown members       five members in a row            compareWithSome
//	returns after its death         five members in a row            catchUp
//	is an observer                  one member per probe interval    wantOne
//	merges with other clusters      the nodes that it has contacted  compareWithSender
//	waits for convergence           all members                      setAwaitingConvergence
//
// Large tables take many comparisons, and tables that change all the time are rarely equal. A node that joins or merges then
// downloads the whole table (sync_download.go), and a complete download counts as agreement. Without a download, every goal but the
// last is given up after about maxSyncPeriods probe intervals.
//
// This file has the goals and sends the questions; lifecycle.step calls step. sync_digest.go handles the answers. A key is the hash
// of a node ID.
type agreement struct {
	base
	// updates sends the probes whose acks bring the digests.
	updates *broadcaster
	// sync runs the comparisons.
	sync *reconciler
	// state knows whose member state is still incomplete here (its "gaps"). The digest covers member state too.
	state *stateRelay
	// download fetches whole tables.
	download *download
	// seeds are the node's seeds, which the lifecycle owns.
	seeds *seedList

	// wanted is the number of answers in a row that must agree.
	wanted int
	// matches is the number of answers in a row that have agreed.
	matches int
	// wantedAt is when wanted was set. For a joining node it is the time of the first answer, and Never before.
	wantedAt Instant
	// named has the particular members that must agree (compareWithSender), in the order in which they will be asked.
	named []namedMember
	// tally counts all members that agree, for setAwaitingConvergence.
	tally tally
	// indirect repeats the questions of setAwaitingConvergence, and of the checklist, through other members.
	indirect indirectQuestions
	// agreedAt is when an answer last agreed, or the node last gave up.
	agreedAt Instant

	// grewAt is when the table had last grown by progressSize members.
	grewAt Instant
	// live is the number of live members at grewAt.
	live int
	// answeredAt is when this node, while joining, last got an answer that did not complete the join.
	answeredAt Instant
	// hasAllRecords is true if one of these answers had room to spare, and so probably held all records that the node lacked.
	hasAllRecords bool

	// preferred gets the next question. It is zero if pick is free to choose.
	preferred destination
	// nextAt is when the next question is due.
	nextAt Instant
	// last is the latest question. Acks of earlier questions do not count towards wanted.
	last digestQuestion
	// unanswered counts the questions in a row that got no answer in time.
	unanswered int
	// roundTrip is how long the last answered probe took.
	roundTrip time.Duration
}

const (
	// settlingMatches is the number of equal digests in a row after which a node trusts that its table is complete.
	// Nodes that join at the same time find each other this way, and so do the members of clusters that merge.
	settlingMatches = 5
	// progressSize is the number of new members that count as progress, and so put off giving up.
	progressSize = 24
	// downloadSize is the number of new members from which a download is quicker than further comparisons.
	downloadSize = 256
	// joiningSilence is the number of probe intervals without a message from any member after which a joining node goes back to its
	// seeds. The addresses in its table may be outdated.
	joiningSilence = 2
	// maxBackoffs limits how often the wait for an answer doubles.
	maxBackoffs = 8
)

// namedMember is a member of another cluster with which this node merges, for a JoinRequest.
type namedMember struct {
	// destination is the member to ask. If it dies or leaves, replaceGone puts another member of its cluster here.
	destination
	// goal is the key of the node that answered the JoinRequest. It never changes.
	goal uint64
	// wantedAt is when the merge began.
	wantedAt Instant
	// live is the number of live members in this node's table at wantedAt.
	live int
	// hasRefused is true if the member has refused a download.
	hasRefused bool
}

// digestQuestion is one question, together with the comparison that may follow it.
type digestQuestion struct {
	// to is the member that was asked.
	to destination
	// sequence is the sequence number of the probe. It is 0 if there was no probe, or once its ack has shown a difference.
	sequence uint32
	// isOpen is true until an answer agrees, or the question is dropped.
	isOpen  bool
	askedAt Instant
	// answers counts the messages that have answered the probe or the comparison.
	answers int
	// isWhole is true if the last answer to a joining node probably had all records that it lacked (isWholeAnswer).
	isWhole bool
	// wasEqual is true if the member had an equal digest, which did not count because it is still joining itself.
	wasEqual bool
}

// want sets the goal that count answers in a row agree. The first question is due after delay, unless the node is asking already.
func (a *agreement) want(count int, delay time.Duration) {
	if !a.isAsking() {
		a.nextAt = a.now.Add(delay)
	}
	a.wanted = count
	a.matches = 0
	a.wantedAt = a.now
	a.unanswered = 0
}

// join sets the goal of a joining node, and asks the first member.
func (a *agreement) join(to destination) {
	a.wanted = 1
	a.wantedAt = Never
	a.ask(to)
}

// compareAfterJoin sets the goal of a node that has just become Up.
func (a *agreement) compareAfterJoin() {
	a.preferred = destination{}
	a.want(settlingMatches, a.retryDelay())
}

// compareWithSome is called when the node has learned of a member that it will not gossip, usually from a comparison. Other members may lack
// that member too, but mostly do not. Checking a few digests is then cheaper than gossip.
func (a *agreement) compareWithSome() {
	if a.stage == stageUp {
		// The delay is the short time between two immediate pushes of gossip (gossip_broadcaster.go).
		a.want(settlingMatches, a.cfg.GossipInterval/eagerGap)
	}
}

// catchUp sets the goal of a node that was declared dead and is about to return, unless it is asking already.
func (a *agreement) catchUp() {
	if !a.isAsking() {
		a.want(settlingMatches, 0)
		a.preferred = a.heard // the sender of the last message is running; others may have been paused with this node
	}
}

// wantOne sets the goal that one member agrees, and makes the question due now.
func (a *agreement) wantOne() {
	a.want(1, 0)
	a.nextAt = a.now
}

// compareWithSender adds the sender of a JoinAck to the named members. The Join, which was sent at askedAt, counts as the first question.
func (a *agreement) compareWithSender(from *sender, askedAt Instant) {
	to := a.replyTo(from)
	if a.namedIndex(to.key) < 0 {
		a.named = append(a.named, namedMember{destination: to, goal: to.key, wantedAt: a.now, live: a.table.LiveCount()})
	}
	a.last = digestQuestion{to: to, sequence: from.envelope.Ack, isOpen: true, askedAt: askedAt}
}

// setAwaitingConvergence sets the goal that every member agrees in answer to a new probe, or ends that goal.
func (a *agreement) setAwaitingConvergence(on bool) {
	c := &a.tally
	c.isAwaited = on
	c.ignoresQuarantines = false
	if !on {
		if c.hasIgnoredQuarantine { // such a count must not lead to a Converged event
			c.restart()
		}
		a.indirect = indirectQuestions{}
		return
	}
	c.restart()
	c.probeSeries = a.newOpenSeries()
	if a.isJoined {
		a.nextAt = a.now
	}
}

// pauseAll stops or resumes the questions of setAwaitingConvergence. They stop while a checklist (sync_checklist.go) asks the members instead.
func (a *agreement) pauseAll(on bool) { a.tally.isPaused = on }

// isAsking reports whether fewer answers in a row have agreed than are wanted. It ignores the goals of compareWithSender and setAwaitingConvergence.
func (a *agreement) isAsking() bool { return a.matches < a.wanted }

// lacksAnyone reports whether the goal of setAwaitingConvergence needs further questions.
func (a *agreement) lacksAnyone() bool {
	asksAll := a.tally.isAwaited && !a.tally.isPaused && a.isJoined
	return asksAll && a.tally.count(a.table) < len(a.table.Peers())
}

// allAgree reports whether all other live members agree. epoch rises whenever the count starts again, so that the caller can tell
// one agreement from the next.
func (a *agreement) allAgree() (epoch uint32, ok bool) {
	ok = a.tally.count(a.table) == len(a.table.Peers())
	return a.tally.epoch, ok
}

// namedIndex returns the index of a member in named, or -1.
func (a *agreement) namedIndex(key uint64) int {
	return slices.IndexFunc(a.named, func(m namedMember) bool { return m.key == key })
}

// hasMergedWith reports whether the merge with the node that has answered a JoinRequest is over.
func (a *agreement) hasMergedWith(key uint64) bool {
	if key == a.key && a.isAsking() {
		return false // that node had this node's ID and stops, so other members must agree in its place
	}
	return !slices.ContainsFunc(a.named, func(m namedMember) bool { return m.goal == key })
}

// keepNamed removes the named members that isWanted rejects, and ends a download from such a member.
func (a *agreement) keepNamed(isWanted func(key uint64) bool) {
	a.named = slices.DeleteFunc(a.named, func(m namedMember) bool { return !isWanted(m.goal) })
	if a.isJoined && a.namedIndex(a.download.source.key) < 0 {
		a.download.end()
	}
}

// endNamed ends the merge with the named member at index i.
func (a *agreement) endNamed(i int) {
	if a.isJoined && a.named[i].key == a.download.source.key {
		a.download.end()
	}
	a.named = slices.Delete(a.named, i, i+1)
	a.backlog.hurry() // publish the next view at once, because the caller of RequestJoin waits to see the new members
}

// replaceGone replaces each named member that has died or left. The substitute is a member that has appeared since the merge began,
// and so probably belongs to the same cluster.
func (a *agreement) replaceGone() {
	for i := range a.named {
		m := &a.named[i]
		if e := a.table.Lookup(m.key); e == nil || e.Live() {
			continue
		}
		skip := func(e *records.Entry) bool { return e.VerdictChangedAt() < m.wantedAt || a.namedIndex(e.Key()) >= 0 }
		for _, e := range a.peers.pickAny(1, skip) {
			m.destination = a.peers.addressOf(e)
			m.hasRefused = false
		}
	}
}

// prefer chooses the member that gets the next question.
func (a *agreement) prefer(next destination) { a.preferred = next }

// dropQuestion stops waiting for an answer to the last question.
func (a *agreement) dropQuestion() { a.last.isOpen = false }

// isDue reports whether it is time for the next question.
func (a *agreement) isDue() bool { return a.now >= a.nextAt }

// awaitsAnswer reports whether the last question is open and has not timed out.
func (a *agreement) awaitsAnswer() bool { return a.last.isOpen && !a.isDue() }

// step continues a download, or sends the next question if one is due. It returns when it must be called again. hasNoMember is true
// if a question was due, but there was nobody to ask.
func (a *agreement) step() (next Instant, hasNoMember bool) {
	downloadAt, isComplete := a.download.step()
	if isComplete {
		a.last = digestQuestion{to: a.download.source}
		a.handleMatch()
		return a.now, false
	}
	if downloadAt != Never {
		return downloadAt, false
	}
	if !a.isAsking() && len(a.named) == 0 && !a.lacksAnyone() {
		return Never, false
	}
	if a.isJoined && !a.pace.MayContact(pace.OthersThanSeed) {
		a.wantedAt = a.now // the wait for a busy seed does not count towards giving up
		return a.now.Add(a.pace.Wait(pace.ForBusySeed, 0)), false
	}
	if live := a.table.LiveCount(); live >= a.live+progressSize {
		a.live = live
		a.grewAt = a.now
	}
	a.replaceGone()
	if a.isAsking() && a.shouldGiveUp() {
		a.wanted = 0
		a.agreedAt = a.now
		a.download.end()
		return a.now, false
	}
	if !a.isDue() {
		return a.nextAt, false
	}
	a.nextAt = a.now.Add(a.cfg.GossipInterval)
	if !a.isJoined && a.lacksOnlyState() {
		return a.nextAt, false
	}
	to, ok := a.pick()
	if ok {
		a.ask(to)
	}
	if a.lacksAnyone() {
		a.probeMany()
	}
	return a.nextAt, !ok
}

// lacksOnlyState reports whether a recent comparison has brought few new members, and member state is still being fetched. The
// digests will differ until that state has arrived, so another comparison would be wasted.
func (a *agreement) lacksOnlyState() bool {
	isRecent := a.now < a.last.askedAt.Add(a.cfg.ProbeInterval)
	return a.state.gaps.Len() > 0 && a.grewAt < a.last.askedAt && isRecent
}

// shouldGiveUp reports whether the node should stop waiting for equal digests. For a joining node that completes the join, so it
// must have reason to believe that it has all members. Silence is never such a reason.
func (a *agreement) shouldGiveUp() bool {
	switch {
	case a.isJoined:
		return a.isOverdue(a.wantedAt)
	case a.hasEnoughForMassStart():
		return true
	case !a.isOverdue(a.wantedAt):
		return false
	case a.skipsDownload():
		return true
	}
	wasJustAnswered := a.now.Sub(max(a.answeredAt, a.download.refusedAt)) < a.retryDelay()
	return wasJustAnswered && a.isOverdue(a.grewAt) && a.hasNoSource()
}

// hasEnoughForMassStart reports whether a joining node in a mass start has received a whole, small table with its member state. That
// must do, because no two tables stay equal for long while many nodes start.
func (a *agreement) hasEnoughForMassStart() bool {
	if a.pace.MayInfer(pace.Divergence) {
		// pace takes differing digests as evidence of diverged tables only outside a mass start.
		return false
	}
	hasTable := a.last.isWhole && a.state.gaps.Len() == 0 && a.table.LiveCount() < downloadSize
	isExchangeOver := a.isDue() && !a.preferred.address.IsValid()
	return hasTable && isExchangeOver
}

// skipsDownload reports whether the node is in a mass start over connections, and one answer has brought all members. It then joins
// without a download, and if need be without their state, to leave the seed time for the handshakes of the other nodes.
func (a *agreement) skipsDownload() bool {
	// pace forbids handshakes with several new peers at once only in such a mass start.
	return !a.pace.MayContact(pace.SeveralNewPeers) && a.hasAllRecords && a.table.LiveCount() < downloadSize
}

// hasNoSource reports whether no download is to be had: the last member that was asked has refused, or all members are joining.
func (a *agreement) hasNoSource() bool {
	return a.download.isRefused() || countFunc(a.table.Peers(), isJoining) == len(a.table.Peers())
}

// isOverdue reports whether maxSyncPeriods probe intervals have passed since a time.
func (a *agreement) isOverdue(since Instant) bool {
	return since <= a.afterPeriods(-maxSyncPeriods)
}

// hearsNoMember reports whether all members have been silent for joiningSilence. The limit is longer in a mass start over
// connections, where answers are slow, and going back to the seeds would cost further handshakes.
func (c *core) hearsNoMember() bool {
	limit := c.pace.Wait(pace.ForAnyMember, joiningSilence*c.cfg.ProbeInterval)
	return c.memberHeardAt < c.now.Add(-limit)
}

// pick returns the member to ask next.
func (a *agreement) pick() (to destination, ok bool) {
	to = a.preferred
	a.preferred = destination{}
	if to.address.IsValid() {
		return to, true
	}
	// The named members take turns. If one is silent while answers in a row are wanted too, another member gets this question.
	namedMustYield := a.last.answers == 0 && a.namedIndex(a.last.to.key) >= 0 && a.isAsking()
	if len(a.named) > 0 && !namedMustYield {
		first := a.named[0]
		a.named = append(slices.Delete(a.named, 0, 1), first)
		return first.destination, true
	}
	if !a.isJoined && a.hearsNoMember() {
		return to, false
	}
	for _, e := range a.pickOther() {
		return a.peers.route(e)
	}
	return to, false
}

// pickOther returns one member to ask, or none. It avoids asking the same member twice in a row. The functions that it passes to
// pickAny and pickPeers say which members to skip.
func (a *agreement) pickOther() []*records.Entry {
	if !a.isAsking() {
		return a.peers.pickAny(1, a.tally.hasAgreed)
	}
	last := a.livePeer(a.last.to.key)
	if !a.isJoined && a.last.wasEqual { // only a member that has joined can complete the join
		if picks := a.peers.pickPeers(1, isJoining); len(picks) > 0 {
			return picks
		}
	}
	if last != nil && !last.IsHeard() && !a.cfg.Observer { // that member may not exist, so ask one that does
		return a.peers.pickPeers(1, func(e *records.Entry) bool { return !e.IsHeard() })
	}
	if picks := a.peers.pickPeers(1, func(e *records.Entry) bool { return e == last }); len(picks) > 0 {
		return picks
	}
	return a.peers.pickPeers(1, nil)
}

// ask sends a question to a member. A joining node knows that the digests differ, so it skips the probe and begins a comparison.
func (a *agreement) ask(to destination) {
	needsThisAnswer := a.isAsking() || len(a.named) > 0 // setAwaitingConvergence counts late answers too
	if a.last.answers == 0 && a.isJoined && needsThisAnswer {
		a.unanswered++
	} else {
		a.unanswered = 0
	}
	// Each question supersedes the last, so on a slow link the wait must grow until an answer arrives in time.
	answerWait := a.pace.Wait(pace.ForAnswer, a.cfg.GossipInterval)
	wait := max(answerWait<<min(max(a.unanswered-1, 0), maxBackoffs), 2*a.roundTrip)
	a.last = digestQuestion{to: to, isOpen: true, askedAt: a.now}
	a.nextAt = a.now.Add(min(wait, max(a.cfg.ProbeInterval, answerWait)))
	a.preferred = destination{}
	if a.isJoined {
		a.last.sequence = a.probe(to)
	} else {
		a.sync.startComparison(to)
	}
}

// probe sends a probe, whose ack will carry the member's digest. It returns the sequence number.
func (a *agreement) probe(to destination) uint32 {
	if a.tally.isAwaited {
		sequence := a.tally.probeSeries.probe(a.updates, to)
		a.indirect.noteQuestion(a.peers, to.key, sequence, nil)
		return sequence
	}
	sequence := a.random.sequence()
	a.updates.sendProbe(to, sequence)
	return sequence
}

// probeMany serves setAwaitingConvergence. Once per gossip interval, it probes a batch of members that have not agreed yet. Their acks are counted,
// but are no questions: one comparison at a time is enough.
func (a *agreement) probeMany() {
	if !a.tally.probeSeries.tryBeginRound(a.now, a.cfg.GossipInterval) {
		return
	}

	isDone := func(e *records.Entry) bool { return a.tally.hasAgreed(e) || e.Key() == a.last.to.key }
	for _, e := range a.peers.pickAny(probesAtOnce(len(a.table.Peers()))-1, isDone) {
		a.probe(a.peers.addressOf(e))
	}
}
