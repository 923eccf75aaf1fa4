package membership

import (
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// All members together make min(n*reconnectShare, maxReconnects) reconnect attempts per
// period, where n is the number of targets. The cluster's size does not matter.
const (
	reconnectShare = 1.0 / 4
	maxReconnects  = 2.0
)

// reconnectTarget is a member that seems dead or a seed that is no live member. One of
// the two is set.
type reconnectTarget struct {
	member *records.Entry
	seed   *seed
}

// reconnect makes this node's share of the cluster's reconnect attempts (Serf). A dead
// member receives the verdict with the probe, and refutes it if it is alive. A seed
// answers with its digest. So a split heals after any time, and a node that started
// alone finds the cluster.
func (l *lifecycle) reconnect() {
	if l.stage != stageUp {
		return
	}
	targets, unreached := l.reconnectTargets()
	if len(targets) == 0 {
		return
	}
	// Seeds that start together can begin several clusters. These must merge before their members take work, after
	// Contact.Lag, so chance must not decide.
	for _, target := range targets[:min(len(targets), maxColdSeeds)] {
		if l.now < l.joining.coldUntil && target.seed != nil && target.seed.lastAt != l.now {
			l.contactSeed(target.seed)
		}
	}
	share := min(float64(len(targets))*reconnectShare, maxReconnects) / float64(max(l.table.LiveCount()-unreached, 1))
	for ; share > 0; share-- {
		if share < 1 && l.random.peers.Float64() >= share {
			return
		}
		l.stats.ReconnectAttempts++
		target := targets[l.random.peers.IntN(len(targets))]
		if target.member != nil {
			l.updates.greet(target.member)
		} else if target.seed.lastAt != l.now { // else searchSeeds has just asked it
			l.contactSeed(target.seed)
		}
	}
}

// reconnectTargets returns the targets, and how many of them only seem dead because
// this node is isolated. The slice is valid until the next call.
func (l *lifecycle) reconnectTargets() (targets []reconnectTarget, unreached int) {
	clear(l.targets)
	targets = l.targets[:0]
	for _, e := range l.table.Gone() {
		if _, ok := l.peers.route(e); ok && e.Verdict() != hearsayv1.VerdictRemoved {
			targets = append(targets, reconnectTarget{member: e})
		}
	}
	for ; l.partition.IsIsolated() && unreached < len(l.table.Peers()); unreached++ {
		targets = append(targets, reconnectTarget{member: l.table.Peers()[unreached]})
	}
	hasDead := len(targets) > 0
	for i := range l.seeds.list {
		if s := &l.seeds.list[i]; l.isDisconnectedSeed(s, hasDead) {
			targets = append(targets, reconnectTarget{seed: s})
		}
	}
	l.targets = targets
	return targets, unreached
}

// isDisconnectedSeed reports whether a seed's address belongs to no live member. For a node
// that is alone or isolated, all seeds are disconnected, also one that returned its Join.
// Discovered seeds matter only if a member seems dead, perhaps because its record has a false
// address.
func (l *lifecycle) isDisconnectedSeed(s *seed, hasDead bool) bool {
	switch {
	case s.identity == seedSelf:
		return false
	case l.partition.IsIsolated() || len(l.table.Peers()) == 0:
		return true
	case s.isSelf() || s.origin == seedDiscovered && !hasDead:
		return false
	case s.origin == seedDiscovered:
		e := l.table.Lookup(s.key)
		return e == nil || !e.ListensAt("", s.address)
	}
	if s.key == 0 {
		// A member that was found through another seed can have this address.
		if e := l.table.LookupAddress("", s.address); e != nil {
			s.key = e.Key()
		}
	}
	// With this node's key, it is the process that this one replaces.
	return s.key != l.key && (s.key == 0 || l.member(s.key) == nil)
}

// maxColdSeeds limits the seeds that a node contacts in each period of a cold start.
const maxColdSeeds = 8
