package sharded

import (
	"fmt"
	"maps"
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/disk"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
)

// This file rebuilds the state of a service from a DurableStore, during Start. Each shard has one goroutine at a time,
// so it takes no mutexes. Beside the data, the Store has notes, which are the service's metadata (store_notes.go): the
// version of each key, the epoch of each replica, and one MemberNote.

// tornVersion returns the version for data that does not match its note, as after a crash between the two writes. Such a
// change was never confirmed. The result is just below the noted version, so that any intact replica of the key replaces
// the data.
func tornVersion(noted keyindex.Version) keyindex.Version {
	return keyindex.Version{Fence: noted.Fence, Time: max(noted.Time, 2) - 1}
}

// openDisk reads the keys and notes of a DurableStore, and writes its first MemberNote if it has none.
func (s *Service) openDisk(store DurableStore) error {
	s.disk = &durableNotes{s: s, store: store, files: disk.FilesOf(store)}
	if batched, ok := store.(BatchStore); ok {
		s.disk.committer = s.newCommitter(batched)
	}
	if s.isMap && s.disk.files != nil {
		s.disk.files.ExpectCommits()
	}
	s.space.measure()
	listed, err := disk.List(store, len(s.all), keyNotePrefix)
	if err != nil {
		return fmt.Errorf("sharded: the Store cannot list its notes and keys: %w", err)
	}
	notes := listed.OtherNotes
	if err := s.disk.restoreMember(notes[memberNoteName], listed.IsUnused()); err != nil {
		return err
	}
	s.disk.forEachShard(func(sh *shard) { sh.restoreKeys(listed) })
	s.disk.markLastWrites()
	if err := s.binding.restoreType(); err != nil {
		return err
	}
	changes := s.disk.restoreEpochs(notes)
	s.binding.noteKeysRestored()
	s.countRestored()
	if len(notes[memberNoteName]) == 0 {
		changes[memberNoteName] = s.disk.memberNote(s.advert())
	}
	if err := s.disk.writeAtStart(changes); err != nil {
		return fmt.Errorf("sharded: %w", err)
	}
	return nil
}

