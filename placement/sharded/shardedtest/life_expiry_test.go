package shardedtest_test

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
)

// This file has the episode in which many keys of one shard expire at once, during faults. These keys are not in the history.

const (
	// expiringPrefix begins their names. The value of each is its lifetime.
	expiringPrefix = "expiring"
	// expiringKeys takes three steps of expiry, and two of copying.
	expiringKeys = 600
	// expirySlack covers the differences of the clocks, and the time that a write takes.
	expirySlack = 3 * time.Second
	// tombstoneLimit is the time in which healthy members must forget a tombstone.
	tombstoneLimit = 5 * time.Minute
)

func lifetimeInValue(key string, saved []byte) time.Duration {
	if !strings.HasPrefix(key, expiringPrefix) {
		return 0
	}
	lifetime, _ := time.ParseDuration(string(saved)) // a wrong value never expires, which fails the episode
	return lifetime
}

// massExpiry is the state of that episode.
type massExpiry struct {
	*life
	keys []string
	// The keys expire between earliest and latest.
	earliest, latest time.Duration
	isOver           bool
}

// expireInAStorm also deletes keys of the history. When all tombstones are gone, one host returns in a second storm with a
// backup that has the keys.
func (l *life) expireInAStorm() {
	deleted := l.reserveKeys()
	m := &massExpiry{life: l, earliest: l.Now() + 20*time.Second}
	defer func() { m.isOver = true }()
	m.putKeys()
	m.keepReading()
	owners := shuffled(l, l.ownersOf(m.keys[0]))
	late := l.anyStraggler(owners)
	before := late.backUp()
	l.expectEach(shardedtest.Delete, deleted)
	l.run(m.earliest - l.Now() + time.Second - l.upTo(draw.One(l.random, 2*time.Second, 10*time.Second)))

	s := l.newStorm()
	if l.oneIn(2) {
		s = l.newDamagingStorm(m.keys)
	}
	s.suspects = owners
	s.rage()
	l.repair(nil)
	l.run(m.latest + expirySlack - l.Now())
	l.expectWhole()
	gone := slices.Concat(m.keys, deleted)
	l.retry(tombstoneLimit, func() error { return l.checkForgotten(gone) })

	s = l.newStorm()
	s.mayLose = false
	late.crash(l.upTo(10 * time.Second))
	late.restoreStore(before)
	s.rage()
	l.repair(nil)
	l.expectWhole()
	l.retry(servedLimit, func() error { return l.checkForgotten(gone) })
}

// putKeys writes the keys at their leaseholder, a few at a time.
func (m *massExpiry) putKeys() {
	for i := 0; len(m.keys) < expiringKeys; i++ {
		if key := fmt.Sprint(expiringPrefix, i); placement.ShardOf([]byte(key), m.shards) == 0 {
			m.keys = append(m.keys, key)
		}
	}
	p, written := m.ownersOf(m.keys[0])[0].program, 0
	for part := range slices.Chunk(m.keys, expiringKeys/12) {
		p.Go(func() {
			for len(part) > 0 && p.runs() {
				lifetime := max(m.earliest-m.Now(), time.Second)
				_, err := p.call(shardedtest.Operation{Kind: shardedtest.Put, Key: part[0], Word: lifetime.String()})
				m.latest = max(m.latest, m.Now()+lifetime)
				if err == nil {
					part = part[1:]
					written++
				}
			}
		})
	}
	m.until("writing the keys that expire", servedLimit, func() bool { return written == len(m.keys) })
	m.note("%d keys expire at %v", written, m.earliest)
}

// keepReading checks that random keys exist before their expiry, and never after it.
func (m *massExpiry) keepReading() {
	if m.isOver {
		return
	}
	m.after(m.upTo(4*time.Second), m.keepReading)
	p, key, began := m.clients.anyMember(), draw.One(m.random, m.keys...), m.Now()
	if p == nil {
		return
	}
	p.Go(func() {
		text, err := p.call(shardedtest.Operation{Kind: shardedtest.Read, Key: key})
		switch {
		case err != nil: // faults may fail a request
		case text == "" && m.Now() < m.earliest-expirySlack:
			m.fail("%s is gone at %v before its expiry", key, p)
		case text != "" && began > m.latest+expirySlack:
			m.fail("%s is %q at %v after its expiry", key, text, p)
		}
	})
}

// checkForgotten checks that no server has data or a tombstone of some keys.
func (l *life) checkForgotten(keys []string) error {
	for _, h := range l.servers() {
		for _, key := range keys {
			if data, note := h.disk.data[key], h.disk.notes["k"+key]; data != nil || note != nil {
				return fmt.Errorf("%v still has %s, with the data %q and the note %x", h, key, data, note)
			}
		}
	}
	return nil
}
