package sharded

import (
	"bytes"
	"fmt"
)

// A handler of the application writes to the Store in place. If it panics, or returns because its context has ended, it may have
// done only a part of its work. It may also leave more data than can be stored. This file then puts its key back. A Map needs
// none of this, because its handlers store a value in one step, at their end.

// undo is what Store.Save gave for a key before a handler could write it.
type undo struct {
	saved []byte
	// isPossible is false if the handler cannot write in place, or Save has failed.
	isPossible bool
}

// saveBeforeWrite reads the key of an operation. That also finds damage, which the handler's own reads would not show to the
// service. The caller has access to the Store.
func (sh *shard) saveBeforeWrite(op *operation) undo {
	if !op.isWrite || sh.s.isMap {
		return undo{}
	}
	saved, err := sh.readValue(op.key)
	return undo{saved: bytes.Clone(saved), isPossible: err == nil} // the handler may overwrite the bytes of the Store
}

// undoUnfinished puts the key back unless the handler has finished its work. The error replaces the handler's response. The caller
// has access to the Store.
func (sh *shard) undoUnfinished(op *operation) (isUndone bool, err error) {
	isCutShort := op.ctx != nil && op.ctx.Err() != nil && !sh.s.isMap
	if !isCutShort && !op.hasPanicked {
		return false, nil
	}
	const cutShort = "the request ended while its handler was running on %s"
	if isCutShort && op.isWrite {
		err = failedWritef(cutShort, sh.s.node.ID())
	} else if isCutShort {
		err = refusef(cutShort, sh.s.node.ID())
	}
	if !op.undo.isPossible {
		return false, err
	}
	if loadErr := sh.s.load(op.key, op.undo.saved); loadErr != nil {
		return false, failedWritef("the handler has not finished, and its writes cannot be undone: %v", loadErr)
	}
	return true, err
}

// undoOversized puts the key back if the handler has let its data grow beyond MaxBytes, or although a disk is full. The error replaces
// the handler's response. The caller has access to the Store.
func (sh *shard) undoOversized(op *operation, data []byte) error {
	if !op.undo.isPossible {
		return nil
	}
	excess := sh.checkGrowth(op.key, data)
	if len(data) > MaxBytes && len(op.undo.saved) <= MaxBytes {
		excess = refusef("the key would have %d bytes, and the limit is %d: distribute the data over several keys", len(data), MaxBytes)
	}
	if excess == nil {
		return nil
	}
	if err := sh.s.load(op.key, op.undo.saved); err != nil {
		return failedWritef("the key has grown too large, and that cannot be undone: %v", err)
	}
	return failedWritef("%v", excess)
}

// failedWritef returns the refusal of a write whose handler has run. It stays in doubt, because the handler may have had effects
// outside the Store.
func failedWritef(format string, args ...any) *refusal {
	return &refusal{text: fmt.Sprintf(format, args...), mayHaveChanged: true, isFinal: true}
}
