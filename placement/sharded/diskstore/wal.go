package diskstore

import (
	"encoding/binary"
	"errors"
	"path/filepath"
	"slices"
	"sync"

	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
)

// wal is one of the engine's two write-ahead logs. It appends each committed batch to a file, and keeps the changes in memory
// too, so the file is read only at a start.
//
// Package logfile provides the file: a sequence of entries with checksums, each of which survives a crash completely or not
// at all. It passes an entry in one or more chunks. (Its own words are delta and page.) The first entry is the generation, in
// 8 little-endian bytes. Each further entry is a batch:
//
//	batch   any number of changes
//	change  kindData or kindNote in one byte, a field with the key or name, a field with the new value
//	field   the length plus one as a varint, and the bytes; or a single 0 for nil, which as a value means a deletion
type wal struct {
	// file is locked against other processes until it is closed.
	file logfile.Log
	// generation is a serial number that rises each time the log is emptied for reuse, and orders the two logs (see engine.go).
	// It is 0 if the file has no entry yet.
	generation uint64
	// contents has the latest change of each key and note in the file. Store.mu guards it.
	contents changeSet
}

// The kinds of changes.
const (
	kindData = 'd' // changes the value of an application's key
	kindNote = 'n' // changes a note, which is metadata of package sharded
)

// logChunkBytes is the greatest size of the chunks in which a batch is passed to package logfile.
const logChunkBytes = 256 << 10

// errMalformed is the error for an entry that has a correct checksum, but not the format above.
var errMalformed = errors.New("a batch is malformed")

// openWAL opens or creates a log, locks it, and reads its changes into memory.
func openWAL(name string) (*wal, error) {
	open := logfile.Patiently(logfile.Open) // waits a second for an exiting process to release its lock
	return readWAL(name, func(header logfile.Header, read logfile.Reader) (logfile.Log, error) { return open(name, header, read) })
}

// readWAL reads the changes of the real or simulated file that open opens. name is for errors.
func readWAL(name string, open func(logfile.Header, logfile.Reader) (logfile.Log, error)) (w *wal, err error) {
	w = new(wal)
	var entry []byte
	readChunk := func(chunk []byte, isLast bool) error {
		entry = append(entry, chunk...)
		if !isLast {
			return nil
		}
		complete := entry
		entry = nil // w.contents will point into the buffer, so it cannot be reused
		return w.replay(complete)
	}
	w.file, err = open(logfile.Header{Kind: logfile.Store}, readChunk)
	switch {
	case errors.Is(err, logfile.ErrDamaged):
		// Hide logfile's error, which advises truncating the file. This member would then lack confirmed writes, while the
		// cluster still took its copy for up to date.
		return nil, damagef("%s fails its checks", filepath.Base(name))
	case err != nil:
		return nil, err
	}
	return w, nil
}

// replay takes in one entry of the file while the log is opened.
func (w *wal) replay(entry []byte) error {
	if w.generation != 0 {
		return w.contents.add(entry)
	}
	if len(entry) != 8 {
		return errMalformed
	}
	w.generation = binary.LittleEndian.Uint64(entry)
	return nil
}

func (w *wal) isEmpty() bool { return w.contents.count() == 0 }

// restart atomically replaces the file by one with a new generation and no batches. It does not change w.contents.
func (w *wal) restart(generation uint64) error {
	firstEntry := binary.LittleEndian.AppendUint64(nil, generation)
	if err := w.file.Replace(slices.Values([][]byte{firstEntry})); err != nil {
		return err
	}
	w.generation = generation
	return nil
}

// commit appends a batch to the file. It then holds excludeReaders to call beforeVisible, and to add the batch to w.contents.
func (w *wal) commit(batch sharded.Batch, excludeReaders sync.Locker, beforeVisible func(data map[string][]byte) error) error {
	encoded := encodeBatch(batch)
	if err := w.append(encoded); err != nil {
		return err
	}
	excludeReaders.Lock()
	defer excludeReaders.Unlock()
	if err := beforeVisible(batch.Data); err != nil {
		return err
	}
	return w.contents.add(encoded)
}

// append writes an encoded batch to the file, and syncs it. It does not change w.contents.
func (w *wal) append(encoded []byte) error {
	return w.file.Append(slices.Chunk(encoded, logChunkBytes))
}

// cutChange decodes the change at the start of b, and also returns the bytes after it. ok is false if b is malformed.
func cutChange(b []byte) (about recordID, content, rest []byte, ok bool) {
	kind := b[0]
	name, rest, hasName := cutField(b[1:])
	content, rest, hasContent := cutField(rest)
	isKnown := kind == kindData || kind == kindNote
	return recordIDOf(kind, name), content, rest, isKnown && hasName && hasContent
}

func encodeBatch(batch sharded.Batch) []byte {
	encoded := make([]byte, 0, sizeOf(batch.Data)+sizeOf(batch.Notes))
	encoded = appendChanges(encoded, kindData, batch.Data)
	return appendChanges(encoded, kindNote, batch.Notes)
}

// sizeOf estimates the size of encoded changes, for the capacity of a buffer.
func sizeOf(changes map[string][]byte) (size int) {
	const overhead = 7 // one byte for the kind, and three for each length
	for name, value := range changes {
		size += overhead + len(name) + len(value)
	}
	return size
}

func appendChanges(b []byte, kind byte, changes map[string][]byte) []byte {
	for name, value := range changes {
		b = appendChange(b, kind, []byte(name), value)
	}
	return b
}

func appendChange(b []byte, kind byte, name, content []byte) []byte {
	return appendField(appendField(append(b, kind), name), content)
}

// appendField appends a slice with its length, in a way that distinguishes nil from an empty slice.
func appendField(b, field []byte) []byte {
	if field == nil {
		return append(b, 0)
	}
	return append(binary.AppendUvarint(b, uint64(len(field))+1), field...)
}

// cutField decodes the result of appendField at the start of b, and also returns the bytes after it. ok is false if b is malformed.
func cutField(b []byte) (field, rest []byte, ok bool) {
	lengthPlusOne, n := binary.Uvarint(b)
	if n <= 0 || lengthPlusOne > uint64(len(b)-n)+1 {
		return nil, nil, false
	}
	if lengthPlusOne == 0 {
		return nil, b[n:], true
	}
	end := n + int(lengthPlusOne-1)
	return b[n:end], b[end:], true
}
