package membership

import (
	"cmp"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/records"
)

// A node that is Up settles until the digests of settlingMatches successive members
// were equal to its own, or for settlingPeriods. It asks the next member a quarter of a
// gossip interval after an answer, or a whole one after a question without an answer.
// Nodes that join at the same time find each other this way, and so do clusters that merge.
const (
	settlingMatches = 5
	settlingPeriods = 5
)

// catchUp makes a node settle that returns from the dead. It first asks the member that it heard last:
// others may have been paused together with this node.
func (l *lifecycle) catchUp() {
	l.settleAgain()
	if l.heard.address.IsValid() {
		l.askDigest(l.heard)
	}
}

// settleAgain makes a node that is Up settle again, after it has received a new member as
// an answer. Other members may lack this member too. Passing its record on would cost more
// when they do not.
func (l *lifecycle) settleAgain() {
	j := &l.joining
	if l.stage != stageUp {
		return
	}
	j.upAt, j.matchCount = l.now, 0
	if !j.isSettling {
		j.isSettling, j.sequence, j.nextAt = true, 0, l.now.Add(l.cfg.GossipInterval/eagerGap)
	}
}

// compareSettling compares the digest that a settling node has asked a member for.
func (l *lifecycle) compareSettling(from *sender) {
	j := &l.joining
	if j.sequence == 0 || from.envelope.Ack != j.sequence {
		return
	}
	j.sequence, j.nextAt = 0, l.now.Add(l.cfg.GossipInterval/4)
	if l.isInCrowd() {
		j.nextAt = l.now.Add(l.crowdPause(l.now.Sub(j.askedAt)))
	}
	if from.envelope.Digest == l.table.Digest() {
		l.own.returning.CaughtUp(l.now)
		j.matchCount++
		j.isSettling = j.matchCount < settlingMatches
		return
	}
	j.matchCount = 0
	isResult := from.envelope.Delta != nil || from.envelope.RecordFingerprints != nil
	if !isResult { // of a comparison that has already begun
		j.sequence = l.sync.startComparison(l.replyTo(from))
		if l.isInCrowd() {
			j.nextAt = l.now.Add(l.answerWait())
		}
	}
}

// stepSettling asks the next member for its digest.
func (l *lifecycle) stepSettling() Instant {
	j := &l.joining
	if l.isResting() {
		j.upAt, j.hasRested = l.now, j.seed.address.IsValid()
		return l.crowd.until
	}
	if l.now >= j.upAt.Add(settlingPeriods*l.cfg.ProbeInterval) {
		j.isSettling = false
		l.own.returning.CaughtUp(l.now)
		return l.now
	}
	if l.now < j.nextAt {
		return j.nextAt
	}
	j.nextAt = l.now.Add(l.cfg.GossipInterval)
	if j.hasRested {
		j.hasRested = false
		l.askDigest(j.seed)
		return j.nextAt
	}
	for _, e := range l.pickInformed() {
		if to, ok := l.route(e); ok {
			l.askDigest(to)
		}
	}
	return j.nextAt
}

// pickInformed returns the next member to ask, or none. A busy seed asks another one, because the seeds know
// most of a crowd. After clusters have merged, one question goes to the next member on the ring, which is no
// successor before it has answered.
func (l *lifecycle) pickInformed() []*records.Entry {
	if l.isBusy() {
		isNoSeed := func(e *records.Entry) bool {
			return !slices.ContainsFunc(l.seeds.list, func(s seed) bool { return s.key == e.Key() && !s.isDiscovered })
		}
		if picks := l.pickAny(1, isNoSeed); len(picks) > 0 {
			return picks
		}
	}
	if peers := l.table.Peers(); l.joining.matchCount == 1 && len(peers) > 0 {
		next := slices.MinFunc(peers, func(a, b *records.Entry) int { return cmp.Compare(a.Key()-l.key, b.Key()-l.key) })
		if _, ok := l.route(next); ok && l.mayBeInvented(next) && next.Key() != l.joining.lastPeer {
			return []*records.Entry{next}
		}
	}
	return l.pickOtherPeer()
}

// askDigest asks a member for its digest.
func (l *lifecycle) askDigest(to destination) {
	j := &l.joining
	j.lastPeer, j.sequence, j.nextAt = to.key, l.random.sequence(), l.now.Add(l.answerWait())
	j.askedAt = l.now
	l.updates.sendProbe(to, j.sequence)
}
