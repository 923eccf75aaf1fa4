package state

import (
	"iter"
	"math"
	"slices"
	"unsafe"
)

// Config configures a Store.
type Config struct {
	// Owner and Generation identify the store in its deltas.
	Owner, Generation uint64
	// Limit is the largest size of the store in bytes; 0 is unlimited. Keys and
	// values count, received chunks of a large value count, and each slot counts
	// SlotOverhead, tombstones included.
	Limit int
}

// Store is the state of one member in one generation, as one node holds it.
type Store struct {
	cfg       Config
	registers registerSet
	// latest is the greatest known version.
	latest, contiguous uint64
	// gcVersion is the version up to which tombstones may be missing. While
	// contiguous is lower, contents up to gcVersion are unconfirmed: they are
	// visible but not sent. A delta with an equal or greater GC version confirms
	// them.
	gcVersion uint64
	// appliedRanges are the completely applied ranges above contiguous, sorted,
	// with gaps between them.
	appliedRanges []versionRange
	// partial is nil unless a value arrives in chunks.
	partial *partialValue

	bytes int
	// hash is the sum of the hashes of all registers.
	hash uint64
	// tombstoneCount counts the tombstones, and expiringCount the registers with DropAfter.
	tombstoneCount, expiringCount int32

	// visitCount counts the registers that Fill and DeltaSince have visited. Tests
	// compare it with the number of changes sent.
	visitCount int32
	// isPruned is true if Prune has dropped contents.
	isPruned bool
}

// NewStore returns an empty store.
func NewStore(cfg Config) *Store {
	if cfg.Limit == 0 {
		cfg.Limit = math.MaxInt
	}
	return &Store{cfg: cfg}
}

// SetLimit changes the largest size of the store. It drops nothing: a larger store can only
// shrink. 0 or less rejects all new contents.
func (s *Store) SetLimit(bytes int) { s.cfg.Limit = max(bytes, 1) }

// Owner returns the key of the member that owns the state.
func (s *Store) Owner() uint64 { return s.cfg.Owner }

// Generation returns the owner's generation.
func (s *Store) Generation() uint64 { return s.cfg.Generation }

// ContiguousVersion returns the version up to which the store holds every
// change that was not overwritten.
func (s *Store) ContiguousVersion() uint64 { return s.contiguous }

// LatestVersion returns the greatest known version of the owner. In the owner's
// store it equals ContiguousVersion and counts the writes.
func (s *Store) LatestVersion() uint64 { return s.latest }

// GCVersion returns the version up to which tombstones have been collected.
func (s *Store) GCVersion() uint64 { return s.gcVersion }

// Bytes returns the size that counts against the limit, with the received
// chunks of a large value.
func (s *Store) Bytes() int { return s.bytes + s.assembling().bytes() }

// GapBytes returns the memory that the store uses to remember which changes and chunks it
// lacks. It does not count against the limit.
func (s *Store) GapBytes() int {
	return cap(s.appliedRanges)*int(unsafe.Sizeof(versionRange{})) + cap(s.assembling().outOfOrder)*int(unsafe.Sizeof(Change{}))
}

// Len returns the number of slots with a content, and the number of tombstones.
func (s *Store) Len() (contents, tombstones int) {
	return s.registers.len() - int(s.tombstoneCount), int(s.tombstoneCount)
}

// Get returns the content of a slot, and false if it has none.
func (s *Store) Get(slot Slot) (Change, bool) {
	r := s.registers.get(&slot)
	if r == nil || r.Deleted {
		return Change{}, false
	}
	return r.Change, true
}

// All ranges over the contents in the order of their versions. The store must
// not change during the loop.
func (s *Store) All() iter.Seq[Change] {
	return func(yield func(Change) bool) {
		for r := range s.registers.all() {
			if !r.Deleted && !yield(r.Change) {
				return
			}
		}
	}
}

// Equal reports whether both stores have the same contents, tombstones,
// contiguous version and GC version.
func (s *Store) Equal(o *Store) bool {
	if s.contiguous != o.contiguous || s.gcVersion != o.gcVersion || s.registers.len() != o.registers.len() {
		return false
	}
	for r := range s.registers.all() {
		if other := o.registers.get(&r.Slot); other == nil || r.compare(&other.Change) != 0 {
			return false
		}
	}
	return true
}

// put stores a change as the content of its slot.
func (s *Store) put(ch Change, isUnconfirmed bool) {
	r := s.registers.get(&ch.Slot)
	isNew := r == nil
	if isNew {
		r = new(register)
	} else {
		s.uncount(r)
		s.registers.unlink(r)
	}
	r.Change, r.hash, r.index = ch, ch.hash(), uint8(ch.Priority.rank())
	if isUnconfirmed {
		r.index = unconfirmed
	}
	if isNew {
		s.registers.add(r)
	} else {
		s.registers.link(r)
	}
	s.count(r)
	s.latest = max(s.latest, ch.Version)
}

func (s *Store) drop(r *register) {
	s.uncount(r)
	s.registers.remove(r)
}

// dropAll deletes registers. It appends to out a removal for each content.
func (s *Store) dropAll(registers []*register, out []Change) []Change {
	for _, r := range registers {
		if !r.Deleted {
			out = append(out, Change{Slot: r.Slot, Version: r.Version, Deleted: true})
		}
		s.drop(r)
	}
	return out
}

func (s *Store) count(r *register)   { s.addToCounts(r, 1) }
func (s *Store) uncount(r *register) { s.addToCounts(r, -1) }

func (s *Store) addToCounts(r *register, times int32) {
	s.bytes += int(times) * r.cost()
	s.hash += uint64(times) * r.hash
	if r.Deleted {
		s.tombstoneCount += times
	}
	if r.DropAfter > 0 {
		s.expiringCount += times
	}
}

// versionRange is the range of versions (from, to].
type versionRange struct{ from, to uint64 }

// maxAppliedRanges is the largest number of remembered ranges.
const maxAppliedRanges = 32

// markApplied records that every change in (from, to] has been applied.
func (s *Store) markApplied(from, to uint64) {
	if from > s.contiguous {
		s.addRange(from, to)
		return
	}
	s.contiguous = max(s.contiguous, to)
	n := 0
	for ; n < len(s.appliedRanges) && s.appliedRanges[n].from <= s.contiguous; n++ {
		s.contiguous = max(s.contiguous, s.appliedRanges[n].to)
	}
	s.appliedRanges = slices.Delete(s.appliedRanges, 0, n)
	s.latest = max(s.latest, s.contiguous)
	if s.partial != nil && s.partial.change.Version <= s.contiguous {
		s.partial = nil
	}
}

// addRange remembers a range above the contiguous version. It merges the range
// with all ranges that it touches, so repeated deltas take no extra space.
func (s *Store) addRange(from, to uint64) {
	first := 0
	for first < len(s.appliedRanges) && s.appliedRanges[first].to < from {
		first++
	}
	last := first
	for ; last < len(s.appliedRanges) && s.appliedRanges[last].from <= to; last++ {
		from, to = min(from, s.appliedRanges[last].from), max(to, s.appliedRanges[last].to)
	}
	s.appliedRanges = slices.Replace(s.appliedRanges, first, last, versionRange{from, to})
	if len(s.appliedRanges) > maxAppliedRanges {
		s.appliedRanges = s.appliedRanges[:maxAppliedRanges] // the lowest ranges become contiguous first
	}
}
