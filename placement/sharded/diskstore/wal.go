package diskstore

import (
	"encoding/binary"
	"errors"
	"path/filepath"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
)

// wal is a write-ahead log. Its first delta is its generation, in 8 bytes with the lowest first, and each other one a batch:
//
//	batch   change...
//	change  kind, field with the name, field with the value
//	field   varint of the length plus one, bytes; or 0 for a deletion
type wal struct {
	file logfile.Log
	// generation is 0 if the file is empty.
	generation uint64
	// contents has the last change of each key and note.
	contents sharded.Batch
}

// The kinds of changes.
const (
	kindData = 'd'
	kindNote = 'n'
)

// logPageBytes is the size of the pieces in which a batch is written.
const logPageBytes = 256 << 10

var errMalformed = errors.New("a batch is malformed")

func newBatch() sharded.Batch {
	return sharded.Batch{Data: map[string][]byte{}, Notes: map[string][]byte{}}
}

func openWAL(name string) (w *wal, err error) {
	w = &wal{contents: newBatch()}
	var delta []byte
	w.file, err = logfile.Patiently(logfile.Open)(name, logfile.Header{Kind: logfile.Store}, func(page []byte, isLast bool) error {
		delta = append(delta, page...)
		if !isLast {
			return nil
		}
		complete := delta
		delta = nil
		return w.replay(complete)
	})
	switch {
	case errors.Is(err, logfile.ErrDamaged):
		// Its own remedy is to truncate the file. This replica would then lack writes, and still count as current.
		return nil, damagef("%s fails its checks", filepath.Base(name))
	case err != nil:
		return nil, err
	}
	return w, nil
}

func (w *wal) replay(delta []byte) error {
	if w.generation != 0 {
		return w.apply(delta)
	}
	if len(delta) != 8 {
		return errMalformed
	}
	w.generation = binary.LittleEndian.Uint64(delta)
	return nil
}

func (w *wal) changes() int  { return len(w.contents.Data) + len(w.contents.Notes) }
func (w *wal) isEmpty() bool { return w.changes() == 0 }

// restart atomically replaces the file by one without batches.
func (w *wal) restart(generation uint64) error {
	if err := w.file.Replace(slices.Values([][]byte{binary.LittleEndian.AppendUint64(nil, generation)})); err != nil {
		return err
	}
	w.generation = generation
	return nil
}

// append writes an encoded batch to the file, and syncs it.
func (w *wal) append(encoded []byte) error { return w.file.Append(slices.Chunk(encoded, logPageBytes)) }

// apply adds an encoded batch to the contents, which then refer to its bytes.
func (w *wal) apply(encoded []byte) error {
	for len(encoded) > 0 {
		name, rest, hasName := cutField(encoded[1:])
		value, rest, hasValue := cutField(rest)
		switch kind := encoded[0]; {
		case !hasName || !hasValue:
			return errMalformed
		case kind == kindData:
			w.contents.Data[string(name)] = value
		case kind == kindNote:
			w.contents.Notes[string(name)] = value
		default:
			return errMalformed
		}
		encoded = rest
	}
	return nil
}

func encodeBatch(batch sharded.Batch) []byte {
	encoded := make([]byte, 0, sizeOf(batch.Data)+sizeOf(batch.Notes))
	return appendChanges(appendChanges(encoded, kindData, batch.Data), kindNote, batch.Notes)
}

// sizeOf estimates the size of encoded changes.
func sizeOf(changes map[string][]byte) (size int) {
	const overhead = 7
	for name, value := range changes {
		size += overhead + len(name) + len(value)
	}
	return size
}

func appendChanges(b []byte, kind byte, changes map[string][]byte) []byte {
	for name, value := range changes {
		b = append(b, kind)
		b = appendField(b, []byte(name))
		b = appendField(b, value)
	}
	return b
}

func appendField(b, field []byte) []byte {
	if field == nil {
		return append(b, 0)
	}
	return append(binary.AppendUvarint(b, uint64(len(field))+1), field...)
}

func cutField(b []byte) (field, rest []byte, ok bool) {
	length, n := binary.Uvarint(b)
	if n <= 0 || length > uint64(len(b)-n)+1 {
		return nil, nil, false
	}
	if length == 0 {
		return nil, b[n:], true
	}
	end := n + int(length-1)
	return b[n:end], b[end:], true
}
