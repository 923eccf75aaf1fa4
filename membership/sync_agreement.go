package membership

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// agreement finds out whether other members have this node's table, and makes it so. It has one rule: while
// fewer members agree than are wanted, ask another one for its digest, and compare the tables if that differs.
//
//	a node that                                 wants
//	joins                                       1
//	has joined, has found new members,          5 in a row
//	  or is about to return from the dead
//	observes                                    1 in each period
//	merges with other clusters                  the members that it has contacted there
//	waits for convergence                       all
//
// Large tables take many comparisons, and those that change all the time are rarely equal. So a node that needs a whole
// table, to join or to merge, downloads it, and that counts as an answer that agrees. Otherwise, and with members that
// offer no download, the node gives up on a number of members after maxSyncPeriods without progress, and on a certain
// member with its first answer after that time.
type agreement struct {
	base
	updates  *broadcaster
	sync     *reconciler
	state    *stateRelay
	download *download
	seeds    *seedList

	// wanted answers in a row must agree, and matches have done so. The goal began at wantedAt: for a joining
	// node with its first answer.
	wanted, matches int
	wantedAt        Instant
	// live is the number of live members at the last progress, which was at grewAt. answeredAt is the time of the last
	// answer to a joining node.
	live               int
	grewAt, answeredAt Instant
	// hasAllRecords: an answer to this joining node had room for more records.
	hasAllRecords bool
	// named are members that must agree themselves, in the order in which they are asked.
	named []namedMember
	// tally counts all members that agree.
	tally tally
	// agreedAt is the time of the last answer that agreed, or at which the node gave up.
	agreedAt Instant

	// preferred gets the next question, which is due at nextAt.
	preferred destination
	nextAt    Instant
	last      digestQuestion
	// unanswered counts the last questions without an answer in time, and roundTrip is the time of the last ack.
	unanswered int
	roundTrip  time.Duration
}

// settlingMatches is the number of equal digests in a row after which a node trusts that its table is complete.
// Nodes that join at the same time find each other this way, and so do the members of clusters that merge.
const settlingMatches = 5

type namedMember struct {
	destination
	// goal is the key of the member that was wanted. Another one of its cluster replaces it after its end.
	goal     uint64
	wantedAt Instant
	// live is the number of live members when the goal began. hasRefused: the member offers no download.
	live       int
	hasRefused bool
}

// digestQuestion is a question for a digest, with the comparison that follows it.
type digestQuestion struct {
	to destination
	// sequence is that of the probe, until its ack arrives. isOpen: no answer has agreed.
	sequence uint32
	isOpen   bool
	askedAt  Instant
	answers  int
	// isWhole: the last answer came over a transport with streams, and had room for more records.
	// wasEqual: it came from a member that is joining itself, and has no more.
	isWhole, wasEqual bool
}

// want sets the goal: a number of answers in a row that agree. The first question follows after a delay, unless
// the node is asking already.
func (a *agreement) want(count int, delay time.Duration) {
	if !a.isAsking() {
		a.nextAt = a.now.Add(delay)
	}
	a.wanted, a.matches, a.wantedAt, a.unanswered = count, 0, a.now, 0
}

// settle makes a node that is Up want settlingMatches answers again, after it has received a new member as an answer.
// Other members may lack this member too. Passing its record on would cost more when they do not.
func (a *agreement) settle() {
	if a.stage == stageUp {
		a.want(settlingMatches, a.cfg.GossipInterval/eagerGap)
	}
}

// join wants one member to agree, and asks the first one.
func (a *agreement) join(to destination) {
	a.wanted, a.wantedAt = 1, Never
	a.ask(to)
}

// settleAfterJoin wants settlingMatches answers for a node that has just become Up.
func (a *agreement) settleAfterJoin() {
	a.preferred = destination{}
	a.want(settlingMatches, a.retryDelay())
}

// wantOne wants one answer that agrees, and asks at once.
func (a *agreement) wantOne() {
	a.want(1, 0)
	a.nextAt = a.now
}

