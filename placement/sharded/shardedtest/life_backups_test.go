package shardedtest_test

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
)

// outnumberLatestStore leaves one replica with the last writes after a power cut. Its member runs, but is slow to open its
// store. The others pass as current, or one of them is empty, and they are enough for an in-sync set.
func (l *life) outnumberLatestStore() {
	owners := l.anyOwners()
	first, second := owners[0].backUp(), draw.One(l.random, owners[1].backUp(), owners[1].blank)
	l.expectServed()
	crashAll(l.servers(), 0)
	owners[0].restoreStore(first)
	owners[1].restoreStore(second)
	delay := 10*time.Second + l.upTo(30*time.Second)
	owners[2].startTime = delay
	l.run(delay)
}