// writeAtStart writes notes in the calling goroutine, and returns when they are durable.
func (d *durableNotes) writeAtStart(notes map[string][]byte) error {
	if d.isBatched() && len(notes) > 0 {
		if err := d.committer.Commit(disk.Batch{Notes: notes}); err != nil {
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

// restoreEpochs reads the epoch of each replica. It returns the notes to delete: damaged ones, and all if the Store belongs
// to no quorum.
func (d *durableNotes) restoreEpochs(notes map[string][]byte) (deletions map[string][]byte) {
	deletions = map[string][]byte{}
	for _, sh := range d.s.all {
		var note shardedv1.Epoch
		name := epochNoteName(sh.number)
		if notes[name] == nil {
			continue
		}
		err := note.Unmarshal(notes[name])
		if err != nil || d.s.binding.lineage == 0 {
			deletions[name] = nil
			continue
		}
		sh.epoch = epochOf(&note)
		sh.usedEpoch = epochOf(note.LastUsed)
		sh.restore()
	}
	return deletions
}

// forEachShard does some work of the start. With a BatchStore that is only computation, so it uses all cores.
func (d *durableNotes) forEachShard(do func(*shard)) {
	s := d.s
	var taken atomic.Int64
	doSome := func() {
		for next := taken.Add(1); next <= int64(len(s.all)); next = taken.Add(1) {
			do(s.all[next-1])
		}
	}
	var helpers sync.WaitGroup
	if d.isBatched() && !s.runtime.Simulated() {
		for range runtime.GOMAXPROCS(0) - 1 {
			helpers.Go(doSome)
		}
	}
	doSome()
	helpers.Wait()
}

// restoreKeys builds the key index: first from the notes, and then from data without a note.
func (sh *shard) restoreKeys(listed *disk.Listing) {
	now := sh.s.node.Now()
	noted, stored := listed.Take(sh.number)
	if sh.s.runtime.Simulated() { // a simulation must repeat, whatever order a Store lists its keys in
		noted, stored = noted.Sorted(), stored.Sorted()
	}
	sh.Reserve(noted.Count, noted.KeyBytes)
	for key, note := range noted.All {
		sh.restoreKey(string(key), note, now)
	}
	for key := range stored.All {
		if !sh.Has(string(key)) {
			sh.restoreKey(string(key), nil, now)
		}
	}
	sh.Digest() // now, because the service's loop must not stand still for that long
}

// restoreMember reads the MemberNote, which may be empty. The other members that it lists count as absent until they are
// seen again. isUnused says that the Store has nothing but this note.
func (d *durableNotes) restoreMember(encoded []byte, isUnused bool) error {
	s := d.s
	if len(encoded) == 0 {
		return nil
	}
	var note shardedv1.MemberNote
	if err := note.Unmarshal(encoded); err != nil {
		return fmt.Errorf("sharded: the note %q of the Store is damaged (%w): restore the Store, or remove that note",
			memberNoteName, err)
	}
	isQuorumFormat := note.Format == quorumNoteFormat && note.Lineage != 0
	if note.Format != noteFormat && !isQuorumFormat {
		return fmt.Errorf("sharded: the notes of the Store have the format %d, which this version cannot read: run the version that has written them", note.Format)
	}
	if isUnused && int(note.Shards) != len(s.all) { // a mistake at the first start can be corrected
		note.Shards = uint32(len(s.all))
		note.Copies = nil
	}
	if err := s.binding.restore(&note); err != nil {
		return err
	}
	s.identity.store = note.Store
	// The service is established once all its shards have had replicas. That tells lost shards from new ones.
	s.absences.established = note.IsEstablished
	for _, other := range note.Others {
		s.absences.add(other.Member, other.Store, s.node.Now())
	}
	for _, sh := range s.all {
		// With another number of shards, the noted list of replicas (Copies) does not apply, and any shard may have data.
		if int(note.Shards) != len(s.all) || shardSet(note.Copies).Has(sh.number) {
			sh.restore()
		}
	}
	return nil
}

// restore notes that the replica is from an earlier process. It counts as once complete, but may have missed changes since.
func (sh *shard) restore() {
	sh.hasReplica = true
	sh.wasComplete = true
	sh.completeIn = math.MaxUint32 // a count of lapses that this process never reaches, so isComplete is false
}

// restoreKey makes the entry of a key from its data and its note, which may be nil.
func (sh *shard) restoreKey(key string, encoded []byte, now time.Time) {
	s := sh.s
	var note shardedv1.KeyNote
	err := note.Unmarshal(encoded)
	if err != nil || note.Fence > keyindex.MaxVersion || note.Time > keyindex.MaxVersion {
		note.Reset()
	}
	e := s.disk.entryOf(key, &note)
	hasOtherData := e.Sum != keyindex.UnknownSum && note.Sum != keyindex.UnknownSum && e.Sum != note.Sum
	isTorn := note.Time == 0 || hasOtherData
	if isTorn {
		e.Version = tornVersion(e.Version)
	}
	sh.Set(e)
	sh.restore()
	if isTorn {
		sh.markWritten(key, now)
	}
}

// entryOf returns the entry for what the Store has. It reads the data, unless that was committed together with the note.
func (d *durableNotes) entryOf(key string, note *shardedv1.KeyNote) keyindex.Entry {
	s, v := d.s, keyindex.Version{Fence: note.Fence, Time: note.Time}
	noted := keyindex.Entry{Key: key, Version: v, Sum: note.Sum, Size: int(min(note.Bytes, maxMessageBytes)), Expires: note.Expires}
	if d.isBatched() && note.Bytes > 0 && !note.IsLost {
		return noted
	}
	data, err := s.store.Save(key)
	if note.IsLost && data == nil {
		s.shardOf(key).mark(noted, note.Sum, errLostBeforeCopy)
		return noted
	}
	e := s.newEntry(key, v, data)
	if err != nil {
		e.Sum = keyindex.UnknownSum
		err = s.saveFailed(err)
		if !s.shardOf(key).mark(e, note.Sum, err) {
			_ = s.keyFailed(key, err) // the other keys work
		}
	}
	return e
}