// catchUp wants settlingMatches answers for a node that is about to return from the dead, unless it is asking already.
func (a *agreement) catchUp() {
	if !a.isAsking() {
		a.want(settlingMatches, 0)
		a.preferred = a.heard // others may have been paused together with this node
	}
}

// wantSender wants the sender of an envelope to agree. The envelope counts as its first answer, to a question at askedAt.
func (a *agreement) wantSender(from *sender, askedAt Instant) {
	to := a.replyTo(from)
	if a.namedIndex(to.key) < 0 {
		a.named = append(a.named, namedMember{destination: to, goal: to.key, wantedAt: a.now, live: a.table.LiveCount()})
	}
	a.last = digestQuestion{to: to, sequence: from.envelope.Ack, isOpen: true, askedAt: askedAt}
}

// wantAll wants a new answer of each member, or ends that goal.
func (a *agreement) wantAll(on bool) {
	c := &a.tally
	c.isAwaited = on
	if !on {
		return
	}
	c.epoch, c.agreedCount = c.epoch+1, 0
	c.probeSeries = a.newOpenSeries()
	if a.isJoined {
		a.nextAt = a.now
	}
}

// pauseAll stops or continues the questions of wantAll.
func (a *agreement) pauseAll(on bool) { a.tally.isPaused = on }

// namedIndex returns the index of a member in named, or -1.
func (a *agreement) namedIndex(key uint64) int {
	return slices.IndexFunc(a.named, func(m namedMember) bool { return m.key == key })
}

// hasMergedWith reports whether the goal for a member has ended. For the process that this node replaces, other
// members must agree.
func (a *agreement) hasMergedWith(key uint64) bool {
	return !slices.ContainsFunc(a.named, func(m namedMember) bool { return m.goal == key }) && (key != a.key || !a.isAsking())
}

// isAsking reports whether the last call of want is not fulfilled yet.
func (a *agreement) isAsking() bool { return a.matches < a.wanted }

// keepNamed ends the goals for the named members that are no longer wanted.
func (a *agreement) keepNamed(isWanted func(key uint64) bool) {
	a.named = slices.DeleteFunc(a.named, func(m namedMember) bool { return !isWanted(m.goal) })
	if a.isJoined && a.namedIndex(a.download.source.key) < 0 {
		a.download.end()
	}
}

func (a *agreement) prefer(next destination)             { a.preferred = next }
func (a *agreement) dropQuestion()                       { a.last.isOpen = false }
func (a *agreement) isDue() bool                         { return a.now >= a.nextAt }
func (a *agreement) awaitsAnswer() bool                  { return a.last.isOpen && !a.isDue() }
func (a *agreement) lastAsked() (key uint64, at Instant) { return a.last.to.key, a.last.askedAt }
func (a *agreement) lastAgreedAt() Instant               { return a.agreedAt }

// allAgree reports whether all peers agree, and returns a number that rises when they must agree anew.
func (a *agreement) allAgree() (epoch uint32, ok bool) {
	ok = a.tally.count(a.table) == len(a.table.Peers())
	return a.tally.epoch, ok
}

// lacksAnyone reports whether all members are wanted, and some have not agreed.
func (a *agreement) lacksAnyone() bool {
	return a.tally.isAwaited && !a.tally.isPaused && a.isJoined && a.tally.count(a.table) < len(a.table.Peers())
}

