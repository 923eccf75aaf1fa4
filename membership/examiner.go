package membership

import (
	"bytes"
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// examiner supplies the facts from which hearsay doctor diagnoses a cluster. No other part of the protocol depends on it.
//
// Coordinator.Condition gathers what this node knows about faults, and sends nothing. A checkup (Coordinator.StartCheckup)
// asks all members for their reports, whose content only the driver understands. Its question is a probe that is padded to
// a whole datagram.
//
// Reports are not member state, because that would take n² bytes and exclude observers.
type examiner struct {
	base
	// report answers the question of another node's checkup. It is nil before AnswerCheckups.
	report func(now Instant, question []byte, maxBytes int) []byte
	// checkup is this node's checkup in progress, or nil.
	checkup *Checkup
	// nonMembers has the last maxNonMembers senders that are no live members, the latest last.
	nonMembers []nonMember
}

// nonMember is a process that sends to this node although it is dead here, or that uses this node's own ID.
type nonMember struct {
	// key is the hash of the sender's node ID.
	key uint64
	// source is the source address of its latest envelope.
	source netip.AddrPort
	// firstAt is since when its envelopes have arrived without a break of runningPeriods.
	firstAt Instant
	// lastAt is the time of its latest envelope.
	lastAt Instant
}

const (
	maxNonMembers = 16
	// runningPeriods is the number of probe intervals after its last envelope in which a dead member counts as running.
	runningPeriods = 10
	// claimantPeriods is the number of probe intervals for which Condition.Claimant reports a second process with this node's
	// ID. It is long, because that process stops at once and an operator looks only later.
	claimantPeriods = 60
)

// noteNonMember records an envelope of a dead member, or of another process with this node's ID.
func (x *examiner) noteNonMember(from *sender) {
	latest := nonMember{from.envelope.Sender, from.in.Source, x.now, x.now}
	x.nonMembers = slices.DeleteFunc(x.nonMembers, func(s nonMember) bool {
		if s.key == latest.key && s.lastAt > x.afterPeriods(-runningPeriods) {
			latest.firstAt = s.firstAt
		}
		return s.key == latest.key
	})
	x.nonMembers = append(x.nonMembers[max(0, len(x.nonMembers)-maxNonMembers+1):], latest)
}

// Connectivity tells how much of its cluster a node reaches.
type Connectivity struct {
	// IsCutOff reports whether no member has answered for the pause tolerance. Others declare this node
	// dead at about that time. The event Isolated comes later.
	IsCutOff bool
	// IsHalved reports whether half of the members or more have died within 600 probe intervals, and are not back.
	IsHalved bool
	// IsLossy reports whether the link of this node loses most packets, while other members reach each other. The node
	// gives up its work meanwhile, unless it has Config.QuickReturn or the others cannot do without it.
	IsLossy bool
}

// Connectivity returns how much of its cluster the node reaches. It takes constant time.
func (c *Coordinator) Connectivity() Connectivity {
	return Connectivity{IsCutOff: c.isCutOff(), IsHalved: c.views.majority.halvedBy > 0, IsLossy: c.link.isLossy()}
}

// Condition is what a node knows about faults besides its view.
type Condition struct {
	Connectivity
	// ProbeInterval is Config.ProbeInterval, or its default.
	ProbeInterval time.Duration
	// PauseTolerance is Config.PauseTolerance, or its default.
	PauseTolerance time.Duration
	// Returning has the IDs of members that are shown as dead, but run and wait for their return.
	Returning []string
	// ReturnIn is the time until this node returns, if it is waiting for its own return.
	ReturnIn time.Duration
	// Unreached has dead members that still send to this node, with the source of their envelopes.
	Unreached map[string]netip.AddrPort
	// Differing has the IDs of members that have other data or another view, although nothing changes.
	Differing []string
	// Blocked has the IDs of live members that have answered the last probes only through helpers, and send nothing
	// to this node.
	Blocked []string
	// Fallbacks has the members that answer only on another network than the preferred one, sorted by ID.
	Fallbacks []FallbackRouteUsed
	// LossPercent is the share of this node's probes in the last 120 probe intervals that had to be repeated, although the member
	// runs. It is 0 if the share is below 20 percent, or if nearly all repeated probes went to one member.
	LossPercent int
	// ExcessiveRoundTrip is the usual round trip to the farthest zone if it exceeds ProbeInterval. Otherwise it is 0.
	ExcessiveRoundTrip time.Duration
	// SilentSeeds has the seeds that have never answered, although the node has asked them again.
	SilentSeeds []netip.AddrPort
	// AnsweringSeed is set while this node is joining. It is a seed that has responded, and has not fallen silent since.
	AnsweringSeed netip.AddrPort
	// Claimant is the address of another process that has tried to join with this node's ID in the last 60 probe intervals.
	Claimant netip.AddrPort
	// Unconfirmed has the sorted IDs of the members for whose confirmation AwaitConverged is still waiting.
	Unconfirmed []string
	// Lacked has the sorted IDs of the members whose absence keeps the view from being current.
	// It is empty if the view will become current without them.
	Lacked []string
	// LackedBy is the ID of a member that knows of such absent members, if this node knows none itself.
	LackedBy string
}

// Condition returns what the node knows about faults. It sends nothing, and takes time in proportion to the number of members.
func (c *Coordinator) Condition(now Instant) Condition {
	c.begin(now)
	found := Condition{
		Connectivity: c.Connectivity(), ProbeInterval: c.cfg.ProbeInterval, PauseTolerance: c.cfg.PauseTolerance,
		Unreached: make(map[string]netip.AddrPort), Fallbacks: c.peers.routes.reported(),
	}
	if c.selfState == selfReturning {
		found.ReturnIn = max(0, c.own.delay.liveAt.Sub(c.now))
	}
	for m := range c.view.Gone() {
		if e := c.table.LookupID(m.ID); e != nil && e.Live() && e.OwnStatus() == StatusDead {
			found.Returning = append(found.Returning, m.ID)
		}
	}
	for _, s := range c.examiner.nonMembers {
		switch e := c.table.Lookup(s.key); {
		case s.key == c.key:
			if s.lastAt > c.afterPeriods(-claimantPeriods) {
				found.Claimant = s.source
			}
		case e == nil || e.Live() || e.Status() != StatusDead: // it has returned, left or been forgotten
		case s.lastAt <= c.afterPeriods(-runningPeriods): // it has stopped sending
		case s.lastAt.Sub(max(s.firstAt, e.VerdictChangedAt())) >= pendingPeriods*c.cfg.ProbeInterval: // it had time to refute
			found.Unreached[e.ID()] = s.source
		}
	}
	// Seeds are the addresses through which the node joins. seedOther means that the address does not seem to be this node's own.
	for _, s := range c.lifecycle.seeds.list {
		isConfiguredPeer := s.identity == seedOther && s.origin != seedDiscovered
		if isConfiguredPeer && !s.isAnswered && s.attempts > 1 {
			found.SilentSeeds = append(found.SilentSeeds, s.address)
		}
	}
	// A seed's key is 0 until a response tells which node runs there.
	isAnswering := func(s *seed) bool { return s.key != 0 && s.attempts < silentAttempts }
	if s := c.lifecycle.findSeed(isAnswering); s != nil && c.stage == stageJoining {
		found.AnsweringSeed = s.address
	}
	found.Blocked = c.prober.links.blocked(c.core)
	found.LossPercent = c.prober.links.lossPercent(c.afterPeriods(-linkPeriods))
	if found.IsLossy {
		found.LossPercent = c.link.lossPercent
		found.ReturnIn = 0
	}
	found.ExcessiveRoundTrip = c.excessiveRoundTrip()
	found.Lacked, found.LackedBy = c.assessor.lacked()
	found.Unconfirmed = c.checklist.unconfirmed()
	_, found.Differing = c.agreement.compareDigests(c.now)
	return found
}

// AnswerCheckups sets the function that returns this node's report for the checkup of another node. Handle calls it,
// and sends at most maxBytes. The coordinator does not read the report, and keeps it as long as an Outbound.
func (c *Coordinator) AnswerCheckups(report func(now Instant, maxBytes int) []byte) {
	inside{c: c}.AnswerQuestions(func(now Instant, _ []byte, maxBytes int) []byte { return report(now, maxBytes) })
}

// AnswerQuestions is AnswerCheckups for a function that reads Question.Text. It gets that with zeros at the end, and may not keep it.
func (in inside) AnswerQuestions(report func(now Instant, question []byte, maxBytes int) []byte) {
	in.c.examiner.report = report
}

// Question is a further question to one member, about the report that it has given in a checkup.
type Question struct {
	// ID is the node ID of the member.
	ID string
	// Text has a few bytes, which only the drivers read.
	Text []byte
}

// Checkup asks all live members for their report.
type Checkup struct {
	// Answers has one element for each member that is asked.
	Answers []Answer
	// IsDone reports whether Answers is final.
	IsDone bool

	// probeSeries goes through the members of Answers in passes, and maps each ack back to its member and kind of probe.
	probeSeries probeSeries
	// questions has the question for each of Answers, or is nil if all are asked for their report.
	questions []Question
	// open is the number of members that have not answered yet.
	open int
	// answeredAt is when the latest member answered, or 0.
	answeredAt Instant
	// confirmAt is when the new fallback routes are checked next, after all members have answered.
	confirmAt Instant
}

// The kinds of probe that a checkup sends to each member.
const (
	checkupReport     = iota // the question for the report, which fills a datagram
	checkupSmallProbe        // accompanies a repeated question, to tell a path that drops large datagrams from a silent member
	checkupQuestions         // the number of kinds
)

// Answer is the result of a checkup for one member.
type Answer struct {
	// ID is the node ID of the member.
	ID string
	// HasAnswered reports whether the member has answered the question, which fills a datagram.
	HasAnswered bool
	// ProbeAnswers counts its answers to small probes. It gets one with each repeated question, at least 7 if all are lost.
	ProbeAnswers int
	// Report is empty if the member has a version without checkups.
	Report []byte
}

const (
	// A member is asked in up to checkupRounds rounds. With 20 % loss, all fail for one member in 3,500.
	checkupRounds = 8
	// checkupOverhead is the encoded size of the protobuf tag and length of Envelope.checkup.
	checkupOverhead = 4
	// checkupHeader is an upper bound for the bytes of an answer besides the report.
	checkupHeader = 48
)

// StartCheckup starts a checkup, or returns the one in progress. It finishes when all members have answered, or when
// answers have stopped for about two probe intervals. If members answer only on another network than the preferred one, it takes up
// to five more to confirm that.
func (c *Coordinator) StartCheckup(now Instant) *Checkup {
	c.begin(now)
	if c.examiner.checkup != nil {
		return c.examiner.checkup
	}
	k := &Checkup{}
	for _, e := range c.table.Peers() {
		if _, ok := c.peers.route(e); ok {
			k.Answers = append(k.Answers, Answer{ID: e.ID()})
		}
	}
	return c.beginCheckup(k)
}

// StartQuestions starts a checkup whose Answers are those to some questions, in their order. No other checkup may be in progress.
func (in inside) StartQuestions(now Instant, questions []Question) *Checkup {
	in.c.begin(now)
	k := &Checkup{questions: questions}
	for _, q := range questions {
		k.Answers = append(k.Answers, Answer{ID: q.ID})
	}
	return in.c.beginCheckup(k)
}

func (c *Coordinator) beginCheckup(k *Checkup) *Checkup {
	k.open = len(k.Answers)
	k.probeSeries = c.newListedSeries(len(k.Answers), checkupQuestions)
	k.IsDone = k.open == 0
	if !k.IsDone {
		c.examiner.checkup = k
	}
	return k
}

// step asks the next members, and returns the time of the next call.
func (x *examiner) step() Instant {
	k := x.checkup
	if k == nil {
		return Never
	}
	r := &k.probeSeries
	mayConfirmRoutes := k.questions == nil && x.now < k.answeredAt.Add(routeCheckPeriods*x.cfg.ProbeInterval)
	switch isOver := x.now >= r.roundAt && r.passes() == checkupRounds; {
	case k.open > 0 && isOver && k.answeredAt > x.afterPeriods(-2):
		// Answers are still arriving, as when many members need a handshake. Go back to the start of the second pass.
		r.turn = r.length
	case k.open == 0 && mayConfirmRoutes && len(x.peers.routes.unconfirmed()) > 0:
		// The questions have found a fallback route, which Condition reports only when it is confirmed.
		if x.now >= k.confirmAt {
			for _, e := range x.peers.routes.unconfirmed() { // routeCheck.beginPeriod checks too few for a caller that waits
				x.peers.routes.check(e)
			}
			k.confirmAt = x.afterPeriods(1)
		}
		return k.confirmAt
	case k.open == 0, isOver:
		k.IsDone = true
		x.checkup = nil
		return Never
	}
	if r.tryBeginRound(x.now, x.cfg.GossipInterval) {
		x.round()
	}
	return r.roundAt
}

// round asks the next members that have not answered, up to the end of the current pass through the list. After the last pass, it
// leaves one probe interval for the answers.
func (x *examiner) round() {
	r, padding := &x.checkup.probeSeries, make([]byte, x.cfg.DatagramBudget)
	r.askNext(r.length-r.turn%r.length, func(i int) bool {
		if x.checkup.Answers[i].HasAnswered {
			return false
		}
		x.ask(i, padding, r.passes() > 0)
		return true
	})
	if r.passes() == checkupRounds {
		r.roundAt = x.afterPeriods(1)
	}
}

// ask sends the question to the member of Answers[i]. The padding tests the path for large datagrams. It also permits an
// answer of the same size, since no node sends an unverified address more than it has received.
func (x *examiner) ask(i int, padding []byte, isRepeated bool) {
	e := x.table.LookupID(x.checkup.Answers[i].ID)
	if e == nil {
		return
	}
	to, ok := x.peers.route(e)
	if !ok {
		return
	}
	d := x.openProbe(to, x.checkup.probeSeries.sequence(i, checkupReport))
	d.envelope.Checkup = padding[d.envelope.Size()+checkupOverhead:]
	if x.checkup.questions != nil {
		d.envelope.Checkup = bytes.Clone(d.envelope.Checkup)
		copy(d.envelope.Checkup, x.checkup.questions[i].Text)
	}
	x.post(d)
	if isRepeated {
		x.peers.routes.check(e)
		x.post(x.openProbe(to, x.checkup.probeSeries.sequence(i, checkupSmallProbe)))
	}
}

// isQuestion reports whether an envelope asks for a report that this node can give.
func (x *examiner) isQuestion(env *hearsayv1.Envelope) bool {
	isProbeOfThisNode := env.Probe == x.key && env.Sequence != 0
	return isProbeOfThisNode && len(env.Checkup) > checkupHeader && x.report != nil
}

// answer sends this node's report.
func (x *examiner) answer(from *sender) {
	room := min(from.envelope.Size(), x.cfg.DatagramBudget) - checkupHeader
	if report := x.report(x.now, from.envelope.Checkup, room); len(report) <= room {
		d := x.openAnswer(x.replyTo(from), from.envelope.Sequence)
		d.envelope.Checkup = report
		x.postTo(from, d)
	}
}

// handleAck stores the answer of a member.
func (x *examiner) handleAck(from *sender) {
	k := x.checkup
	i, question, ok := k.probeSeries.find(from.envelope.Ack)
	if !ok || from.entry == nil || len(from.envelope.Checkup) > x.cfg.DatagramBudget {
		return
	}
	switch a := &k.Answers[i]; {
	case a.ID != from.entry.ID() || a.HasAnswered: // from another node at the member's address, or a duplicate
	case question == checkupSmallProbe:
		a.ProbeAnswers++
	default:
		a.HasAnswered = true
		a.Report = bytes.Clone(from.envelope.Checkup)
		k.open--
		k.answeredAt = x.now
	}
}
