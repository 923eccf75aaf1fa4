package sharded

import (
	"fmt"
	"maps"
	"slices"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// tornVersion returns the version of data that does not match its note, as after a crash between the two writes. Its change
// was not confirmed. So it is just below the version of the note, and each other copy of that one replaces it.
func tornVersion(noted version) version { return version{noted.fence, max(noted.time, 2) - 1} }

// openDisk reads what a DurableStore has. No other function of the service runs yet.
func (s *Service) openDisk(store DurableStore) error {
	s.disk = &disk{s: s, store: store, openedAt: s.node.Now()}
	if batched, ok := store.(BatchStore); ok {
		s.disk.committer = &committer{s: s, store: batched}
	}
	listed, err := listStore(store, len(s.all))
	if err != nil {
		return fmt.Errorf("sharded: the Store cannot list its notes and keys: %w", err)
	}
	notes := listed.otherNotes
	if err := s.disk.restoreMember(notes[memberNoteName], listed.isUnused()); err != nil {
		return err
	}
	s.disk.restoreKeys(listed)
	s.disk.markLastWrites()
	if err := s.binding.restoreType(); err != nil {
		return err
	}
	changes := s.disk.restoreEpochs(notes)
	if s.quorum != nil && s.binding.lineage == 0 {
		s.binding.hasPast = !s.usedShards().isEmpty()
	}
	if len(notes[memberNoteName]) == 0 {
		changes[memberNoteName] = s.disk.memberNote(s.advert(nil))
	}
	if err := s.disk.writeAtStart(changes); err != nil {
		return fmt.Errorf("sharded: %w", err)
	}
	return nil
}

// writeAtStart writes notes without a background function.
func (d *disk) writeAtStart(notes map[string][]byte) error {
	if d.isBatched() && len(notes) > 0 {
		if err := d.committer.store.Commit(Batch{Notes: notes}); err != nil {
			return fmt.Errorf("Store.Commit has failed: %w", err)
		}
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(notes)) {
		if err := d.setNote(name, notes[name]); err != nil {
			return err
		}
	}
	return nil
}

// restoreEpochs reads the epochs. Those of a Store that has left its quorum are void, and it returns their deletions.
func (d *disk) restoreEpochs(notes map[string][]byte) (deletions map[string][]byte) {
	deletions = map[string][]byte{}
	for _, sh := range d.s.all {
		var note shardedv1.Epoch
		switch name := epochNoteName(sh.number); {
		case notes[name] == nil:
		case d.s.binding.lineage == 0 || note.Unmarshal(notes[name]) != nil:
			deletions[name] = nil
		default:
			sh.epoch = epochOf(&note)
			sh.restore()
		}
	}
	return deletions
}

// restoreKeys makes the entries, one shard after the other.
func (d *disk) restoreKeys(listed *listing) {
	var noted, stored []listedKey
	for i, sh := range d.s.all {
		noted, stored = listed.keyNotes[i].take(noted), listed.keys[i].take(stored)
		count, now := max(len(noted), len(stored)), d.s.node.Now()
		sh.byKey, sh.log = make(map[string]*entry, count), make([]logged, 0, count)
		for _, k := range noted {
			sh.restoreKey(string(k.key), k.note, now)
		}
		for _, k := range stored {
			if sh.byKey[string(k.key)] == nil {
				sh.restoreKey(string(k.key), nil, now)
			}
		}
	}
}

// restoreMember reads the MemberNote, which may be empty. Until the members of the last run are back, their data is missing.
func (d *disk) restoreMember(encoded []byte, isUnused bool) error {
	s := d.s
	if len(encoded) == 0 {
		return nil
	}
	var note shardedv1.MemberNote
	if err := note.Unmarshal(encoded); err != nil {
		return fmt.Errorf("sharded: the note %q of the Store is damaged (%w): restore the Store, or remove that note", memberNoteName, err)
	}
	if note.Format != noteFormat && (note.Format != quorumNoteFormat || note.Lineage == 0) {
		return fmt.Errorf("sharded: the notes of the Store have the format %d, which this version cannot read: run the version that has written them", note.Format)
	}
	if isUnused && s.quorum != nil && int(note.Shards) != len(s.all) { // the number of its first start was a mistake
		note.Shards, note.Copies = uint32(len(s.all)), nil
	}
	if err := s.binding.restore(&note); err != nil {
		return err
	}
	s.identity.store, s.absences.hasBeenWell = note.Store, note.IsEstablished
	for _, other := range note.Others {
		s.absences.add(other.Member, other.Store, s.node.Now())
	}
	for _, sh := range s.all {
		if int(note.Shards) != len(s.all) || shardSet(note.Copies).has(sh.number) {
			sh.restore()
		}
	}
	return nil
}

// restore notes that a copy is from an earlier process. It counts like one after a lapse.
func (sh *shard) restore() { sh.hasCopy, sh.wasComplete, sh.completeIn = true, true, ^uint32(0) }

// restoreKey makes the entry of a key from its data and its note, which may be nil.
func (sh *shard) restoreKey(key string, encoded []byte, now time.Time) {
	s := sh.s
	var note shardedv1.KeyNote
	if note.Unmarshal(encoded) != nil || note.Fence > maxVersion || note.Time > maxVersion {
		note.Reset()
	}
	e := s.disk.entryOf(key, &note)
	isTorn := note.Time == 0 || e.sum != unknownSum && note.Sum != unknownSum && e.sum != note.Sum
	if isTorn {
		e.version = tornVersion(e.version)
	}
	if note.Time == 0 && e.expires != 0 && !s.isMap {
		sh.undated = append(sh.undated, key)
	}
	sh.set(e)
	sh.restore()
	if isTorn {
		sh.markWritten(key, now)
	}
}

// markLastWrites marks the keys whose requests may still be repeated. The clock is unchecked yet, and may be ahead, so the time
// since the last write does not count.
func (d *disk) markLastWrites() {
	s, now := d.s, d.s.node.Now()
	var last uint64
	for _, sh := range s.all {
		for _, l := range sh.log {
			last = max(last, l.time)
		}
	}
	end := time.UnixMicro(int64(min(last, micros(now))))
	since := micros(end.Add(-s.config.Timeout - maxRequestAge - time.Minute)) // a minute for another clock
	for _, sh := range s.all {
		for _, l := range sh.log {
			if l.time > since {
				sh.markWritten(l.key, now)
			}
		}
	}
}

// markWritten lets the hash of a key stand for any request for a while, because their IDs have ended with the last process.
func (sh *shard) markWritten(key string, now time.Time) {
	sh.applied.add(wire.Key(key), micros(now), now) // which replaces the mark of an earlier start
}

// entryOf returns the entry for what the Store has. It reads the data, unless that was committed together with the note.
func (d *disk) entryOf(key string, note *shardedv1.KeyNote) entry {
	s, v := d.s, version{note.Fence, note.Time}
	if d.isBatched() && note.Bytes > 0 {
		return entry{key: key, version: v, sum: note.Sum, size: int(min(note.Bytes, maxMessageBytes)), expires: note.Expires}
	}
	data, err := s.store.Save(key)
	e := s.newEntry(key, v, data)
	if err != nil {
		e.sum = unknownSum
		_ = s.keyFailed(key, fmt.Errorf("Store.Save has failed on %s: %w", s.node.ID(), err)) // the other keys work
	}
	return e
}