// step asks the next member if that is due. It returns the time of the next call, and whether there was no
// member to ask.
func (a *agreement) step() (next Instant, hasNoMember bool) {
	if next, isComplete := a.download.step(); isComplete {
		a.last = digestQuestion{to: a.download.source}
		a.handleMatch()
		return a.now, false
	} else if next != Never {
		return next, false
	}
	if !a.isAsking() && len(a.named) == 0 && !a.lacksAnyone() {
		return Never, false
	}
	if a.isJoined && !a.pace.MayContact(pace.OthersThanSeed) {
		a.wantedAt = a.now
		return a.now.Add(a.pace.Wait(pace.ForBusySeed, 0)), false
	}
	if live := a.table.LiveCount(); live >= a.live+progressSize {
		a.live, a.grewAt = live, a.now
	}
	a.replaceGone()
	if a.giveUp() {
		return a.now, false
	}
	if a.now < a.nextAt {
		return a.nextAt, false
	}
	a.nextAt = a.now.Add(a.cfg.GossipInterval)
	if !a.isJoined && a.state.gaps.Len() > 0 && a.grewAt < a.last.askedAt && a.now < a.last.askedAt.Add(a.cfg.ProbeInterval) {
		return a.nextAt, false // the digests differ because of state that was already requested
	}
	to, ok := a.pick()
	if ok {
		a.ask(to)
	}
	if a.lacksAnyone() && a.tally.probeSeries.beginRound(a.now, a.cfg.GossipInterval) {
		a.probeMany()
	}
	return a.nextAt, !ok
}

// replaceGone replaces the named members that have ended by members that have come since they were named.
func (a *agreement) replaceGone() {
	for i := range a.named {
		m := &a.named[i]
		if e := a.table.Lookup(m.key); e == nil || e.Live() {
			continue
		}
		for _, e := range a.peers.pickAny(1, func(e *records.Entry) bool { return e.VerdictChangedAt() < m.wantedAt || a.namedIndex(e.Key()) >= 0 }) {
			m.destination, m.hasRefused = a.peers.addressOf(e), false
		}
	}
}

// progressSize is the number of new members that show that comparisons have not reached their end.
const progressSize = 24

// giveUp ends a goal that has lasted too long, and reports whether it did. In a crowd, no two
// tables are equal for long, and a whole one is enough to join. Silence never lets a node join.
func (a *agreement) giveUp() bool {
	isOver := a.isOverdue(a.wantedAt)
	if !a.isJoined {
		isEnough := a.last.isWhole && !a.pace.IsEvidence(pace.OfDivergence) && a.now >= a.nextAt &&
			!a.preferred.address.IsValid() && a.state.gaps.Len() == 0 && a.table.LiveCount() < downloadSize
		isOver = isEnough || isOver && a.sparesDownload() || isOver && a.isOverdue(a.grewAt) && a.hasNoSource() &&
			a.now.Sub(max(a.answeredAt, a.download.refusedAt)) < a.retryDelay()
	}
	if a.isAsking() && isOver {
		a.wanted, a.agreedAt = 0, a.now
		a.download.end()
		return true
	}
	return false
}

// hasNoSource reports whether no member offers a download: the last one has refused, or all are joining.
func (a *agreement) hasNoSource() bool {
	return a.download.isRefused() || countFunc(a.table.Peers(), isJoining) == len(a.table.Peers())
}

func (a *agreement) isOverdue(wantedAt Instant) bool {
	return wantedAt <= a.afterPeriods(-maxSyncPeriods)
}

// downloadSize is the number of new members from which a download is quicker than further comparisons.
const downloadSize = 256

// downloadIfDue downloads the table of a member whose answer differs, if the comparisons since wantedAt have brought
// many members, or have taken long. In a crowd they always do, so the node waits longer there.
func (a *agreement) downloadIfDue(from *sender, wantedAt Instant, newMembers int) {
	isSlow := a.isOverdue(wantedAt) || a.pace.IsEvidence(pace.OfDivergence) && a.now.Sub(wantedAt) >= a.cfg.ProbeInterval
	if (isSlow || newMembers >= downloadSize) && !isJoiningSender(from) {
		a.download.begin(a.replyTo(from))
	}
}

// endNamed removes a named member. The caller of RequestJoin waits to see its cluster.
func (a *agreement) endNamed(i int) {
	if a.isJoined && a.named[i].key == a.download.source.key {
		a.download.end()
	}
	a.named = slices.Delete(a.named, i, i+1)
	a.backlog.hurry()
}

// joiningSilence is the number of periods without an envelope of a member after which a joining node
// contacts its seeds again. The members may have moved.
const joiningSilence = 2

