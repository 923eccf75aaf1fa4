package membership

import (
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// A seed is unresponsive after silentAttempts Joins without an answer, if the first was sent
// silentPeriods ago.
const (
	silentAttempts = 4
	silentPeriods  = 3
)

// isSeed reports whether a member is at a configured seed's address, or has answered there.
func (l *lifecycle) isSeed(e *records.Entry) bool {
	return slices.ContainsFunc(l.seeds.list, func(s seed) bool {
		return s.origin != seedDiscovered && (s.key == e.Key() || e.ListensAt("", s.address))
	})
}

// hasPendingSeed reports whether a seed has not answered yet.
func (l *lifecycle) hasPendingSeed() bool {
	return l.findSeed(func(s *seed) bool { return !s.isSelf() && s.progress != seedAnswered }) != nil
}

// seedOf returns the seed that received the Join with a sequence, or nil.
func (l *lifecycle) seedOf(sequence uint32) *seed {
	return l.findSeed(func(s *seed) bool { return sequence != 0 && s.sequence == sequence })
}

// contactSeeds sends the Joins to the node's seeds that are due. It returns the time of
// the next call.
func (l *lifecycle) contactSeeds() Instant { return l.contactDue(&l.seeds) }

// contactDue sends the Joins that are due. At most Config.JoinFanout seeds of a list can
// have an open Join. It returns the time of the next call.
func (l *lifecycle) contactDue(seeds *seedList) Instant {
	next, fanout := Never, l.cfg.JoinFanout-countFunc(seeds.list, func(s seed) bool {
		return s.attempts > 0 && s.progress != seedAnswered && l.now < s.lastAt.Add(l.cfg.GossipInterval)
	})
	for i := range seeds.list {
		s := &seeds.list[i]
		if !s.isSelf() && l.now >= s.dueAt {
			fanout--
			if fanout < 0 {
				return l.now.Add(l.cfg.GossipInterval)
			}
			l.contactSeed(s)
		}
		if !s.isSelf() {
			next = min(next, s.dueAt)
		}
	}
	return next
}

// contactSeed sends a Join and sets the time of the next one. After each Join without an answer, the node tries its next network.
func (l *lifecycle) contactSeed(s *seed) {
	if s.identity == seedEchoes {
		s.identity = seedSelfEchoes // no other node has answered the last Join
		l.startAlone()
		return
	}
	if s.attempts == 0 {
		s.firstAt = l.now
	} else {
		s.network = (s.network + 1) % len(l.cfg.Endpoints)
	}
	s.lastAt = l.now
	if s.attempts >= silentAttempts && !s.isReported && l.now.Sub(s.firstAt) >= silentPeriods*l.cfg.ProbeInterval {
		s.isReported = true
		l.emit(SeedUnresponsive{Address: s.address})
	}
	wait := l.joinWait(s)
	if s.attempts == 0 { // otherwise a late answer to an earlier Join counts
		s.sequence = l.random.sequence()
	}
	s.attempts++
	s.progress = seedAsked
	s.dueAt = l.now.Add(wait)
	l.stats.JoinsSent++
	l.sendJoin(s)
}

// joinWait returns the time until the next Join to a seed. It doubles from one gossip interval to ten periods. It varies by a
// quarter, so that nodes that lost a seed at the same time do not return together.
//
// Without connections, a Join is cheap, and nothing else repeats it. Above a period, the wait is then only a quarter of the time
// since the first Join. Otherwise each lost datagram would double the time that a node takes to find a late seed.
func (l *lifecycle) joinWait(s *seed) time.Duration {
	wait := 10 * l.cfg.ProbeInterval
	if !l.cfg.Partners {
		wait = min(wait, max(l.now.Sub(s.firstAt)/4, l.cfg.ProbeInterval))
	}
	if s.attempts < 16 {
		wait = min(wait, l.cfg.GossipInterval<<s.attempts)
	}
	return wait*3/4 + time.Duration(l.random.jitter.Int64N(int64(wait/2)+1))
}

// discoverSeed makes the sender of an envelope a seed. All configured seeds can be gone,
// and the addresses in the table outdated or false.
func (l *lifecycle) discoverSeed(from *sender) {
	network := slices.IndexFunc(l.cfg.Endpoints, func(e Endpoint) bool { return e.Network == from.in.Network })
	if hasFlag(from, hearsayv1.EnvelopeFlagNoRecord) || from.envelope.JoinAck != nil ||
		network < 0 || l.cfg.ownAddress(from.in.Source) {
		return
	}
	l.joining.heardUntil = l.afterPeriods(rejoinPeriods)
	l.seeds.discover(l.now, from.envelope.Sender, from.in.Source, network, l.cfg.GossipInterval)
}

// handleOwnID handles an envelope with this node's key as the sender. It reports
// whether another process sent it. Otherwise the envelope is this node's own and came
// back: then the seed may be this node.
func (l *lifecycle) handleOwnID(from *sender) (isOther bool) {
	env := from.envelope
	l.own.noteDuplicateProbe(env)
	if env.Generation != l.nonce {
		return true
	}
	if s := l.seedOf(env.Sequence); env.Join != nil && s != nil {
		s.noteEcho()
	}
	return false
}

// allSeeds iterates over the seeds of the node, and then those of each request.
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
