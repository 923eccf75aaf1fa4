package sharded

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// DurableStore is a Store whose data survives a restart of a member or of the whole cluster. It also stores notes,
// which are opaque metadata: key versions, recent tombstones, and which members have data.
//
// Handlers, Load and SetNote must not return until their write is durable, but need no shared transaction. Start
// reads all notes and calls Save for every key. Data without a note, such as imported data, is treated as older than
// any data with one.
type DurableStore interface {
	Store
	// Keys returns the keys that have data.
	Keys() ([]string, error)
	// Notes returns all notes by their names.
	Notes() (map[string][]byte, error)
	// SetNote stores a note, or deletes it if given nil. A name can contain any bytes, and is one byte longer than its
	// key.
	SetNote(name string, note []byte) error
}

// BatchStore is a DurableStore that commits the data and notes of many keys at once. That is several times faster than a sync
// for each write.
//
// Handlers and Load change only its memory, where Save sees their writes at once. The service passes each change to Commit, and
// confirms nothing before that has returned. It does not call SetNote, and Start does not read the data of keys that have a note.
type BatchStore interface {
	DurableStore
	// Commit writes a batch atomically, and returns when it is durable. Calls do not overlap with each other, but with all other
	// methods. A key can have changed again since the batch was made, and Save must then keep returning the later data. After an
	// error, the next batch includes this one.
	Commit(Batch) error
}

// Batch is a group of writes to a [BatchStore]. A nil value is a deletion. Do not modify it.
type Batch struct {
	// Data has results of Store.Save, by key.
	Data map[string][]byte
	// Notes has notes, by name.
	Notes map[string][]byte
}

// The names of notes, and the version of their format.
const (
	keyNotePrefix  = "k"
	memberNoteName = "member"
	noteFormat     = 1
)

// disk keeps the notes of a DurableStore. The methods of a nil disk do nothing.
type disk struct {
	s        *Service
	store    DurableStore
	openedAt time.Time

	mu sync.Mutex
	// wanted is the MemberNote that should be in the Store, and written the one that is.
	wanted, written []byte
	isWriting       bool
}

// noteKey writes the note for an entry whose data is in the Store.
func (d *disk) noteKey(e entry) error {
	if d == nil {
		return nil
	}
	return d.setNote(keyNotePrefix+e.key, (&shardedv1.KeyNote{Fence: e.fence, Time: e.time, Sum: e.sum}).AppendTo([]byte{}))
}

func (d *disk) forgetKey(key string) error {
	if d == nil {
		return nil
	}
	return d.setNote(keyNotePrefix+key, nil)
}

func (d *disk) setNote(name string, note []byte) error {
	if err := d.store.SetNote(name, note); err != nil {
		return fmt.Errorf("Store.SetNote has failed: %w", err)
	}
	return nil
}

// tornVersion returns the version of data that does not match its note, as after a crash between the two writes. Its change
// was not confirmed. So it is just below the version of the note, and each other copy of that one replaces it.
func tornVersion(noted version) version { return version{noted.fence, max(noted.time, 2) - 1} }

// openDisk reads what a DurableStore has. No other function of the service runs yet.
func (s *Service) openDisk(store DurableStore) error {
	s.disk = &disk{s: s, store: store, openedAt: s.node.Now()}
	notes, notesErr := store.Notes()
	keys, keysErr := store.Keys()
	if err := errors.Join(notesErr, keysErr); err != nil {
		return fmt.Errorf("sharded: the Store cannot list its notes and keys: %w", err)
	}
	if err := s.disk.restoreMember(notes[memberNoteName]); err != nil {
		return err
	}
	keys = slices.Clone(keys)
	for name := range notes {
		if key, ok := strings.CutPrefix(name, keyNotePrefix); ok {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		s.disk.restoreKey(key, notes[keyNotePrefix+key])
	}
	if len(notes[memberNoteName]) > 0 {
		return nil
	}
	if err := s.disk.setNote(memberNoteName, s.disk.memberNote(s.advert(nil))); err != nil {
		return fmt.Errorf("sharded: %w", err)
	}
	return nil
}

// restoreMember reads the MemberNote, which may be empty. Until the members of the last run are back, their data is missing.
func (d *disk) restoreMember(encoded []byte) error {
	s := d.s
	if len(encoded) == 0 {
		return nil
	}
	var note shardedv1.MemberNote
	if err := note.Unmarshal(encoded); err != nil {
		return fmt.Errorf("sharded: the note %q of the Store is damaged (%w): restore the Store, or remove that note", memberNoteName, err)
	}
	if note.Format != noteFormat {
		return fmt.Errorf("sharded: the notes of the Store have the format %d, and this version reads %d: run the version that has written them", note.Format, noteFormat)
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
func (d *disk) restoreKey(key string, encoded []byte) {
	s := d.s
	var note shardedv1.KeyNote
	if note.Unmarshal(encoded) != nil || note.Fence > maxVersion || note.Time > maxVersion {
		note.Reset()
	}
	now := s.node.Now()
	data, err := s.store.Save(key)
	e := s.newEntry(key, version{note.Fence, note.Time}, data)
	if err != nil {
		e.sum = unknownSum
		_ = s.keyFailed(key, fmt.Errorf("Store.Save has failed on %s: %w", s.node.ID(), err)) // the other keys work
	}
	isTorn := note.Time == 0 || err == nil && note.Sum != unknownSum && e.sum != note.Sum
	if isTorn {
		e.version = tornVersion(e.version)
	}
	if note.Time == 0 && e.expires != 0 {
		e.expires += micros(now) // its lifetime begins now
	}
	sh := s.shardOf(key)
	sh.set(e)
	sh.restore()
	// The IDs of the last requests have ended with the process. So for a while, the hash of the key stands for any of them.
	if isTorn || e.time > micros(now.Add(-s.config.Timeout-maxRequestAge-time.Minute)) { // a minute for another clock
		sh.applied.add(wire.Key(key), micros(now), now) // which replaces the mark of an earlier start
	}
}

func (d *disk) memberNote(advert *advert) []byte {
	stores := d.s.absences.missingStores()
	if top := d.s.topology.Load(); top != nil {
		for _, m := range top.others {
			if !m.copies.isEmpty() {
				if stores == nil {
					stores = map[uint64]string{}
				}
				stores[m.store()] = m.ID
			}
		}
	}
	note := shardedv1.MemberNote{Format: noteFormat, Store: advert.Store, Copies: advert.Copies, IsEstablished: advert.IsEstablished, Shards: uint32(len(d.s.all))}
	for _, store := range slices.Sorted(maps.Keys(stores)) {
		note.Others = append(note.Others, shardedv1.OtherStore{Member: stores[store], Store: store})
	}
	return note.AppendTo(nil)
}

// noteMember starts to write the MemberNote if it has changed.
func (d *disk) noteMember(advert *advert) {
	if d == nil {
		return
	}
	s := d.s
	note := d.memberNote(advert)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.wanted = note; d.isWriting || bytes.Equal(d.written, note) {
		return
	}
	d.isWriting = true
	s.node.Go(func() {
		err := d.setNote(memberNoteName, note)
		if err != nil {
			s.reporter.noteStore(err, s.node.Now())
			_ = s.pause(s.ctx, maxRetryInterval, nil) // the next check tries again
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.isWriting = false; err == nil {
			d.written = note
		}
		if !bytes.Equal(d.written, d.wanted) {
			s.wake()
		}
	})
}

// isWritten reports whether the Store has the latest MemberNote.
func (d *disk) isWritten() bool {
	if d == nil {
		return true
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return bytes.Equal(d.written, d.wanted)
}
