package pace

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// Config has the settings of the node that a Pace needs.
type Config struct {
	// ProbeInterval is the time between two probes of the failure detector.
	ProbeInterval time.Duration
	// GossipInterval is the time between two gossip rounds.
	GossipInterval time.Duration
	// HasConnections is true if the transport needs a handshake with each new peer.
	HasConnections bool
}

// Pace is one node's estimate of the load that starting nodes cause. It is not safe for concurrent use.
type Pace struct {
	cfg Config
	// liveMembers returns the current size of the cluster, including this node.
	liveMembers func() int
	// now is the time that Advance was given last.
	now records.Instant

	// starts counts the nodes that have started since startsSince.
	starts int
	// startsSince is the beginning of the counting window, which is one probe interval long.
	startsSince records.Instant
	// lastStartAt is when the last start was counted.
	lastStartAt records.Instant
	// growsUntil is the time until which the cluster counts as growing.
	growsUntil records.Instant
	// mass is the current mass start, or else the last one. It is zero before the first.
	mass massStart
	// seed is the load on this node as the seed of others.
	seed seedLoad
	// missedDeadlineAt is when this node last woke up too late for a timer, or 0.
	missedDeadlineAt records.Instant
}

// New returns the pace of a node in a calm cluster. liveMembers must return the current number of live members.
func New(cfg Config, liveMembers func() int) Pace { return Pace{cfg: cfg, liveMembers: liveMembers} }

// Advance sets the current time, which must not fall. Call it at the start of each input of the protocol.
func (p *Pace) Advance(now records.Instant) { p.now = now }

// afterPeriods returns the time that is count probe intervals from now. A negative count gives a time in the past.
func (p *Pace) afterPeriods(count time.Duration) records.Instant {
	return p.now.Add(count * p.cfg.ProbeInterval)
}

// InMassStart reports whether a mass start is in progress.
func (p *Pace) InMassStart() bool { return p.now < p.mass.until }

// MassStartSince returns the time at which the current or last mass start began.
func (p *Pace) MassStartSince() records.Instant { return p.mass.since }

func (p *Pace) isGrowing() bool { return p.now < p.growsUntil }

// expectsStarts reports whether a node has started within the last probe interval. A mass start lasts longer, to excuse late
// answers, but then has no new members for which updates should wait.
func (p *Pace) expectsStarts() bool { return p.lastStartAt > p.afterPeriods(-1) }

// limitsHandshakes reports whether the node is in a mass start over connections.
func (p *Pace) limitsHandshakes() bool { return p.InMassStart() && p.cfg.HasConnections }

// isBackingOff reports whether the node waits until a busy seed has admitted all new nodes. The seed's handshakes take longer if
// other nodes use the same processors, and each further member would change this node's partners anyway.
func (p *Pace) isBackingOff() bool {
	return p.limitsHandshakes() && p.mass.busySeed != 0 && !p.IsBusy()
}

// WaitKind is what the caller of Wait waits for.
type WaitKind uint8

// The kinds of wait.
const (
	ForAnswer            WaitKind = iota // for a member's answer about its member table, before another member is asked
	ForState                             // for requested member state, before it is requested again
	ForFirstAck                          // for the ack of an unsuspected member, before it is probed indirectly
	ForAnyMember                         // for a message from any member, before a joining node contacts its seeds again
	ForBusySeed                          // for the end of backing off
	ForMoreStarts                        // for further new members, so that one datagram can announce several
	BetweenPushes                        // between two immediate sends of new updates
	BetweenRounds                        // between two gossip rounds
	BetweenGreetings                     // between the greetings of two future partners
	BetweenComparisons                   // from one member's answer about its member table until the next member is asked
	BetweenSeedQuestions                 // between two probes that ask a seed whether it is still busy
)

const (
	// growthTimeouts multiplies the probe timeout while the cluster grows.
	growthTimeouts = 40
	// MaxWaitPeriods limits the lengthened wait for one answer.
	MaxWaitPeriods = 4
	// pausesPerDelay is the pause between two greetings, as a multiple of the time by which answers are late.
	pausesPerDelay = 20
	// MaxPausePeriods limits the pause between two greetings.
	MaxPausePeriods = 10
)

