package membership

import (
	"math"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

// detector decides which members have failed. The Coordinator passes it probe outcomes, accusations and changed records. Its
// state for each member is a trackedMember (detect_tracking.go).
//
// A failed probe proves only that something between two nodes is broken, possibly the probing node. So a node gossips an
// accusation (a suspicion) only if a helper, a member asked to probe on its behalf, has failed too, or on hard evidence such
// as a closed port. If nobody responds at all, the node considers itself isolated (partition_isolation.go).
//
// After an accusation, a few members, the suspect's confirmers, probe it at once. Each accuser resends the accusations to
// the suspect once a period (probe interval), so that it can refute them by raising its incarnation. With a quorum of
// accusers, the suspect gets the verdict dead after Config.PauseTolerance, or later if it was slow before. Without a quorum,
// a node waits longer and needs one more failed probe of its own. internal/protocol/suspicion/rules.go has all these waits.
//
// Suspicions age only in periods in which this node received a response. A node that is cut off, starved or blocked
// therefore declares no death.
type detector struct {
	base
	// updates gossips accusations and verdicts.
	updates *broadcaster
	prober  *prober
	// sync requests the records of members whose refutation this node may have missed.
	sync *reconciler

	// sweep searches for members that have failed together (detect_sweep.go).
	sweep sweep
	// ports is the state for reports of closed ports (detect_closedport.go).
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

// probed acts on the outcome of a probe: it may accuse the member, declare it dead, or restart the age of its suspicion. It
// does nothing unless isOver is true, so that callers can pass the prober's results straight in.
func (d *detector) probed(o suspicion.Outcome, isOver bool) {
	if !isOver {
		return
	}
	d.health.Probed(o)
	if o.Acked {
		d.sweep.noteAck(o.Subject.Key)
	}
	e := d.livePeer(o.Subject.Key)
	if e == nil || !e.Is(o.Subject) {
		return // it refuted or restarted while the probe ran
	}
	d.recoverByProbe(e, &o)
	d.notePortState(e, &o)
	if o.IsConfirmedFailure() {
		d.rtt.EndBackOff()
		if !e.Accused() && o.HasSilentHelpers() { // the helpers may have failed too
			d.sweep.isWanted = true
		}
		d.accuse(e, o.Evidence())
	}
	switch w := d.trackedMembers.Find(e.Key()); {
	case w == nil || !w.isSuspect: // no suspicion to update
	case o.Acked: // the probe contained the accusations, and the suspect will refute
		w.isProbing = false
		w.isCounting = false
		w.ageInPeriods = 0
	case !o.IsConfirmedFailure(): // the fault may be this node's
	case w.ageInPeriods >= suspicion.LonePeriods(d.cfg.tolerancePeriods()):
		d.declare(e)
	default:
		w.isAccuser = true
		w.isProbing = false
	}
}

// mayAccuse reports whether this node may accuse members and declare them dead. It needs a record, which an observer lacks,
// and must not be publishing itself as dead.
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
	if e.AccuserCount() == 1 { // later accusers have already sent the accusations with their probes
		d.remind(e)
	}
}

// noteAccusation starts or advances a suspicion after a new accusation has entered the table. isOwn is true if this process
// made the accusation.
func (d *detector) noteAccusation(e *records.Entry, isOwn bool) {
	d.backlog.add(false)
	e.NoteSuspected(d.now)
	if !e.Live() {
		return
	}
	w := d.ensureTracked(e)
	if d.evidenceAgainst(e).IsCrashConfirmed() {
		d.awaitRefutation(w, e)
	}
	if w.isSuspect {
		if left, ok := d.periodsLeft(w, e); ok && left <= 0 {
			d.stepAt = d.now
		}
		return
	}
	w.isSuspect = true
	w.suspicionHiddenUntil = d.afterPeriods(hiddenPeriods)
	w.lateAt = d.now.Add(d.cfg.ProbeInterval/2 + 2*d.distanceWait(e))
	d.noteFailure(e)
	switch {
	case isOwn:
		w.isAccuser = true
	case d.peers.usesOverlay(): // the first period is for the members that have a connection to the suspect
		w.isProbing = d.peers.getsProbes(e)
	case d.evidenceAgainst(e).HardAccusers > 0: // more confirmers may probe, since probes do not queue at a closed port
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
	if to, ok := d.peers.route(e); ok && d.table.IsTrusted(e) {
		d.postAccusationsAndVerdict(d.newEnvelope(to), e)
	}
}

// noteEnvelope handles a sign of life from a known member. Suspects get no gossip, which would pile up at a paused process.
// A suspect that sends is running, so it is told of the accusations here, unless it has sent a probe, whose ack carries
// them.
func (d *detector) noteEnvelope(from *sender) {
	e := from.entry
	if !e.Live() {
		if e.Verdict() == hearsayv1.VerdictDead && d.trackingOf(e.Key()).heardDeadAt == 0 {
			d.ensureTracked(e).heardDeadAt = d.now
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
	needsAccusations := w.isSuspect && !w.isAnswered
	if needsAccusations && from.envelope.Probe == 0 && d.hasRecord() {
		w.isAnswered = true
		d.updates.greet(e)
	}
	if w.isPortClosed {
		d.retractClosedPorts()
	}
}

// isDeaf reports whether a member that was declared dead seems able to send but not to receive. This node answers its
// envelopes with the verdict, yet pendingPeriods after the first the member has not refuted.
func (c *core) isDeaf(key uint64) bool {
	at := c.trackingOf(key).heardDeadAt
	return at != 0 && at <= c.afterPeriods(-pendingPeriods)
}

// endPeriod ages the suspicions by the period that has ended, and probes or reminds the suspects.
func (d *detector) endPeriod() {
	report := d.prober.report
	d.health.EndPeriod(report)
	d.stepAt = d.now
	d.ports.checkedAddresses = nil
	d.expireHistory()
	d.stepRecovery()
	for i := range d.trackedMembers.Len() {
		w := d.trackedMembers.At(i)
		e := d.livePeer(w.Key)
		needsConfirmation := w.isPortClosed && !w.isSuspect
		if e != nil && needsConfirmation && report.HasAnswers() {
			d.probe(e) // other members respond, so a helper can confirm the failure
		}
		if !w.isSuspect || e == nil {
			continue
		}
		if w.isCounting && report.HasAnswers() {
			w.ageInPeriods++
		}
		w.isCounting = true
		w.isAnswered = false
		if w.ageInPeriods > 0 && !w.isAccuser {
			w.isProbing = !d.hasEnoughAccusers(e) &&
				(w.isProbing || suspicion.IsConfirmer(d.table, e, suspicion.Confirmers(w.ageInPeriods)))
		}
		// A lone accuser probes again before it declares a death. A node that has known of the
		// accusation for as long finds out by itself.
		if w.ageInPeriods >= suspicion.LonePeriods(d.cfg.tolerancePeriods()) {
			w.isProbing = true
		}
		if w.isProbing {
			d.probe(e)
		} else if w.isAccuser {
			d.remind(e) // the suspect may be reachable again without sending to this node
		}
	}
}

// evidenceAgainst summarises the evidence against a member for the rules in package suspicion. Proofs are accusations with hard
// evidence: a closed port, or another node at the member's address.
func (c *core) evidenceAgainst(e *records.Entry) suspicion.Case {
	var room [records.MaxAccusers]hearsayv1.Accusation
	proofs := countFunc(e.AppendAccusations(room[:0]), func(a hearsayv1.Accusation) bool {
		return a.Evidence == hearsayv1.EvidenceUnreachable || a.Evidence == hearsayv1.EvidenceWrongIdentity
	})
	return suspicion.Case{Accusers: e.AccuserCount(), Live: c.table.LiveCount(), HardAccusers: proofs, WasSlow: c.wasSlow(e)}
}

func (c *core) hasEnoughAccusers(e *records.Entry) bool {
	return c.evidenceAgainst(e).HasEnoughAccusers()
}

// periodsLeft returns how many probe intervals a suspect still has to refute; the number is negative if its verdict is
// overdue. ok is false unless the member is a suspect with a quorum of accusers.
func (d *detector) periodsLeft(w *trackedMember, e *records.Entry) (left int, ok bool) {
	if e == nil || !w.isSuspect {
		return 0, false
	}
	c := d.evidenceAgainst(e)
	return c.Patience(d.cfg.tolerancePeriods()) - w.ageInPeriods, c.HasEnoughAccusers()
}

// declareDue declares dead the suspects whose time to refute is over. If more verdicts are due soon, it waits, so that all
// are gossiped together and cause a single change of the view.
func (d *detector) declareDue() {
	var due []*records.Entry
	overdue, next := 0, math.MaxInt
	for i := range d.trackedMembers.Len() {
		e := d.livePeer(d.trackedMembers.At(i).Key)
		if left, ok := d.periodsLeft(d.trackedMembers.At(i), e); ok && left <= 0 {
			due = append(due, e)
			overdue = max(overdue, -left)
		} else if ok {
			next = min(next, left)
		}
	}
	if suspicion.AwaitsNext(overdue, next) {
		return
	}
	for _, e := range due {
		d.ensureTracked(e).ageInPeriods = 0 // restarts the wait in case mayAccuse prevents the verdict
		d.declare(e)
	}
}

// step declares the deaths that are due, clears expired deadlines, and drops members with nothing left to track. It returns
// when it is due again. Thousands of members are tracked when a large partition heals, so deadlines within one gossip
// interval are handled together.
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
		if w.deathDeferredUntil != 0 && d.now >= w.deathDeferredUntil && !w.isQueried {
			w.isQueried = true
			w.deathDeferredUntil = d.now.Add(d.cfg.GossipInterval)
			unrefuted = append(unrefuted, w.Key)
		}
		deadlines := [...]*Instant{
			&w.suspicionHiddenUntil, &w.availableUntil, &w.flapDampedUntil, &w.deathDeferredUntil,
			&w.briefUntil, &w.justReturnedUntil, &w.justRevivedUntil, &w.deafUntil,
		}
		for _, deadline := range deadlines {
			if *deadline > d.now {
				next = min(next, *deadline)
			} else if *deadline != 0 {
				*deadline = 0
				d.markForNextView(e)
			}
		}
		if w.deathDeferredUntil == 0 {
			w.isQueried = false
		}
	}
	d.sync.requestRecords(unrefuted)
	d.stepAt = max(next, d.now.Add(d.cfg.GossipInterval))
	return d.stepAt
}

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

// noteRecord must be called for each change of a member's record. It ends the suspicion if the member has refuted, restarted
// or died, and sets the deadlines that keep short-lived changes out of the view.
func (d *detector) noteRecord(e *records.Entry) {
	d.noteChange()
	d.backlog.add(!e.Status().Live())
	d.recoverByRecord(e)

	before, wasDeaf := d.trackingOf(e.Key()), d.isDeaf(e.Key())
	if w := d.trackedMembers.Find(e.Key()); w != nil {
		if w.Generation != e.Generation() { // a new process does not show that the old one was slow or deaf
			before.briefUntil = 0
			wasDeaf = false
		}
		switch {
		case w.Generation != e.Generation(), e.OwnStatus() == StatusDead && !e.Is(w.Subject): // restarted, or admits its death
			w.tracking = tracking{}
		case !e.Is(w.Subject): // it has refuted
			if w.isSuspect && d.now > w.lateAt {
				d.noteSlow(e)
			}
			w.suspect = suspect{}
			w.suspicionHiddenUntil = 0
			w.deathDeferredUntil = 0
			w.heardDeadAt = 0
			w.briefUntil = 0
			if d.view.status(e.ID()) == StatusSuspect {
				d.keepSuspect(w)
			}
		}
		if !e.Live() {
			w.suspect = suspect{}
			w.fallback = fallbackRoute{}
		}
		w.Subject = e.Subject()
	}

	if !e.Live() {
		if e.Verdict() == hearsayv1.VerdictDead && d.view.status(e.ID()).Live() {
			d.ensureTracked(e).briefUntil = d.afterPeriods(time.Duration(suspicion.BriefPeriods(d.cfg.tolerancePeriods())))
		}
		if d.isUnexpected(e, before.justReturnedUntil != 0 || before.deathDeferredUntil != 0) {
			w := d.ensureTracked(e)
			w.deathDeferredUntil = d.afterPeriods(pendingPeriods)
			w.isQueried = false
			d.remind(e)
		}
		return
	}
	wasCertain := before.deathDeferredUntil == 0 || e.OwnStatus() == StatusDead // the death was not hidden, or the member admits it
	wasBrieflyDead := before.briefUntil != 0 && wasCertain
	if wasBrieflyDead || d.hasMissedSuspicion(e) {
		d.noteSlow(e)
	}
	if wasDeaf {
		d.ensureTracked(e).deafUntil = d.afterPeriods(deafPeriods)
	}
	if d.hasJustReturned(e) {
		d.ensureTracked(e).justReturnedUntil = d.afterPeriods(returnedPeriods)
	}
	if e.Status().Live() && d.view.status(e.ID()) == StatusDead && !d.partition.ShowsAsDead(e.Key()) {
		d.ensureTracked(e).justRevivedUntil = d.afterPeriods(backPeriods)
	}
	if e.Accused() && e.SuspectedAt() == 0 { // the accusations have arrived before the record
		for _, accuser := range e.Accusers() {
			d.updates.broadcast(sendqueue.ID{Subject: e.Key(), Accuser: accuser}, 0, false)
		}
		d.noteAccusation(e, false)
	}
}

// hasJustReturned reports whether a changed record refutes a death, or is the first in which the member publishes itself as
// dead, as it does while it delays its return (own_selfstate.go).
func (d *detector) hasJustReturned(e *records.Entry) bool {
	if e.Incarnation() == 0 {
		return false
	}
	shown, isKnown := d.view.find(e.ID())
	isShownReturning := isKnown && shown.isReturning
	beginsReturn := e.OwnStatus() == StatusDead && !isShownReturning
	return e.VerdictChangedAt() == d.now || beginsReturn
}

// keepSuspect keeps a member Suspect in the view for a while after it has refuted, so that its status does not flap on a bad
// link.
func (d *detector) keepSuspect(w *trackedMember) {
	w.flapDampedUntil = d.afterPeriods(suspectPeriods)
	if w.Incarnation == 0 {
		w.flapDampedUntil = d.afterPeriods(firstSuspectPeriods)
	}
}

// isUnexpected reports whether a verdict comes without warning, so that the view should hide it while the member may still
// refute (tracking.deathDeferredUntil). A death is unexpected if the view shows the member live, and this node has suspected it
// for less than the pause tolerance, minus one probe interval for the delay of gossip. A removal is unexpected unless the
// member has announced that it leaves.
//
// If hasReturned is true, the member counts as live although the view may still show its last death. Otherwise this node
// would confirm a false verdict to the member (shownDeadFor), which would at once publish itself as dead again.
func (d *detector) isUnexpected(e *records.Entry, hasReturned bool) bool {
	countsAsLive := d.view.status(e.ID()).Live() || hasReturned
	if !countsAsLive || d.trackingOf(e.Key()).deathDeferredUntil != 0 {
		return false
	}
	if e.Verdict() == hearsayv1.VerdictRemoved {
		return e.OwnStatus() != StatusLeaving
	}
	since := e.SuspectedAt()
	return since == 0 || d.now.Sub(since) < d.cfg.PauseTolerance-d.cfg.ProbeInterval
}
