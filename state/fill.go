package state

import (
	"iter"
	"math"
)

// Request returns the request for the changes that the store does not have.
func (s *Store) Request() Request {
	r := Request{From: s.contiguous, GCVersion: s.gcVersion}
	if len(s.appliedRanges) > 0 {
		r.Until = s.appliedRanges[0].from
	}
	if n := len(s.assembling().change.Value); n > 0 {
		r.PartVersion, r.PartOffset = s.assembling().change.Version, uint32(n)
	}
	return r
}

// Reached reports whether the store holds every change up to a position.
func (s *Store) Reached(p Position) bool {
	return p.Version <= s.contiguous ||
		p.Offset > 0 && s.assembling().change.Version == p.Version && int64(len(s.assembling().change.Value)) >= int64(p.Offset)
}

// Begin starts the answer to a request. If the store has nothing to send, the
// cursor is Done.
func (s *Store) Begin(r Request) Cursor {
	cur := Cursor{at: r.From, until: s.contiguous, partVersion: r.PartVersion, offset: r.PartOffset, isPrioritySent: r.Continuing}
	if r.From < s.gcVersion && r.GCVersion < s.gcVersion {
		// The removals since r.From are no longer known: send the whole state.
		cur.at, cur.partVersion, cur.isPrioritySent = 0, 0, false
	} else if r.Until > r.From {
		cur.until = min(cur.until, r.Until)
	}
	// A requester below its GC version ignores deltas with a lower GC version.
	cur.isDone = cur.at >= cur.until || r.From < r.GCVersion && s.gcVersion < r.GCVersion
	return cur
}

// Done reports whether the answer is complete.
func (cur *Cursor) Done() bool { return cur.isDone }

// Fill writes the next part of an answer to d. The encoded delta takes at most
// room bytes, with tag and length. maxRoom is the largest room that any delta
// can have. Fill reports whether d contains anything. If not, the answer is
// done or needs more room.
//
// Fill reuses the slice d.Changes. The store owns the keys and values in it.
func (s *Store) Fill(cur *Cursor, room, maxRoom int, d *Delta) bool {
	s.initDelta(d)
	d.From, d.To = cur.at, cur.at
	room -= deltaOverhead
	if cur.isDone || room < 0 {
		return false
	}
	f := filler{store: s, delta: d, room: room, maxRoom: maxRoom - deltaOverhead}
	if !cur.isPrioritySent {
		cur.isPrioritySent = true
		if s.registers.hasRank(PriorityHigh.rank()) && !s.fits(cur.at, cur.until, room) {
			f.addHighPriority(cur.at)
		}
	}
	f.addInOrder(cur)
	f.release()
	return d.To > d.From || len(d.Changes) > 0
}

// DeltaSince writes the changes after a version to d. If they do not all fit
// the room, it selects them by priority, and within a priority the newest
// first. If none fits, d contains the latest version only. DeltaSince reports
// whether there are changes and room for a delta.
func (s *Store) DeltaSince(since uint64, room int, d *Delta) bool {
	s.initDelta(d)
	room -= deltaOverhead
	if room < 0 || since >= s.latest {
		return false
	}
	// The versions in between were overwritten, so a receiver that has missed them has no gap.
	since = s.registers.lastConfirmed(since)
	d.From, d.To = min(since, s.contiguous), min(since, s.contiguous)
	f := filler{store: s, delta: d, room: room, maxRoom: room}
	if s.fits(since, math.MaxUint64, room) {
		f.addNewest(confirmedIndexes, since)
	} else {
		for rank := range rankCount {
			if s.registers.hasRank(rank) {
				f.addNewest(indexOfRank(rank), since)
			}
		}
	}
	if since <= s.contiguous {
		d.To = f.coveredUpTo(since)
	}
	f.release()
	return true
}

// above ranges over the confirmed registers with versions in (from, to], in
// order.
func (s *Store) above(from, to uint64) iter.Seq[*register] {
	return s.registers.ascending(confirmedIndexes, from, to)
}

func (s *Store) initDelta(d *Delta) {
	*d = Delta{
		Owner: s.cfg.Owner, Generation: s.cfg.Generation, GCVersion: s.gcVersion, LatestVersion: s.latest, Changes: d.Changes[:0],
	}
}

