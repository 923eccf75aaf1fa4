package membership

import "time"

// pace slows the parts down while many nodes start. They ask it three questions: how long to wait (wait), whether they
// may contact a new peer (mayContact), and whether silence is evidence (isEvidence). Only the crowd, which computes the
// pace, uses its fields.
type pace struct {
	// now is the time of the current input, and period the probe interval.
	now    Instant
	period time.Duration
	// hasConnections: each new peer costs a handshake.
	hasConnections bool
	// isGrowing: nodes start in quick succession, which can go on for any time.
	isGrowing bool
	// isInCrowd: many nodes start at the same time. The last crowd lasts from crowdSince until crowdUntil.
	isInCrowd              bool
	crowdSince, crowdUntil Instant
	// isSparing: the crowd uses connections. A node then makes one handshake at a time, with up to greetingPause between.
	// A host without idle time gives a seed no more CPU than any other node, and QUIC repeats packets whose
	// acknowledgement is late. The pause keeps the hosts out of that state.
	isSparing     bool
	greetingPause time.Duration
	// isBackingOff: this node waits until a seed has let the crowd in. Handshakes take the seed long,
	// and longer if the others use the same processors. Each new member would also change the partners again.
	isBackingOff bool
	// busyUntil is busyPeriods after the last Join that found this node busy.
	busyUntil Instant
	// answerWait is how long an answer may take in a crowd.
	answerWait time.Duration
	// crowdPause is the time between two exchanges in a crowd. The longer the crowd lasts, the more starts one covers.
	crowdPause time.Duration
}

// waitKind is what a part waits for.
type waitKind uint8

const (
	forAnswer            waitKind = iota // before another member is asked about its table
	forState                             // before member state is requested again
	forFirstAck                          // before helpers are asked to probe a member that nobody accuses
	forAnyMember                         // before a joining node turns to its seeds again
	forBusySeed                          // before the node may contact other members
	forMoreStarts                        // before the start of a member is passed on
	betweenPushes                        // of new updates
	betweenRounds                        // of gossip
	betweenGreetings                     // of new neighbours
	betweenComparisons                   // from an answer to the next question for a digest
	betweenSeedQuestions                 // whether the seed is still busy
)

// While the cluster grows, the first answer to a probe may take growthTimeouts times the timeout, but growthPeriods at most.
const (
	growthTimeouts = 40
	growthPeriods  = 4
)

// wait returns how long to wait. In a calm cluster, that is the usual time.
func (p *pace) wait(kind waitKind, usual time.Duration) time.Duration {
	questionPause := p.greetingPause / 8
	switch {
	case kind == forAnswer && p.isInCrowd:
		return p.answerWait
	case kind == forState && p.isSparing:
		return max(usual, p.answerWait)
	case kind == forFirstAck && (p.isGrowing || p.isSparing):
		return min(growthTimeouts*usual, growthPeriods*p.period)
	case kind == forAnyMember && p.isSparing:
		return max(usual, 4*p.answerWait)
	case kind == forBusySeed && p.isBackingOff:
		return p.crowdUntil.Sub(p.now)
	case kind == forMoreStarts && p.isGrowing && !p.isInCrowd: // in a crowd, the pushes collect them
		return p.period
	case kind == betweenPushes && p.isInCrowd:
		return p.crowdPause
	case kind == betweenRounds && p.isGrowing && p.hasConnections:
		return max(usual, p.period/2)
	case kind == betweenGreetings && p.isSparing:
		return p.greetingPause
	case kind == betweenComparisons && p.isInCrowd:
		return max(min(usual+p.crowdPause, p.period), questionPause)
	case kind == betweenSeedQuestions && p.isBackingOff:
		return max(usual, questionPause)
	}
	return usual
}

// contactKind is whom a part wants to contact. As the load rises, the pace forbids one after the other.
type contactKind uint8

const (
	anyMember       contactKind = iota // as a matter of routine, whether it is a partner or not
	extraPeer                          // one that is no partner, for a special reason
	severalNewPeers                    // a new peer while the handshake with another may be under way
	othersThanSeed                     // anyone but the seed through which the node joins
)

// mayContact reports whether the node may contact such a peer now.
func (p *pace) mayContact(kind contactKind) bool {
	switch kind {
	case anyMember:
		return !p.hasConnections && !p.isGrowing && !p.isInCrowd
	case extraPeer:
		return !p.isInCrowd
	case severalNewPeers:
		return !p.isSparing
	default:
		return !p.isBackingOff
	}
}

// evidenceKind is what a part wants to conclude from an answer that is missing, late or different.
type evidenceKind uint8

const (
	ofFailure    evidenceKind = iota // a member, or the way to it, has failed
	ofDistance                       // a member is far away
	ofDivergence                     // tables differ by more than the updates that are on their way
	ofPoorLink                       // a link is lossy or slow
	ofOwnFault                       // this node is to blame for its own silence
)

// isEvidence reports whether silence is evidence of something. It is not if the load explains it.
func (p *pace) isEvidence(kind evidenceKind) bool {
	switch kind {
	case ofPoorLink:
		return !p.isInCrowd && !p.isGrowing
	case ofOwnFault:
		return p.now >= p.busyUntil
	default:
		return !p.isInCrowd
	}
}