// Wait returns how long to wait. usual is the caller's wait in a calm cluster.
func (p *Pace) Wait(kind WaitKind, usual time.Duration) time.Duration {
	period := p.cfg.ProbeInterval
	expectsLateAcks := p.isGrowing() || p.limitsHandshakes()
	switch {
	case kind == ForAnswer && p.InMassStart():
		return p.answerWait()
	case kind == ForState && p.limitsHandshakes():
		return max(usual, p.answerWait())
	case kind == ForFirstAck && expectsLateAcks:
		return min(growthTimeouts*usual, MaxWaitPeriods*period)
	case kind == ForAnyMember && p.limitsHandshakes():
		return max(usual, 4*p.answerWait())
	case kind == ForBusySeed && p.isBackingOff():
		return p.mass.until.Sub(p.now)
	case kind == ForMoreStarts && p.isGrowing() && !p.InMassStart(): // in a mass start, BetweenPushes does the batching
		return period
	case kind == BetweenPushes && p.InMassStart() && p.expectsStarts():
		return p.batchPause()
	case kind == BetweenRounds && p.isGrowing() && p.cfg.HasConnections:
		return max(usual, period/2)
	case kind == BetweenGreetings && p.limitsHandshakes():
		return p.greetingPause()
	case kind == BetweenComparisons && p.InMassStart():
		return max(min(usual+p.batchPause(), period), p.greetingPause()/8)
	case kind == BetweenSeedQuestions && p.isBackingOff():
		return max(usual, p.greetingPause()/8)
	}
	return usual
}

// answerWait returns how long an answer may take in a mass start.
func (p *Pace) answerWait() time.Duration {
	if p.cfg.HasConnections {
		return min(p.cfg.ProbeInterval+2*p.mass.delay, MaxWaitPeriods*p.cfg.ProbeInterval)
	}
	return min(p.cfg.GossipInterval+p.mass.slowestJoinAnswer, p.cfg.ProbeInterval)
}

// batchPause returns the time between two sends of updates in a mass start. It grows with the age of the mass start, so that
// each message covers more new members.
func (p *Pace) batchPause() time.Duration {
	interval := p.cfg.GossipInterval
	return min(max(p.now.Sub(p.mass.since)/4, interval/8), interval*3/4)
}

// greetingPause returns the longest pause between two handshakes. The pause leaves the hosts idle time. A saturated host gives a
// seed no more CPU than any other node, and QUIC adds to the load by repeating packets whose acknowledgement is late.
func (p *Pace) greetingPause() time.Duration {
	return min(pausesPerDelay*p.mass.delay, MaxPausePeriods*p.cfg.ProbeInterval)
}

// ContactKind is whom the caller of MayContact wants to contact.
type ContactKind uint8

// The kinds of contact, in the order in which rising load forbids them.
const (
	AnyMember       ContactKind = iota // any member, partner or not, for routine probes and gossip
	ExtraPeer                          // a member that is no partner, as an exception
	SeveralNewPeers                    // a new peer, while the handshake with another may be under way
	OthersThanSeed                     // anyone but the seed through which the node joins
)

// MayContact reports whether the node may contact that kind of peer now.
func (p *Pace) MayContact(kind ContactKind) bool {
	switch kind {
	case AnyMember:
		return !p.cfg.HasConnections && !p.isGrowing() && !p.InMassStart()
	case ExtraPeer:
		return !p.InMassStart()
	case SeveralNewPeers:
		return !p.limitsHandshakes()
	default:
		return !p.isBackingOff()
	}
}

// Inference is what the caller of MayInfer wants to conclude from an answer that is missing, late or different.
type Inference uint8

// The kinds of conclusion.
const (
	Failure    Inference = iota // a member, or the path to it, has failed
	Distance                    // a member is far away
	Divergence                  // two member tables differ by more than the updates that are in flight
	PoorLink                    // a link is lossy or slow
	OwnFault                    // this node was declared dead because it is unreliable, and not because it was a busy seed
)

// MayInfer reports whether the caller may draw that conclusion. It may not while the load explains what it has seen.
func (p *Pace) MayInfer(kind Inference) bool {
	switch kind {
	case PoorLink:
		return !p.InMassStart() && !p.isGrowing()
	case OwnFault:
		return p.now >= p.seed.excusedUntil
	default:
		return !p.InMassStart()
	}
}