// hearsNoMember reports whether members have been silent for joiningSilence. In a crowd over connections, answers take
// longer, and a further Join would cost handshakes, and keep the seeds busy.
func (c *core) hearsNoMember() bool {
	limit := c.pace.Wait(pace.ForAnyMember, joiningSilence*c.cfg.ProbeInterval)
	return c.heardAt < c.now.Add(-limit)
}

// pick returns the next member to ask.
func (a *agreement) pick() (to destination, ok bool) {
	if to, a.preferred = a.preferred, (destination{}); to.address.IsValid() {
		return to, true
	}
	if len(a.named) > 0 && (a.last.answers > 0 || a.namedIndex(a.last.to.key) < 0 || !a.isAsking()) {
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

// pickOther returns a random peer, or none. It avoids the last one if there are others. If the last one is
// silent, it returns one that has sent an envelope before.
func (a *agreement) pickOther() []*records.Entry {
	if !a.isAsking() {
		return a.peers.pickAny(1, a.tally.hasAgreed)
	}
	last, peers := a.member(a.last.to.key), a.table.Peers()
	// After clusters have merged, the next member on the ring is no successor before it has answered.
	if a.matches == 1 && len(a.table.Doubted()) > 0 {
		next := slices.MinFunc(peers, func(x, y *records.Entry) int { return cmp.Compare(x.Key()-a.key, y.Key()-a.key) })
		if _, ok := a.peers.route(next); ok && a.table.IsDoubted(next) && next != last {
			return []*records.Entry{next}
		}
	}
	if !a.isJoined && a.last.wasEqual {
		if picks := a.peers.pickPeers(1, isJoining); len(picks) > 0 {
			return picks
		}
	}
	if last != nil && !last.IsHeard() && !a.cfg.Observer {
		return a.peers.pickPeers(1, func(e *records.Entry) bool { return !e.IsHeard() })
	}
	if picks := a.peers.pickPeers(1, func(e *records.Entry) bool { return e == last }); len(picks) > 0 {
		return picks
	}
	return a.peers.pickPeers(1, nil)
}

// maxBackoffs is how often the wait for an answer doubles.
const maxBackoffs = 8

// ask asks a member for its digest. A joining node knows that it differs, and compares at once.
func (a *agreement) ask(to destination) {
	a.unanswered++
	if a.last.answers > 0 || !a.isJoined || !a.isAsking() && len(a.named) == 0 {
		a.unanswered = 0
	}
	// Only the last question counts, so the wait must grow on a slow link.
	answerWait := a.pace.Wait(pace.ForAnswer, a.cfg.GossipInterval)
	wait := max(answerWait<<min(max(a.unanswered-1, 0), maxBackoffs), 2*a.roundTrip)
	a.last = digestQuestion{to: to, isOpen: true, askedAt: a.now}
	a.nextAt, a.preferred = a.now.Add(min(wait, max(a.cfg.ProbeInterval, answerWait))), destination{}
	if a.isJoined {
		a.last.sequence = a.probe(to)
	} else {
		a.sync.startComparison(to)
	}
}

// probe sends a probe for the digest in its ack, and returns its sequence.
func (a *agreement) probe(to destination) uint32 {
	if a.tally.isAwaited {
		return a.tally.probeSeries.probe(a.updates, to)
	}
	sequence := a.random.sequence()
	a.updates.sendProbe(to, sequence)
	return sequence
}

// probeMany asks further members that have not agreed. One comparison at a time is enough.
func (a *agreement) probeMany() {
	isDone := func(e *records.Entry) bool { return a.tally.hasAgreed(e) || e.Key() == a.last.to.key }
	a.tally.probeSeries.probeMissing(a.updates, probesAtOnce(len(a.table.Peers()))-1, isDone)
}

// handleDigest handles the digest in a header, after everything else in the envelope was merged. It reports whether
// the envelope is an answer that leaves the table of a joining node incomplete.
func (a *agreement) handleDigest(from *sender) (hasFirstRecords bool) {
	env := from.envelope
	if env.Digest == 0 {
		return false
	}
	isMember := from.isCurrent && from.entry.Live() && env.Sender != a.key
	if isMember {
		a.tally.note(a.now, a.table, from)
	}
	isAnswer := a.last.isOpen && env.Ack != 0 && a.isAnswer(from)
	if isAnswer && env.Ack == a.last.sequence {
		a.roundTrip = a.now.Sub(a.last.askedAt)
		if a.cfg.Observer { // it sends no other probes
			a.noteRoundTrip(env.Sender, a.last.askedAt)
		}
	}
	isEqual := a.agrees(env.Digest)
	if a.stage == stageJoining && !isEqual && a.isInComparison(from, from.in.Source) { // also an answer to an earlier question
		a.noteTableAnswer(from)
	}
	switch {
	case isEqual && a.stage == stageJoining && !a.hasWholeTable(from):
		if isAnswer {
			a.noteTableAnswer(from)
			a.last.answers, a.last.wasEqual = a.last.answers+1, true
			a.nextAt = min(a.nextAt, a.now.Add(a.pause()))
		}
	case isEqual && (isAnswer || isMember && a.stage == stageJoining):
		a.handleMatch()
	case isAnswer && a.isJoined:
		a.handleDifference(from)
	case isAnswer:
		a.handleFirstRecords(from)
		return true
	case isEqual && a.namedIndex(env.Sender) >= 0:
		a.endNamed(a.namedIndex(env.Sender))
	case !isEqual && isMember && a.isJoined:
		a.sync.noteDifference(from)
	}
	return false
}

// hasWholeTable reports whether the sender of an envelope has all members. One that is joining itself has not, unless there
// is no cluster yet, and it has answered this node's Join.
func (a *agreement) hasWholeTable(from *sender) bool {
	if hasFlag(from, hearsayv1.EnvelopeFlagCold) {
		return a.isCold() && slices.ContainsFunc(a.seeds.list, func(s seed) bool { return s.progress == seedAnswered && s.key == from.envelope.Sender })
	}
	return !isJoiningSender(from)
}

// isJoiningSender reports whether the sender of an envelope is known not to have joined.
func isJoiningSender(from *sender) bool {
	return isColdSender(from) || from.isCurrent && isJoining(from.entry)
}

func isJoining(e *records.Entry) bool { return e.OwnStatus() == StatusJoining }

// isAnswer reports whether an envelope is the ack of the last question, or belongs to its comparison.
func (a *agreement) isAnswer(from *sender) bool {
	return from.envelope.Ack == a.last.sequence || a.isInComparison(from, a.last.to.address)
}

// isInComparison reports whether an envelope answers a comparison with the node at an address.
func (a *agreement) isInComparison(from *sender, address netip.AddrPort) bool {
	q := a.questions.find(from.envelope.Ack, address)
	return q != nil && (q.kind == questionBuckets || q.kind == questionRecords)
}

// noteTableAnswer notes an answer that leaves the table of a joining node incomplete.
func (a *agreement) noteTableAnswer(from *sender) {
	a.wantedAt, a.answeredAt = min(a.wantedAt, a.now), a.now
	if q := a.questionOf(from); q != nil {
		a.noteTableRoundTrip(q)
	}
	a.hasAllRecords = a.hasAllRecords || a.isWholeAnswer(from, maxBulkBytes-headerBytes-2*records.MaxRecordBytes)
	if !a.sparesDownload() {
		a.downloadIfDue(from, a.wantedAt, a.table.LiveCount())
	}
}

// isWholeAnswer reports whether a member that has joined has sent records over a stream, in fewer than some bytes.
func (a *agreement) isWholeAnswer(from *sender, bytes int) bool {
	return a.bulkBytes(a.replyTo(from)) == maxBulkBytes && from.envelope.Delta != nil && from.envelope.Size() < bytes && a.hasWholeTable(from)
}

// sparesDownload reports whether the node is in a crowd over connections, and one answer has brought all members. To
// stay Joining for a download and the state would take the time that the seed needs for the handshakes of the others.
func (a *agreement) sparesDownload() bool {
	return !a.pace.MayContact(pace.SeveralNewPeers) && a.hasAllRecords && a.table.LiveCount() < downloadSize
}

// handleMatch handles an answer that agrees.
func (a *agreement) handleMatch() {
	a.last.answers++
	a.last.isOpen, a.agreedAt = false, a.now
	a.matches++
	if !a.isJoined { // the download must not delay the end of the joining
		a.download.end()
	}
	a.nextAt = a.now.Add(a.pause())
	if i := a.namedIndex(a.last.to.key); i >= 0 {
		a.endNamed(i)
		a.nextAt = a.now
	}
}

// handleDifference handles an answer that differs: the ack begins a comparison.
func (a *agreement) handleDifference(from *sender) {
	a.last.answers++
	if a.isAsking() {
		a.matches = 0
	}
	a.nextAt = a.now.Add(a.pause())
	if from.envelope.Ack != a.last.sequence {
		return
	}
	a.last.to, a.last.sequence = a.replyTo(from), 0
	named := a.namedIndex(a.last.to.key)
	if i := a.namedIndex(a.download.source.key); i >= 0 && a.download.isRefused() {
		a.named[i].hasRefused = true
		a.download.end()
	}
	if named >= 0 && !a.named[named].hasRefused {
		a.downloadIfDue(from, a.named[named].wantedAt, a.table.LiveCount()-a.named[named].live)
	}
	switch {
	case named >= 0 && a.download.isRunning:
	case named >= 0 && a.isOverdue(max(a.named[named].wantedAt, a.grewAt)):
		a.endNamed(named)
	case named >= 0 && a.state.gaps.Len() > 0: // the missing state was already requested
	case named < 0 && from.envelope.Delta != nil: // updates are still on their way
		a.sync.noteDifference(from)
	default:
		a.sync.startComparison(a.last.to)
		if !a.pace.IsEvidence(pace.OfDivergence) {
			a.nextAt = a.now.Add(a.pace.Wait(pace.ForAnswer, a.cfg.GossipInterval))
		}
	}
}

// pause returns the time from an answer to the next question.
func (a *agreement) pause() time.Duration {
	took, interval := a.now.Sub(a.last.askedAt), a.cfg.GossipInterval
	switch named := a.namedIndex(a.last.to.key); {
	case !a.pace.IsEvidence(pace.OfDivergence): // the slower the answer, the more starts one exchange covers
		return a.pace.Wait(pace.BetweenComparisons, 2*took)
	case named >= 0: // a comparison takes two round trips
		return min(2*took+interval/eagerGap+a.now.Sub(a.named[named].wantedAt)/4, a.cfg.ProbeInterval)
	case a.isAsking() && !a.cfg.Observer:
		return interval / 4
	case a.tally.isAwaited || len(a.named) > 0:
		return interval
	}
	return a.cfg.ProbeInterval
}

// handleFirstRecords handles an answer that leaves the table of a joining node incomplete. Half a gossip interval
// after the last answer, the node asks another member, and at once after an answer of maximum size.
//
// If few nodes are joining, a member that has just begun to answer is asked again without that wait. Its table may
// have changed meanwhile, and other members are behind.
func (a *agreement) handleFirstRecords(from *sender) {
	took := a.now.Sub(a.last.askedAt)
	a.wantedAt = min(a.wantedAt, a.now)
	a.nextAt = a.now.Add(a.retryDelay())
	if a.now.Sub(a.wantedAt)+took < a.retryDelay()/2 && a.peers.countJoining() < pace.CalmSize {
		a.nextAt, a.preferred = a.now.Add(max(2*took, a.cfg.GossipInterval/eagerGap)), a.replyTo(from)
	}
	a.last.answers++
	if a.last.answers >= a.cfg.AnswerDatagrams {
		a.nextAt = a.now
	}
	a.last.isWhole = a.isWholeAnswer(from, maxBulkBytes/2)
}
