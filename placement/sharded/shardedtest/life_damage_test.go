package shardedtest_test

import (
	"bytes"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
)

// This file damages values on the disks of a life. Unlike a diskFault, damage outlasts restarts and life.repair: the service
// has to write the value again.

// damage makes each key unreadable on a number of random hosts. It leaves out the keys that lack three equal, intact replicas.
func (l *life) damage(keys []string, hosts int) {
	count := 0
	for _, key := range keys {
		having := filter(l.servers(), func(h *host) bool { return h.disk.data[key] != nil })
		isUnsound := func(h *host) bool {
			return h.disk.damaged[key] || !bytes.Equal(h.disk.data[key], having[0].disk.data[key])
		}
		if len(having) != replicas || slices.ContainsFunc(having, isUnsound) {
			continue
		}
		for _, h := range shuffled(l, having)[:hosts] {
			h.disk.damaged[key] = true
		}
		count++
	}
	l.note("%d values are damaged, each on %d of its hosts", count, hosts)
}

// forgiveDamage ends the damage that nobody has read, so that the next episode may destroy the other replicas.
func (l *life) forgiveDamage() {
	for _, h := range l.hosts {
		clear(h.disk.damaged)
	}
}

// newDamagingStorm returns a storm in which values decay. That is its one loss.
func (l *life) newDamagingStorm(keys []string) *storm {
	s := l.newStorm()
	s.mayLose = false
	s.decaying = keys
	return s
}

// damageInAStorm damages keys that the clients use, or two replicas of keys that they leave alone. With a write in doubt, the
// third replica might no longer have the value.
func (l *life) damageInAStorm() {
	reserved := l.reserveKeys()
	if l.oneIn(2) {
		l.damage(reserved, 2)
	} else {
		l.clients.chooseKeys()
	}
	l.newDamagingStorm(l.clients.keys).rage()
}

// damageInAPlannedEvent must fail no request.
func (l *life) damageInAPlannedEvent() {
	l.reserveKeys()
	l.clients.chooseKeys()
	l.clients.mustSucceed = true
	l.damage(l.clients.keys, 1)
	draw.One(l.random, l.restartInTurn, l.surge, l.scale)()
}