// fits reports whether all changes in (from, to] fit the room. It stops at the
// first change that does not fit.
func (s *Store) fits(from, to uint64, room int) bool {
	deltaType := uint32(0)
	for r := range s.above(from, to) {
		s.visitCount++
		if deltaType == 0 {
			deltaType = r.Type
		}
		room -= r.encodedSize(deltaType)
		if room < 0 {
			return false
		}
	}
	return true
}

// filler fills one delta.
type filler struct {
	store         *Store
	delta         *Delta
	room, maxRoom int
	deltaType     uint32
	added         []*register
}

// add adds the content of a register to the delta. It reports whether it fits.
func (f *filler) add(r *register) bool {
	if len(f.delta.Changes) == 0 {
		f.deltaType = r.Type
	}
	size := r.encodedSize(f.deltaType)
	if size > f.room {
		return false
	}
	f.room -= size
	f.delta.Changes = append(f.delta.Changes, r.Change)
	r.isInDelta = true
	f.added = append(f.added, r)
	return true
}

// addHighPriority adds changes of high priority, the newest first. It leaves
// half of the room to the changes in order, so that every delta makes progress.
func (f *filler) addHighPriority(since uint64) {
	reserved := f.room / 2
	f.room -= reserved
	f.addNewest(indexOfRank(PriorityHigh.rank()), since)
	f.room += reserved
}

// addNewest adds the changes of some indexes above a version, the newest first. It
// skips up to maxMisses changes that do not fit.
func (f *filler) addNewest(of indexRange, since uint64) {
	misses := 0
	for r := range f.store.registers.descending(of, since) {
		f.store.visitCount++
		if r.isInDelta || f.add(r) {
			continue
		}
		misses++
		if misses == maxMisses {
			return
		}
	}
}

// maxMisses is the number of changes that do not fit after which a delta is
// full.
const maxMisses = 4

// coveredUpTo returns the version up to which the delta contains every change
// after since.
func (f *filler) coveredUpTo(since uint64) uint64 {
	covered := since
	for r := range f.store.above(since, f.store.contiguous) {
		f.store.visitCount++
		if !r.isInDelta {
			return covered
		}
		covered = r.Version
	}
	return f.store.contiguous
}

// addInOrder adds the changes after the cursor in the order of their versions.
// It advances the cursor and the end of the delta's range.
func (f *filler) addInOrder(cur *Cursor) {
	for r := range f.store.above(cur.at, cur.until) {
		f.store.visitCount++
		if !r.isInDelta && !f.add(r) {
			if r.encodedSize(0) > f.maxRoom {
				f.addChunk(cur, r)
			}
			return
		}
		cur.at, f.delta.To = r.Version, r.Version
	}
	cur.at, f.delta.To, cur.isDone = cur.until, cur.until, true
}

// addChunk adds the next chunk of a value that is too large for one delta. The
// range of the delta ends with the version of the value. A receiver that has
// the value, or now has all its chunks, holds every change up to that version.
func (f *filler) addChunk(cur *Cursor, r *register) {
	if f.delta.To > f.delta.From {
		return // a chunk would delay the range that the delta already covers
	}
	if cur.partVersion != r.Version || int64(cur.offset) >= int64(len(r.Value)) {
		cur.partVersion, cur.offset = r.Version, 0
	}
	room := f.room - chunkOverhead - len(r.Key)
	if room < minChunk {
		return
	}
	chunk := r.Change
	end := min(len(r.Value), int(cur.offset)+room)
	chunk.Value = r.Value[cur.offset:end]
	chunk.Offset, chunk.TotalSize = cur.offset, uint32(len(r.Value))
	f.delta.Changes = append(f.delta.Changes, chunk)
	cur.offset, f.delta.To = uint32(end), r.Version
	if end == len(r.Value) {
		cur.at, cur.partVersion = r.Version, 0
		cur.isDone = cur.at >= cur.until
	}
}

// release clears the marks of the added registers.
func (f *filler) release() {
	for _, r := range f.added {
		r.isInDelta = false
	}
}
