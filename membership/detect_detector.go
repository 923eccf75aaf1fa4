package membership

import (
	"math"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

// detector decides which members have failed, and watches each member until its status is certain again.
//
// A failed probe proves only that something between two nodes is broken, and that can be the prober
// itself. So a node accuses only if a helper failed too, or if the evidence is hard. If nothing answers,
// the node blames itself (isolation).
//
// After an accusation, the suspect's confirmers probe it at once, and each accuser reminds it once a
// period. With a quorum of accusers, it is dead after the pause tolerance, or later if it has a history of being slow.
// Without one, a node waits longer and then needs one more failed probe of its own. internal/protocol/suspicion/rules.go has all
// these waits.
//
// Suspicions age in periods in which the node received an answer. A node that is cut off, starved or
// blocked therefore declares no death.
type detector struct {
	base
	updates *broadcaster
	prober  *prober
	sync    *reconciler

	sweep sweep
	ports closedPorts
	// greetingSequence is the sequence number of all requests of greetThroughHelper in one recovery, or 0 before the first.
	greetingSequence uint32
	// stepAt is the next time at which step has work.
	stepAt Instant
}

// probe probes a member at once, in addition to the regular probes.
func (d *detector) probe(e *records.Entry) {
	if e.Live() && d.hasRecord() {
		d.probed(d.prober.start(e))
	}
}

// probed handles the outcome of a probe, if the probe is over.
func (d *detector) probed(o suspicion.Outcome, isOver bool) {
	if !isOver {
		return
	}
	d.health.Probed(o)
	if o.Acked {
		d.sweep.noteAck(o.Subject.Key)
	}
	e := d.member(o.Subject.Key)
	if e == nil || !e.Is(o.Subject) {
		return // it refuted or restarted while the probe ran
	}
	d.recoverByProbe(e, &o)
	d.notePortState(e, &o)
	if o.IsConfirmedFailure() {
		d.rtt.EndBackOff()
		d.sweep.isWanted = d.sweep.isWanted || !e.Accused() && o.HasSilentHelpers()
		d.accuse(e, o.Evidence())
	}
	switch w := d.trackedMembers.Find(e.Key()); {
	case w == nil || !w.isSuspect:
	case o.Acked: // the probe contained the accusations, and the suspect will refute
		w.isProbing, w.isCounting, w.periods = false, false, 0
	case !o.IsConfirmedFailure():
	case w.periods >= suspicion.LonePeriods(d.cfg.tolerancePeriods()):
		d.declare(e)
	default:
		w.isAccuser, w.isProbing = true, false
	}
}

// mayAccuse reports whether the node may accuse members and declare them dead. An observer may
// not, nor a node that is out after its own death.
func (d *detector) mayAccuse() bool {
	return d.hasRecord() && d.table.Self().OwnStatus() != StatusDead
}

// accuse accuses a member in its present generation and incarnation.
func (d *detector) accuse(e *records.Entry, evidence hearsayv1.Evidence) {
	if !d.mayAccuse() {
		return
	}
	a := hearsayv1.Accusation{
		Subject: e.Key(), Generation: uint64(e.Generation()), Incarnation: uint32(e.Incarnation()),
		Accuser: d.key, Evidence: evidence,
	}
	if d.isSurplus(&a) {
		return
	}
	if _, outcome, err := d.table.MergeAccusation(d.now, &a); err != nil || !outcome.Has(records.Changed) {
		return
	}
	d.stats.Accusations++
	d.updates.broadcast(sendqueue.ID{Subject: e.Key(), Accuser: d.key}, 0, false)
	d.noteAccusation(e, true)
	if e.AccuserCount() == 1 { // the probes of confirmers have told it
		d.remind(e)
	}
}

// noteAccusation handles a new accusation in the table. Own accusations are those that this node has made in
// its present generation.
func (d *detector) noteAccusation(e *records.Entry, isOwn bool) {
	d.backlog.add(false)
	e.NoteSuspected(d.now)
	if !e.Live() {
		return
	}
	w := d.track(e)
	if d.caseOf(e).IsProven() {
		d.awaitRefutation(w, e)
	}
	if w.isSuspect {
		if left, ok := d.periodsLeft(w, e); ok && left <= 0 {
			d.stepAt = d.now
		}
		return
	}
	w.isSuspect, w.hiddenUntil = true, d.afterPeriods(hiddenPeriods)
	w.lateAt = d.now.Add(d.cfg.ProbeInterval/2 + 2*d.distanceWait(e))
	d.noteFailure(e)
	switch {
	case isOwn:
		w.isAccuser = true
	case d.peers.usesOverlay(): // the first period is for the members that have a connection to the suspect
		w.isProbing = d.peers.getsProbes(e)
	case d.caseOf(e).Proofs > 0: // nothing piles up at a closed port
		w.isProbing = suspicion.IsConfirmer(d.table, e, suspicion.Confirmers(1))
	default:
		w.isProbing = suspicion.IsConfirmer(d.table, e, suspicion.Confirmers(0))
	}
	if w.isProbing {
		d.probe(e)
	}
}

// remind sends a member the accusations and the verdict against it, so that it can refute.
func (d *detector) remind(e *records.Entry) {
	if to, ok := d.peers.route(e); ok && !d.table.IsDoubted(e) {
		d.postAccusationsAndVerdict(d.open(to), e)
	}
}

// noteEnvelope handles an envelope of a member in the incarnation that the table has. A suspect gets no gossip, which would
// pile up if it is paused. One that sends is running, so it learns of its accusations here, or from the ack of its probe.
func (d *detector) noteEnvelope(from *sender) {
	e := from.entry
	if !e.Live() {
		if e.Verdict() == hearsayv1.VerdictDead && d.tracked(e.Key()).heardDeadAt == 0 {
			d.track(e).heardDeadAt = d.now
		}
		return
	}
	if d.wasOnlyPeerSlow() {
		d.noteSlow(e)
	}
	d.noteContact()
	d.recoverBySender(from)
	w := d.trackedMembers.Find(e.Key())
	if w == nil {
		return
	}
	if w.isSuspect && !w.isAnswered && from.envelope.Probe == 0 && d.hasRecord() {
		w.isAnswered = true
		d.updates.greet(e)
	}
	if w.isPortClosed {
		d.noteRunning()
	}
}

// rememberDeafness is for a member that was deaf until it refuted.
func (d *detector) rememberDeafness(e *records.Entry) {
	d.track(e).deafUntil = d.afterPeriods(deafPeriods)
}

// isDeaf reports whether a dead member sends to this node, and does not receive the verdict with which that is answered.
func (c *core) isDeaf(key uint64) bool {
	at := c.tracked(key).heardDeadAt
	return at != 0 && at <= c.afterPeriods(-pendingPeriods)
}

// endPeriod ages the suspicions by the period that has ended, and probes or reminds the suspects.
func (d *detector) endPeriod() {
	report := d.prober.report
	d.health.EndPeriod(report)
	d.stepAt, d.ports.noticed = d.now, nil
	d.expireHistory()
	d.stepRecovery()
	for i := range d.trackedMembers.Len() {
		w := d.trackedMembers.At(i)
		e := d.member(w.Key)
		if e != nil && w.isPortClosed && !w.isSuspect && report.HasAnswers() {
			d.probe(e) // now there is a helper
		}
		if !w.isSuspect || e == nil {
			continue
		}
		if w.isCounting && report.HasAnswers() {
			w.periods++
		}
		w.isCounting, w.isAnswered = true, false
		if w.periods > 0 && !w.isAccuser {
			w.isProbing = !d.hasQuorum(e) && (w.isProbing || suspicion.IsConfirmer(d.table, e, suspicion.Confirmers(w.periods)))
		}
		// A lone accuser probes again before it declares a death. A node that has known of the
		// accusation for as long finds out by itself.
		w.isProbing = w.isProbing || w.periods >= suspicion.LonePeriods(d.cfg.tolerancePeriods())
		if w.isProbing {
			d.probe(e)
		} else if w.isAccuser {
			d.remind(e) // the suspect may be reachable again without sending to this node
		}
	}
}

// caseOf returns what the node knows against a member.
func (c *core) caseOf(e *records.Entry) suspicion.Case {
	var room [records.MaxAccusers]hearsayv1.Accusation
	proofs := countFunc(e.AppendAccusations(room[:0]), func(a hearsayv1.Accusation) bool {
		return a.Evidence == hearsayv1.EvidenceUnreachable || a.Evidence == hearsayv1.EvidenceWrongIdentity
	})
	return suspicion.Case{Accusers: e.AccuserCount(), Live: c.table.LiveCount(), Proofs: proofs, WasSlow: c.wasSlow(e)}
}

// hasQuorum reports whether a member has enough accusers.
func (c *core) hasQuorum(e *records.Entry) bool { return c.caseOf(e).HasQuorum() }

// periodsLeft returns the time that a suspect still has to refute, which is negative if its verdict is overdue. ok is false
// without a quorum.
func (d *detector) periodsLeft(w *trackedMember, e *records.Entry) (left int, ok bool) {
	if e == nil || !w.isSuspect {
		return 0, false
	}
	c := d.caseOf(e)
	return c.Patience(d.cfg.tolerancePeriods()) - w.periods, c.HasQuorum()
}

// declareDue declares the suspects dead that have had their time. If the next verdicts are close, it waits for these, so
// that all travel together and make one view.
func (d *detector) declareDue() {
	var due []*records.Entry
	overdue, next := 0, math.MaxInt
	for i := range d.trackedMembers.Len() {
		e := d.member(d.trackedMembers.At(i).Key)
		if left, ok := d.periodsLeft(d.trackedMembers.At(i), e); ok && left <= 0 {
			due, overdue = append(due, e), max(overdue, -left)
		} else if ok {
			next = min(next, left)
		}
	}
	if suspicion.AwaitsNext(overdue, next) {
		return
	}
	for _, e := range due {
		d.track(e).periods = 0 // a node that may not declare begins again
		d.declare(e)
	}
}

// step declares the deaths that are due, ends the deadlines that have passed, and removes empty watches. It
// returns the time of the next call. Thousands of members are watched when the split of a large cluster heals, so
// deadlines within a gossip interval end together.
func (d *detector) step() Instant {
	if d.now < d.stepAt {
		return d.stepAt
	}
	d.declareDue()
	next := Never
	var unrefuted []uint64
	for i := d.trackedMembers.Len() - 1; i >= 0; i-- {
		w := d.trackedMembers.At(i)
		e := d.table.Lookup(w.Key)
		if e == nil || w.tracking == (tracking{}) {
			d.trackedMembers.Remove(w.Key)
			continue
		}
		if w.pendingUntil != 0 && d.now >= w.pendingUntil && !w.isQueried {
			w.isQueried, w.pendingUntil = true, d.now.Add(d.cfg.GossipInterval)
			unrefuted = append(unrefuted, w.Key)
		}
		for _, deadline := range [...]*Instant{&w.hiddenUntil, &w.routedUntil, &w.suspectUntil, &w.pendingUntil, &w.briefUntil, &w.returnedUntil, &w.backUntil, &w.deafUntil} {
			if *deadline > d.now {
				next = min(next, *deadline)
			} else if *deadline != 0 {
				*deadline = 0
				d.recompute(e)
			}
		}
		w.isQueried = w.isQueried && w.pendingUntil != 0
	}
	d.sync.requestRecords(unrefuted)
	d.stepAt = max(next, d.now.Add(d.cfg.GossipInterval))
	return d.stepAt
}

// declare declares a member dead.
func (d *detector) declare(e *records.Entry) {
	if d.mayAccuse() && d.publishVerdict(e, hearsayv1.VerdictDead) {
		d.stats.Declared++
	}
}

// publishVerdict adds a verdict to the record of a member, and reports whether it is new.
func (d *detector) publishVerdict(e *records.Entry, verdict hearsayv1.Verdict) bool {
	if outcome, err := d.table.MergeVerdict(d.now, e.Subject(), verdict); err != nil || !outcome.Has(records.Changed) {
		return false
	}
	d.noteRecord(e)
	d.updates.broadcast(sendqueue.ID{Subject: e.Key()}, 0, false)
	return true
}

// noteRecord updates the watch of a member whose record has changed. Each such change comes here. The view, the
// neighbours and the order of probes read it from the table when they need it.
func (d *detector) noteRecord(e *records.Entry) {
	d.noteChange()
	d.backlog.add(!e.Status().Live())
	d.recoverByRecord(e)

	before, wasDeaf := d.tracked(e.Key()), d.isDeaf(e.Key())
	if w := d.trackedMembers.Find(e.Key()); w != nil {
		if w.Generation != e.Generation() { // a restart is no return
			before.briefUntil, wasDeaf = 0, false
		}
		switch {
		case w.Generation != e.Generation(), e.OwnStatus() == StatusDead && !e.Is(w.Subject): // it begins anew
			w.tracking = tracking{}
		case !e.Is(w.Subject): // it has refuted
			if w.isSuspect && d.now > w.lateAt {
				d.noteSlow(e)
			}
			w.suspect, w.hiddenUntil, w.pendingUntil = suspect{}, 0, 0
			w.heardDeadAt, w.briefUntil = 0, 0
			if d.view.status(e.ID()) == StatusSuspect {
				d.keepSuspect(w)
			}
		}
		if !e.Live() {
			w.suspect, w.fallback = suspect{}, fallbackRoute{}
		}
		w.Subject = e.Subject()
	}

	if !e.Live() {
		if e.Verdict() == hearsayv1.VerdictDead && d.view.status(e.ID()).Live() {
			d.track(e).briefUntil = d.afterPeriods(time.Duration(suspicion.BriefPeriods(d.cfg.tolerancePeriods())))
		}
		if d.isUnexpected(e, before.returnedUntil != 0 || before.pendingUntil != 0) {
			w := d.track(e)
			w.pendingUntil, w.isQueried = d.afterPeriods(pendingPeriods), false
			d.remind(e)
		}
		return
	}
	wasCertain := before.pendingUntil == 0 || e.OwnStatus() == StatusDead // a member that has stepped out admits its death
	if before.briefUntil != 0 && wasCertain || d.hasMissedSuspicion(e) {
		d.noteSlow(e)
	}
	if wasDeaf {
		d.rememberDeafness(e)
	}
	if d.hasJustReturned(e) {
		d.track(e).returnedUntil = d.afterPeriods(returnedPeriods)
	}
	if e.Status().Live() && d.view.status(e.ID()) == StatusDead && !d.partition.ShowsAsDead(e.Key()) {
		d.track(e).backUntil = d.afterPeriods(backPeriods)
	}
	if e.Accused() && e.SuspectedAt() == 0 { // the accusations have arrived before the record
		for _, accuser := range e.Accusers() {
			d.updates.broadcast(sendqueue.ID{Subject: e.Key(), Accuser: accuser}, 0, false)
		}
		d.noteAccusation(e, false)
	}
}

// hasJustReturned reports whether a changed record refutes a death, or is the first to say that its member is out.
func (d *detector) hasJustReturned(e *records.Entry) bool {
	if e.Incarnation() == 0 {
		return false
	}
	shown, isKnown := d.view.find(e.ID())
	return e.VerdictChangedAt() == d.now || e.OwnStatus() == StatusDead && !(isKnown && shown.isReturning)
}

// keepSuspect sets the deadline against flapping, when a member refutes that users see as Suspect.
func (d *detector) keepSuspect(w *trackedMember) {
	w.suspectUntil = d.afterPeriods(suspectPeriods)
	if w.Incarnation == 0 {
		w.suspectUntil = d.afterPeriods(firstSuspectPeriods)
	}
}

// isUnexpected reports whether the death of a member becomes pending: users see it live, and this node has known
// of an accusation for less than the duration of a suspicion. One period of tolerance allows for the delay between
// nodes. A removal is unexpected unless the member has announced that it leaves.
//
// A member that has just returned counts as live, although users may still see its last death. Otherwise this node
// would confirm a false verdict to it (shownDeadFor), and it would be out again at once.
func (d *detector) isUnexpected(e *records.Entry, hasReturned bool) bool {
	if !d.view.status(e.ID()).Live() && !hasReturned || d.tracked(e.Key()).pendingUntil != 0 {
		return false
	}
	if e.Verdict() == hearsayv1.VerdictRemoved {
		return e.OwnStatus() != StatusLeaving
	}
	since := e.SuspectedAt()
	return since == 0 || d.now.Sub(since) < d.cfg.PauseTolerance-d.cfg.ProbeInterval
}
