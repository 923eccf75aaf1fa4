package membership

import (
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

// selfState is the state machine by which this node handles its own death.
//
// A member whose probe of this node fails gossips an accusation. After the pause tolerance, enough accusations become a
// verdict of death in this node's record. The node refutes both with a greater incarnation (SWIM §4.2). But if the views of
// other members have shown the death, their applications may have taken over its work. So its own application must see the
// death too, and the node must catch up before it is live again. It returns in these steps:
//
//  1. It receives the verdict. Each datagram to a dead member carries it, and members probe the dead from time to time.
//  2. If nothing confirms the verdict (facts.isConfirmed), it asks some members (selfAsking), unless it made sure a moment
//     ago that it is live. If there is still no confirmation, and members reach it, it just refutes. No application has
//     seen a death then.
//  3. If no member reaches its endpoints, it stays dead until a probe arrives (selfUnreachable). Otherwise a node with a wrong
//     address would return and die without end. Meanwhile it asks members to probe it (addressCheck).
//  4. It refutes, but stays dead in all views for the returnDelay (selfReturning). That is half a probe interval, or up to 120
//     intervals if it keeps dying.
//  5. In the last half interval, it compares its member table and member state with other members. When a member has the same
//     data, or after five intervals, it publishes Up, emits Returned, and is live.
//
// A node whose link loses most packets takes steps 4 and 5 without a verdict (linkCheck).
//
// Any member can forge a verdict. That costs a refutation, and the shortest delay if the forger also claims that its view
// has shown the death. It can repeat that after each return (docs/reference/security.md). Only a fault that the node
// has observed itself causes a longer delay. An accusation restarts such a delay, up to 120 intervals after the death, and
// new endpoints shorten it.
//
// selfState.next has the transitions, and ownRecord.apply carries them out.
type selfState uint8

const (
	// selfLive means that the node has accepted no death. An accusation may still wait for its refutation.
	selfLive selfState = iota
	// selfAsking means that the node holds back its refutation of a verdict, and asks members whether their views have shown the
	// death. It still publishes Up. Members hide an unexpected verdict from their views for long enough.
	selfAsking
	// selfUnreachable means that the node is dead, and waits for a probe. It publishes Returning, which views show as Dead.
	selfUnreachable
	// selfReturning means that the node has refuted, and its return delay runs. It publishes Returning.
	selfReturning
	selfStateCount
)

// trigger is an input of the state machine.
type trigger uint8

const (
	onAccusation     trigger = iota // the node's current incarnation is accused
	onVerdict                       // the node's current incarnation is declared dead
	onRefutedVerdict                // a verdict arrives again that the node has refuted without a return delay
	onRemoval                       // the node was removed, and has begun a new generation
	onFalseRecord                   // a copy of its record has too high an incarnation, or a verdict while it joins or leaves
	onProbe                         // a member has reached the node at its endpoints
	onAnswersDue                    // the members that were asked have had a round trip to respond
	onLossyLink                     // the node's own link loses most packets
	onOneWayOutage                  // an outage has ended in which the link worked in one direction
	onNewEndpoints                  // the driver has changed the node's endpoints
	onNewGeneration                 // the node has begun a generation, to which no earlier verdict applies
	onDelayEnding                   // the last half probe interval of the delay has begun, and the node has not caught up in it
	onCaughtUp                      // the delay is over, and step 5 is done
	triggerCount                    // the number of triggers
)

// facts are the circumstances of a trigger.
type facts struct {
	// isShown is true if the sender of the verdict says that its view has shown this node as dead.
	isShown bool
	// isExplained is true if this node has recently had no response for the pause tolerance, which explains the verdict.
	isExplained bool
	// isReachable is true if members probably reach the node's endpoints.
	isReachable bool
	// isChecking is true while the check of the endpoints may still succeed.
	isChecking bool
	// isAccused is true if an accusation or a verdict waits for its refutation.
	isAccused bool
	// wasJustLive is true if the node made sure within the pause tolerance that it is live. No real death comes that soon.
	wasJustLive bool
}

// isConfirmed reports whether the node must assume that applications have seen its death.
func (f facts) isConfirmed() bool { return f.isShown || f.isExplained }

// defence returns the reaction to an accusation. A node that no member reaches is rightly accused, and does not refute yet.
func (f facts) defence() actions {
	if f.isReachable {
		return doRefute
	}
	return doCheckAddress
}

// delay returns the action that starts the return delay after a verdict.
func (f facts) delay() actions {
	if f.isExplained {
		return doStartDelay
	}
	return doStartShortestDelay
}

// actions is a set of the things that the node does in a transition. apply does them in this order.
type actions uint16

const (
	doStartDelay         actions = 1 << iota // start a return delay that grows if the node keeps dying
	doStartShortestDelay                     // start a return delay that is only for catching up
	doExtendDelay                            // make the delay as long as after a repeated death
	doRestartDelay                           // let a long delay run from now
	doPublishReturning                       // have all views show the node as dead
	doCheckAddress                           // ask members to probe the node's endpoints
	doAsk                                    // ask members whether their views have shown the death
	doAwaitAnswers                           // schedule onAnswersDue
	doNoteLive                               // make facts.wasJustLive true for the pause tolerance
	doRefute                                 // publish a greater incarnation
	doCatchUp                                // compare tables with other members
	doPublishUp                              // have all views show the node as live, and emit Returned
)

// has reports whether the set contains any of the wanted actions.
func (a actions) has(wanted actions) bool { return a&wanted != 0 }

// next returns the state after a trigger, and what the node must do. It has no side effect. The first case that matches applies,
// and a trigger without a case changes nothing.
func (s selfState) next(on trigger, f facts) (selfState, actions) {
	isConfirmed := f.isConfirmed()
	switch s {
	case selfLive:
		switch {
		case on == onAccusation, on == onVerdict && !isConfirmed && f.wasJustLive:
			// If the node asked each time, a member that repeats a forged verdict would keep it dead in all tables.
			return s, f.defence()
		case on == onVerdict && !isConfirmed && f.isReachable:
			return selfAsking, doAsk | doAwaitAnswers
		case on == onVerdict && !isConfirmed:
			return selfAsking, doCheckAddress | doAsk | doAwaitAnswers
		case on == onVerdict && !f.isReachable:
			return selfUnreachable, doPublishReturning | doCheckAddress
		case on == onVerdict:
			return selfReturning, f.delay() | doPublishReturning | doRefute
		case on == onLossyLink:
			return selfReturning, doStartDelay | doPublishReturning | doRefute
		case on == onRemoval && isConfirmed:
			return selfReturning, doStartShortestDelay | doPublishReturning
		case on == onRefutedVerdict && f.isShown:
			return selfReturning, f.delay() | doPublishReturning
		case on == onFalseRecord, on == onProbe && f.isAccused:
			return s, doRefute
		}
	case selfAsking:
		isNewDeath := on == onVerdict && isConfirmed
		isEarlierDeath := on == onRefutedVerdict && f.isShown
		isDead := isNewDeath || isEarlierDeath
		switch {
		case isDead && f.isReachable:
			return selfReturning, f.delay() | doPublishReturning | doRefute
		case on == onAnswersDue && f.isReachable:
			return selfLive, doNoteLive | doRefute
		case on == onAnswersDue && f.isChecking: // members do not probe the dead, so missing probes prove nothing yet
			return s, doCheckAddress | doAwaitAnswers
		case on == onAnswersDue, isDead:
			return selfUnreachable, doPublishReturning | doCheckAddress
		case on == onAccusation && !f.isReachable:
			return s, doCheckAddress
		case on == onAccusation, on == onFalseRecord:
			return selfLive, doRefute
		case on == onNewGeneration:
			return selfLive, 0
		}
	case selfUnreachable:
		switch on {
		case onProbe:
			return selfReturning, doStartDelay | doRefute
		case onAccusation, onVerdict:
			return s, f.defence()
		case onFalseRecord:
			return s, doRefute
		}
	case selfReturning:
		switch {
		case on == onCaughtUp:
			return selfLive, doNoteLive | doPublishUp
		case on == onOneWayOutage:
			return s, doExtendDelay
		case on == onDelayEnding:
			return s, doCatchUp
		case on == onVerdict && !f.isReachable:
			return selfUnreachable, doPublishReturning | doCheckAddress
		case on == onVerdict && f.isExplained:
			return s, doStartDelay | doRefute
		case on == onAccusation && f.isReachable:
			return s, doRestartDelay | doRefute
		case on == onAccusation, on == onVerdict:
			return s, f.defence()
		case on == onFalseRecord, on == onProbe && f.isAccused:
			return s, doRefute
		case on == onNewEndpoints, on == onRemoval && f.isExplained:
			return s, doStartShortestDelay
		}
	}
	return s, 0
}

// apply gives a trigger to the state machine, and carries out the actions. verdict is the record that caused the trigger, or nil.
// No other function changes core.selfState or starts the return delay.
func (o *ownRecord) apply(on trigger, verdict *hearsayv1.NodeRecord) {
	var cause silence
	if verdict != nil {
		cause = o.silenceFor(verdict)
	}
	was := o.selfState
	var do actions
	o.selfState, do = was.next(on, facts{
		isShown:     verdict != nil && verdict.GoneSeconds > 0,
		isExplained: cause.length > 0,
		isReachable: o.address.isReachable(),
		isChecking:  o.address.isUndecided(o.askedAt),
		isAccused:   o.neededIncarnation > 0,
		wasJustLive: o.now < o.surelyLiveUntil,
	})
	if do == 0 {
		return
	}
	if do.has(doStartDelay|doStartShortestDelay) && cause.length > 0 {
		o.explainedAt = cause.beganAt()
	}
	switch {
	case do.has(doStartShortestDelay), do.has(doStartDelay) && o.isDeathExcusable():
		o.delay.beginShortest(o.now)
	case do.has(doStartDelay) && was == selfUnreachable:
		// In this case and the next, responses kept arriving. A silence of length 0 only dates the fault.
		o.delay.begin(o.now, silence{endedAt: o.absentSince})
	case do.has(doStartDelay) && on == onLossyLink:
		o.delay.begin(o.now, silence{endedAt: o.now})
	case do.has(doStartDelay):
		o.delay.begin(o.now, cause)
	case do.has(doExtendDelay) && !o.isDeathExcusable():
		o.delay.extend(suspicion.FirstPenalty)
		o.delay.restart(o.now)
	case do.has(doRestartDelay) && !o.delay.isShortest():
		o.delay.restart(o.now)
	}
	if do.has(doPublishReturning) {
		o.beginAbsence(cause, verdict)
	}
	if do.has(doCheckAddress) {
		o.address.start()
	}
	if do.has(doAsk) {
		o.askMembers()
	}
	if do.has(doAwaitAnswers) {
		o.answersDueAt = o.now.Add(min(max(o.retryDelay(), o.rtt.Timeout()), o.cfg.ProbeInterval/2))
	}
	if do.has(doNoteLive) {
		o.surelyLiveUntil = o.now.Add(o.cfg.PauseTolerance)
	}
	if do.has(doRefute) {
		o.refute()
	}
	if do.has(doCatchUp) {
		o.agreement.catchUp()
	}
	if do.has(doPublishUp) {
		o.endAbsence()
	}
}

// stepSelfState applies the triggers that depend on time. It returns the time of the next call.
func (o *ownRecord) stepSelfState(wall time.Time) Instant {
	if o.selfState == selfAsking && o.now >= o.answersDueAt {
		o.apply(onAnswersDue, nil)
	}
	if o.selfState == selfAsking {
		return o.answersDueAt
	}
	if o.selfState == selfLive && o.stage == stageUp && o.link.state == linkLossy {
		o.requireRefutation(o.table.Self().Incarnation(), onLossyLink, nil)
	}
	if o.selfState != selfReturning || o.stage != stageUp {
		return Never
	}
	if o.isNeeded() {
		// The cluster cannot do without this node, so it returns even with a lossy link.
		o.link.tolerate()
	}
	if !o.link.blocksReturn() {
		if o.silences.takeOneWay(o.now) {
			o.apply(onOneWayOutage, nil)
		}
	}
	agreedAt, isLossy := o.agreement.agreedAt, o.link.state == linkLossy
	if isLossy {
		o.absence = AbsencePacketLoss // name the real cause, even if the absence began with a verdict
	}
	isFaulty := o.silences.isSilent(o.now) || isLossy
	// In a joint return, many members come back together, so the fault was the network's.
	isWaived := o.isJointReturn() || o.isNeeded()
	next, hasEnded := o.delay.step(o.now, agreedAt, isFaulty, isWaived)
	if hasEnded && !o.link.blocksReturn() {
		o.apply(onCaughtUp, nil)
	} else if !isLossy && o.delay.mustCatchUp(o.now, agreedAt) {
		o.apply(onDelayEnding, nil)
	}
	until, isNew := o.delay.announce(o.now)
	if isNew {
		o.emit(ReturnDelayed{Until: wall.Add(until.Sub(o.now))})
	}
	return next
}
