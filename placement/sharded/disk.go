package sharded

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// The names of notes, and the versions of their format.
const (
	keyNotePrefix   = "k"
	memberNoteName  = "member"
	epochNotePrefix = "e"
	noteFormat      = 1
	// quorumNoteFormat differs only in that versions without a quorum refuse it.
	quorumNoteFormat = 2
)

// disk keeps the notes of a DurableStore. The methods of a nil disk do nothing.
type disk struct {
	s        *Service
	store    DurableStore
	openedAt time.Time
	// committer is nil unless it is a BatchStore.
	committer *committer
	stalls    stalls

	mu sync.Mutex
	// wanted is the MemberNote that should be in the Store, and written the one that is.
	wanted, written []byte
	isWriting       bool
	// lineage is that of written.
	lineage uint64
	// err is the result of the last write of that note. It stands for the health of the whole Store.
	err error
	// isSuspect: another write has failed since.
	isSuspect bool
}

// noteKey writes the note for an entry whose data the Store has got. Like all writes, it is durable only after flush or await.
func (d *disk) noteKey(e *entry, data []byte) error {
	if d == nil {
		return nil
	}
	name, note := keyNotePrefix+e.key, shardedv1.KeyNote{Fence: e.fence, Time: e.time, Sum: e.sum}
	if d.committer == nil {
		return d.setNote(name, note.AppendTo([]byte{}))
	}
	if e.sum == unknownSum {
		return errors.New("it cannot be committed, because Store.Save has failed")
	}
	note.Bytes, note.Expires = uint64(e.size), e.expires
	encoded, data := note.AppendTo([]byte{}), bytes.Clone(data) // a later change may overwrite it in place
	e.commit = d.committer.add(func(b Batch) { b.Data[e.key], b.Notes[name] = data, encoded })
	return nil
}

// lacks reports whether an entry must be recorded again before it is durable.
func (d *disk) lacks(e entry) bool { return d.isBatched() && e.sum == unknownSum }

func (d *disk) isBatched() bool { return d != nil && d.committer != nil }

func (d *disk) forgetKey(key string) error { return d.setNote(keyNotePrefix+key, nil) }

// deleteKey removes a key without a trace. unload removes its data from the Store.
func (d *disk) deleteKey(key string, unload func() error) error {
	if !d.isBatched() {
		if err := d.forgetKey(key); err != nil { // first, or a crash would leave a deletion
			return err
		}
		return unload()
	}
	if err := unload(); err != nil {
		return err
	}
	d.committer.add(func(b Batch) { b.Data[key], b.Notes[keyNotePrefix+key] = nil, nil })
	return nil
}

func epochNoteName(shard int) string { return fmt.Sprint(epochNotePrefix, shard) }

func (d *disk) noteEpoch(shard int, e epoch) error {
	var note []byte
	if encoded := e.encode(); encoded != nil {
		note = encoded.AppendTo(nil)
	}
	return d.setNote(epochNoteName(shard), note)
}

func (d *disk) setNote(name string, note []byte) error {
	switch {
	case d == nil:
	case d.committer != nil:
		d.committer.add(func(b Batch) { b.Notes[name] = note })
	default:
		if err := d.setTimedNote(name, note); err != nil {
			d.suspect()
			return fmt.Errorf("Store.SetNote has failed: %w", err)
		}
	}
	return nil
}

// await waits until an entry.commit is durable.
func (d *disk) await(ctx context.Context, commit uint64) error {
	if commit == 0 || !d.isBatched() {
		return nil
	}
	return d.committer.await(ctx, commit)
}

// flush waits until all writes so far are durable.
func (d *disk) flush(ctx context.Context) error { return d.await(ctx, math.MaxUint64) }

// suspect makes a member with a quorum write its note again, which tells a failing disk from a key that the Store refuses.
func (d *disk) suspect() {
	if d != nil && d.s.quorum != nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.isSuspect = true
	}
}

// commitProblem returns an error while further writes would only pile up in memory.
func (d *disk) commitProblem() error {
	if !d.isBatched() {
		return nil
	}
	return d.committer.problem()
}

// problem returns an error while the Store takes no writes.
func (d *disk) problem() error {
	if d == nil || d.isBatched() {
		return d.commitProblem()
	}
	if err := d.stallProblem(); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.err
}

// isBoundTo reports whether the Store has noted that it belongs to a quorum.
func (d *disk) isBoundTo(lineage uint64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return lineage != 0 && d.lineage == lineage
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
	note := d.s.binding.note()
	note.Store, note.Copies, note.IsEstablished, note.Shards = advert.Store, advert.Copies, advert.IsEstablished, uint32(len(d.s.all))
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
	lineage := d.s.binding.note().Lineage // first, so that the note is no older
	note := d.memberNote(advert)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wanted = note
	if d.isWriting || bytes.Equal(d.written, note) && d.lineage == lineage && !d.isSuspect {
		return
	}
	d.isWriting, d.isSuspect = true, false
	d.s.node.Go(func() { d.writeMember(note, lineage) })
}

func (d *disk) writeMember(note []byte, lineage uint64) {
	s := d.s
	err := cmp.Or(d.setNote(memberNoteName, note), d.flush(s.ctx))
	if err != nil {
		s.reporter.noteStore(err, s.node.Now())
		_ = s.pause(s.ctx, maxRetryInterval, nil) // the next check tries again
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	hasNews := d.lineage != lineage || (err == nil) != (d.err == nil)
	if d.isWriting, d.err = false, err; err == nil {
		d.written, d.lineage = note, lineage
	}
	if hasNews || !bytes.Equal(d.written, d.wanted) {
		s.wake()
	}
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
