package sharded

import "bytes"

// A handler of the application writes to the Store in place. If it panics, or returns because its context has ended, it may have
// done only a part of its work. This file then puts its key back, before tenure.runOn looks for changes to replicate. A Map needs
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
func (sh *shard) undoUnfinished(op *operation, u undo) (isUndone bool, err error) {
	isCutShort := op.ctx != nil && op.ctx.Err() != nil && !sh.s.isMap
	if !isCutShort && !op.hasPanicked {
		return false, nil
	}
	if isCutShort {
		// A write stays in doubt, because its handler may have had effects outside the Store.
		err = &refusal{
			text:           "the request ended while its handler was running on " + sh.s.node.ID(),
			mayHaveChanged: op.isWrite,
			isFinal:        op.isWrite,
		}
	}
	if !u.isPossible {
		return false, err
	}
	if loadErr := sh.s.load(op.key, u.saved); loadErr != nil {
		return false, &refusal{
			text:           "the handler has not finished, and its writes cannot be undone: " + loadErr.Error(),
			mayHaveChanged: true,
			isFinal:        true,
		}
	}
	return true, err
}
