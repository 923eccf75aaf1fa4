package membership

import (
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// This file sends Join messages to seeds, repeats them with backoff, and finds the seed to which an answer belongs. It serves the
// first join (join.go), requested joins (join_request.go) and reconnection (join_reconnect.go). join_seed.go has the state of each
// seed. A key is the hash of a node ID. A Join "loops back" if the node receives it itself, because it is its own seed.

// The event SeedUnresponsive is emitted when a seed has reached both limits.
const (
	// silentAttempts is the number of Joins without an answer.
	silentAttempts = 4
	// silentPeriods is the number of probe intervals since the first of these Joins.
	silentPeriods = 3
)

// joinFanout is the number of seeds that are contacted at once.
const joinFanout = 10

// contactSeeds is contactDue for the node's own seeds, without the addresses of JoinRequests.
func (l *lifecycle) contactSeeds() Instant { return l.contactDue(&l.seeds) }

// contactDue sends the Joins that are due, and returns when it must be called again. At most joinFanout Joins are in flight.
// An unanswered Join counts as in flight for one gossip interval.
func (l *lifecycle) contactDue(seeds *seedList) Instant {
	inFlight := countFunc(seeds.list, func(s seed) bool {
		return s.attempts > 0 && !s.isAnswered && l.now < s.lastAt.Add(l.cfg.GossipInterval)
	})
	next := Never
	for i := range seeds.list {
		s := &seeds.list[i]
		if !s.isSelf() && l.now >= s.dueAt {
			if inFlight >= joinFanout {
				return l.now.Add(l.cfg.GossipInterval)
			}
			inFlight++
			l.contactSeed(s)
		}
		if !s.isSelf() { // contactSeed can change this
			next = min(next, s.dueAt)
		}
	}
	return next
}

// contactSeed sends a Join now, and schedules the next. A node with several transports tries another after each unanswered Join.
func (l *lifecycle) contactSeed(s *seed) {
	if s.identity == seedLoopedBack {
		s.identity = seedSelfByLoop // no other node has answered the last Join, so the seed is this node
		l.startAloneIfNoSeed()
		return
	}
	if s.attempts == 0 {
		s.firstAt = l.now
	} else {
		s.network = (s.network + 1) % len(l.cfg.Endpoints)
	}
	s.lastAt = l.now
	if s.attempts >= silentAttempts && !s.skipsWarning && l.now.Sub(s.firstAt) >= silentPeriods*l.cfg.ProbeInterval {
		s.skipsWarning = true
		l.emit(SeedUnresponsive{Address: s.address})
	}
	wait := l.joinWait(s)
	if s.attempts == 0 { // retries keep the sequence number, so that a late answer to an earlier attempt counts
		s.sequence = l.random.sequence()
	}
	s.attempts++
	s.isAnswered = false
	s.dueAt = l.now.Add(wait)
	l.stats.JoinsSent++
	l.sendJoin(s)
}

// joinWait returns the time until the next Join to a seed. It doubles from one gossip interval to ten probe intervals, and varies by
// a quarter, so that nodes that lost a seed at the same time do not return together.
//
// Over UDP (without Config.Partners), a Join is cheap, and the transport does not retransmit it. A wait above one probe interval is
// then limited to a quarter of the time since the first Join. Otherwise each lost datagram would double the time that a node takes
// to find a seed that starts late.
func (l *lifecycle) joinWait(s *seed) time.Duration {
	wait := 10 * l.cfg.ProbeInterval
	if !l.cfg.Partners {
		wait = min(wait, max(l.now.Sub(s.firstAt)/4, l.cfg.ProbeInterval))
	}
	if s.attempts < 16 { // a larger shift could overflow
		wait = min(wait, l.cfg.GossipInterval<<s.attempts)
	}
	return wait*3/4 + time.Duration(l.random.jitter.Int64N(int64(wait/2)+1))
}

// discoverSeed remembers the source address of a message as a further seed. That address is known to work, whereas all configured
// seeds may be gone, and the addresses in the member table outdated or forged.
func (l *lifecycle) discoverSeed(from *sender) {
	if hasFlag(from, hearsayv1.EnvelopeFlagNoRecord) || from.envelope.JoinAck != nil {
		return // the sender is no member, or is a seed already
	}
	network := slices.IndexFunc(l.cfg.Endpoints, func(e Endpoint) bool { return e.Network == from.in.Network })
	if network < 0 || l.cfg.ownAddress(from.in.Source) {
		return
	}
	l.joining.discoveredUntil = l.afterPeriods(rejoinPeriods)
	l.seeds.discover(l.now, from.envelope.Sender, from.in.Source, network, l.cfg.GossipInterval)
}

// handleOwnID handles a message whose sender has this node's ID. It reports whether another process has sent it, which shows in
// the random part of the generation (the nonce). Otherwise the message is this node's own, and may be a Join that has looped back.
func (l *lifecycle) handleOwnID(from *sender) (isOther bool) {
	env := from.envelope
	l.own.noteDuplicateProbe(env)
	if env.Generation != l.nonce {
		return true
	}
	if s := l.seedOf(env.Sequence); env.Join != nil && s != nil {
		s.noteLoopBack()
	}
	return false
}

// isSeed reports whether a member is at a configured seed's address, or has answered there.
func (l *lifecycle) isSeed(e *records.Entry) bool {
	return slices.ContainsFunc(l.seeds.list, func(s seed) bool {
		return s.origin != seedDiscovered && (s.key == e.Key() || e.ListensAt("", s.address))
	})
}

// hasPendingSeed reports whether any seed other than this node has not answered yet.
func (l *lifecycle) hasPendingSeed() bool {
	return l.lacksSeeds || l.findSeed(func(s *seed) bool { return !s.isSelf() && !s.isAnswered }) != nil
}

// seedOf returns the seed to which the Join with that sequence number was sent, or nil.
func (l *lifecycle) seedOf(sequence uint32) *seed {
	return l.findSeed(func(s *seed) bool { return sequence != 0 && s.sequence == sequence })
}

// allSeeds iterates over the node's own seeds, and then over the seeds of each JoinRequest.
func (l *lifecycle) allSeeds(yield func(*seed) bool) {
	for i := -1; i < len(l.requests); i++ {
		list := l.seeds.list
		if i >= 0 {
			list = l.requests[i].seeds.list
		}
		for k := range list {
			if !yield(&list[k]) {
				return
			}
		}
	}
}

// findSeed returns the first of allSeeds that matches, or nil.
func (l *lifecycle) findSeed(matches func(*seed) bool) *seed {
	for s := range l.allSeeds {
		if matches(s) {
			return s
		}
	}
	return nil
}
