package state

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

// simpleStore is a Store without indexes. It visits all contents each time, and
// marks each applied version and each unconfirmed content.
type simpleStore struct {
	slots         map[Slot]Change
	isUnconfirmed map[Slot]bool
	isApplied     map[uint64]bool
	gcVersion     uint64
}

func (p *simpleStore) contiguousVersion() (version uint64) {
	for p.isApplied[version+1] {
		version++
	}
	return version
}

// drop drops the tombstones up to the GC version, and the contents that others
// selects.
func (p *simpleStore) drop(others func(Slot) bool) {
	for s, ch := range p.slots {
		if ch.Version <= p.gcVersion && (ch.Deleted || others(s)) {
			delete(p.slots, s)
			delete(p.isUnconfirmed, s)
		}
	}
}

func (p *simpleStore) apply(d *Delta) {
	if d.GCVersion > p.gcVersion {
		p.gcVersion = d.GCVersion
		if p.contiguousVersion() >= d.GCVersion {
			p.drop(func(Slot) bool { return false })
		} else {
			clear(p.isApplied)
			for s, ch := range p.slots {
				p.isUnconfirmed[s] = p.isUnconfirmed[s] || ch.Version <= p.gcVersion
			}
		}
	}
	contiguous := p.contiguousVersion()
	isReached := contiguous >= p.gcVersion
	isAuthoritative := isReached || d.GCVersion >= p.gcVersion
	for _, ch := range d.Changes {
		known, there := p.slots[ch.Slot]
		switch {
		case !there && ch.Version <= p.gcVersion && (isReached || !isAuthoritative):
		case there && known.compare(&ch) >= 0:
			if isAuthoritative && known.Version == ch.Version && known.compare(&ch) == 0 {
				p.isUnconfirmed[ch.Slot] = false
			}
		case isReached && ch.Deleted && ch.Version <= p.gcVersion:
			delete(p.slots, ch.Slot)
		default:
			p.slots[ch.Slot], p.isUnconfirmed[ch.Slot] = ch, !isAuthoritative && ch.Version <= p.gcVersion
		}
	}
	if !isAuthoritative {
		return
	}
	for v := d.From + 1; v <= d.To; v++ {
		p.isApplied[v] = true
	}
	if !isReached && p.contiguousVersion() >= p.gcVersion {
		p.drop(func(s Slot) bool { return p.isUnconfirmed[s] })
	}
}

// TestStoreEqualsSimpleStore compares a Store with a simpleStore that receives
// the same deltas.
func TestStoreEqualsSimpleStore(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		c := NewStore(Config{})
		plain := &simpleStore{slots: map[Slot]Change{}, isUnconfirmed: map[Slot]bool{}, isApplied: map[uint64]bool{}}
		version := rapid.Uint64Range(0, 24)
		for range rapid.IntRange(1, 40).Draw(t, "deltas") {
			d := Delta{From: version.Draw(t, "from"), To: version.Draw(t, "to")}
			if rapid.Bool().Draw(t, "authoritative") {
				d.GCVersion = max(plain.gcVersion, version.Draw(t, "GC version"))
			}
			for range rapid.IntRange(0, 6).Draw(t, "changes") {
				ch := set(rapid.Uint32Range(1, 12).Draw(t, "field"), "", "v")
				ch.Version = 1 + version.Draw(t, "version")
				if ch.Deleted = rapid.Bool().Draw(t, "deleted"); ch.Deleted {
					ch.Value = nil
				}
				d.Changes = append(d.Changes, ch)
			}
			c.Apply(&d, nil)
			plain.apply(&d)
			if c.ContiguousVersion() != plain.contiguousVersion() || c.GCVersion() != plain.gcVersion || c.registers.len() != len(plain.slots) {
				t.Fatalf("%d slots, contiguous version %d, GC version %d; want %d, %d, %d",
					c.registers.len(), c.ContiguousVersion(), c.GCVersion(), len(plain.slots), plain.contiguousVersion(), plain.gcVersion)
			}
			for _, s := range slices.SortedFunc(maps.Keys(plain.slots), Slot.Compare) {
				r := c.registers.get(&s)
				if want := plain.slots[s]; r == nil || r.compare(&want) != 0 || (r.index == unconfirmed) != plain.isUnconfirmed[s] {
					t.Fatalf("%v is %+v, want %+v, unconfirmed %v", s, r, want, plain.isUnconfirmed[s])
				}
			}
		}
	})
}
