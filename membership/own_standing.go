package membership

import (
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

// selfState is what this node knows about its own death. Other members declare it dead with a verdict in its record,
// and it refutes that with a greater incarnation (SWIM §4.2). If their users have seen the death, they may have taken
// over its work. So its own users must see the death too, and the node must catch up before it is live again.
//
// An accusation says that a probe has failed. Enough of them become a verdict after the pause tolerance, 3 periods
// by default. A period is the probe interval. A dead member returns in these steps:
//
//  1. It receives the verdict. Each datagram to a dead member has it, and members probe the dead from time to time.
//  2. If nothing confirms the verdict, it asks some members, unless it knew a moment ago that it was live. Without a
//     confirmation, and if members reach it, it refutes at once. No user has seen a death then.
//  3. If no member reaches its endpoints, it is unreachable until a probe arrives. Otherwise a node with a wrong
//     address would return and die without end. Meanwhile it asks members to probe it (addressCheck).
//  4. It refutes, and is out for the returnDelay: half a period, or up to 120 periods if it flaps.
//  5. In the last half period, it compares its table and replicated state with those of other members. When one has
//     the same, or after five periods, it publishes Up, emits Returned, and is live.
//
// A node whose link loses most packets takes steps 4 and 5 without a verdict (linkCheck).
//
// Any member can forge a verdict. That costs a refutation, and the shortest delay if the member also claims that its
// users have seen the death. It can repeat that after each return (docs/reference/threat-model.md). Only what the node has observed itself
// causes a longer delay: no answers, or no probes. An accusation restarts such a delay, up to 120 periods after the
// death, and new endpoints shorten it.
type selfState uint8

const (
	// selfLive: the node knows of no verdict against it. An accusation may still wait for its refutation.
	selfLive selfState = iota
	// selfAsking: a verdict is not refuted yet, and the node asks members whether their users have seen the death.
	// It still publishes Up, and members keep the death pending meanwhile.
	selfAsking
	// selfUnreachable: the node is dead, and waits for a probe. It publishes Returning, which views show as Dead.
	selfUnreachable
	// selfReturning: the node has refuted, and its return delay runs. It publishes Returning.
	selfReturning
	selfStateCount
)

// trigger is an input of the standing.
type trigger uint8

const (
	onAccusation     trigger = iota // of the present incarnation
	onVerdict                       // of death, against the present incarnation
	onRefutedVerdict                // an earlier one, for which the node has not been out
	onRemoval                       // the node was removed, and has begun a new generation
	onFalseRecord                   // one that outranks the node's own, and is no death of a member that is Up
	onProbe                         // a member has reached the node at its endpoints
	onAnswersDue                    // the members that were asked have had a round trip to answer
	onLossyLink                     // the node's own link loses most packets
	onOneWayOutage                  // an outage has ended in which the link worked in one direction
	onNewEndpoints
	onNewGeneration
	onDelayEnding // the last half period of the delay has begun, and no member has agreed in it
	onCaughtUp    // the delay is over, and a member has agreed or five periods have passed
	triggerCount
)

// facts are the circumstances of a trigger.
type facts struct {
	// isShown: the sender of a verdict says that its users have seen the death. isExplained: no member has answered
	// this node for the pause tolerance, a short time ago. Each of the two confirms the verdict.
	isShown, isExplained bool
	// isReachable: members probably reach the node's endpoints. isChecking: it is too early to say that they do not.
	isReachable, isChecking bool
	// isAccused: an accusation or a verdict waits for its refutation.
	isAccused bool
	// wasJustLive: the node was certain within the pause tolerance that it is live. No member dies faster.
	wasJustLive bool
}

// actions is a set of the things that the node does in a transition. apply does them in this order.
type actions uint16

const (
	doStartDelay actions = 1 << iota
	doStartShortestDelay
	doExtendDelay
	doRestartDelay
	doPublishReturning
	doCheckAddress
	doAsk
	doAwaitAnswers
	doNoteLive
	doRefute
	doCatchUp
	doPublishUp
)

// next returns the standing after a trigger, and what the node must do. It has all transitions, and no side effect.
func (s selfState) next(on trigger, f facts) (selfState, actions) {
	isConfirmed := f.isShown || f.isExplained
	answer, delay := doCheckAddress, doStartShortestDelay
	if f.isReachable {
		answer = doRefute // a node that no member reaches is rightly accused
	}
	if f.isExplained && on != onRemoval {
		delay = doStartDelay
	}
	switch s {
	case selfLive:
		switch {
		case on == onAccusation, on == onVerdict && !isConfirmed && f.wasJustLive:
			// If the node asked each time, a member that repeats a forged verdict would keep it dead in all tables.
			return s, answer
		case on == onVerdict && !isConfirmed && f.isReachable:
			return selfAsking, doAsk | doAwaitAnswers
		case on == onVerdict && !isConfirmed:
			return selfAsking, doCheckAddress | doAsk | doAwaitAnswers
		case on == onVerdict && !f.isReachable:
			return selfUnreachable, doPublishReturning | doCheckAddress
		case on == onVerdict:
			return selfReturning, delay | doPublishReturning | doRefute
		case on == onLossyLink:
			return selfReturning, doStartDelay | doPublishReturning | doRefute
		case on == onRefutedVerdict && f.isShown, on == onRemoval && isConfirmed:
			return selfReturning, delay | doPublishReturning
		case on == onFalseRecord, on == onProbe && f.isAccused:
			return s, doRefute
		}
	case selfAsking:
		isDead := on == onVerdict && isConfirmed || on == onRefutedVerdict && f.isShown
		switch {
		case isDead && f.isReachable:
			return selfReturning, delay | doPublishReturning | doRefute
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
			return s, answer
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
			return s, answer
		case on == onFalseRecord, on == onProbe && f.isAccused:
			return s, doRefute
		case on == onNewEndpoints, on == onRemoval && f.isExplained:
			return s, doStartShortestDelay
		}
	}
	return s, 0
}

// apply gives a trigger to the standing, and does the actions. verdict is the record that caused the trigger, or nil.
// No other function changes the standing or starts the delay.
func (o *ownRecord) apply(on trigger, verdict *hearsayv1.NodeRecord) {
	var cause silence
	if verdict != nil {
		cause = o.silenceFor(verdict)
	}
	was := o.selfState
	var do actions
	o.selfState, do = was.next(on, facts{
		isShown: verdict != nil && verdict.GoneSeconds > 0, isExplained: cause.length > 0,
		isReachable: o.address.isReachable(), isChecking: o.address.isUndecided(o.askedAt),
		isAccused: o.neededIncarnation > 0, wasJustLive: o.now < o.surelyLiveUntil,
	})
	if do == 0 {
		return
	}
	if do&(doStartDelay|doStartShortestDelay) != 0 && cause.length > 0 {
		o.explainedAt = cause.beganAt()
	}
	switch {
	case do&doStartShortestDelay != 0, do&doStartDelay != 0 && o.isDeathExcusable():
		o.delay.beginShortest(o.now)
	case do&doStartDelay != 0 && was == selfUnreachable:
		o.delay.begin(o.now, silence{endedAt: o.absentSince})
	case do&doStartDelay != 0 && on == onLossyLink:
		o.delay.begin(o.now, silence{endedAt: o.now})
	case do&doStartDelay != 0:
		o.delay.begin(o.now, cause)
	case do&doExtendDelay != 0 && !o.isDeathExcusable():
		o.delay.extend(suspicion.FirstPenalty)
		o.delay.restart(o.now)
	case do&doRestartDelay != 0 && !o.delay.isShortest():
		o.delay.restart(o.now)
	}
	if do&doPublishReturning != 0 {
		o.beginAbsence(cause, verdict)
	}
	if do&doCheckAddress != 0 {
		o.address.start()
	}
	if do&doAsk != 0 {
		o.askMembers()
	}
	if do&doAwaitAnswers != 0 {
		o.answersDueAt = o.now.Add(min(max(o.retryDelay(), o.rtt.Timeout()), o.cfg.ProbeInterval/2))
	}
	if do&doNoteLive != 0 {
		o.surelyLiveUntil = o.now.Add(o.cfg.PauseTolerance)
	}
	if do&doRefute != 0 {
		o.refute()
	}
	if do&doCatchUp != 0 {
		o.agreement.catchUp()
	}
	if do&doPublishUp != 0 {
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
		o.link.tolerate()
	}
	if !o.link.keepsOut() && o.silences.takeOneWay(o.now) {
		o.apply(onOneWayOutage, nil)
	}
	agreedAt, isLossy := o.agreement.lastAgreedAt(), o.link.state == linkLossy
	if isLossy {
		o.absence = AbsencePacketLoss // also if a verdict has come first
	}
	next, hasEnded := o.delay.step(o.now, agreedAt, o.silences.isSilent(o.now) || isLossy, o.isJointReturn() || o.isNeeded())
	if hasEnded && !o.link.keepsOut() {
		o.apply(onCaughtUp, nil)
	} else if !isLossy && o.delay.mustCatchUp(o.now, agreedAt) {
		o.apply(onDelayEnding, nil)
	}
	if until, isNew := o.delay.announce(o.now); isNew {
		o.emit(ReturnDelayed{Until: wall.Add(until.Sub(o.now))})
	}
	return next
}
