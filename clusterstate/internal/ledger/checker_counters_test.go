package ledger

import (
	"encoding/binary"
	"math/big"
	"strconv"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
)

// The checker has two counters. Members that write bare entries only relay the one that is reset, because their own parts cannot be.
const (
	lastingKey = "lasting"
	resetKey   = "reset"
)

// bareEntry returns the bytes of an operation without shape and tally, as stored entries can be.
func bareEntry(op *Op, stamp int64) []byte {
	e := clusterstatev1.Entry{Type: op.Field.Type, Field: op.Field.Number, Key: []byte(op.Key), Stamp: stamp, Expires: op.Expires, Value: op.Value}
	if op.Kind == Add {
		e.Value, e.IsPart = binary.AppendVarint(nil, op.Amount), true
	}
	return e.AppendTo(nil)
}

// addBare is Add with a bare entry.
func addBare(l *Ledger, amount int64) {
	w := l.newWrite(0)
	for _, s := range w.snapshot.Get(counter, lastingKey) {
		if s.writer == l.id {
			w.deleted, amount = append(w.deleted, s.Entry), amount+s.Amount()
		}
	}
	w.put(fieldKey{counter, lastingKey}, clusterstatev1.Entry{Value: binary.AppendVarint(nil, amount), IsPart: true})
	w.mergeUnlessEmpty()
}

func (w *world) count(m *member) {
	switch dice := w.IntN(12); {
	case m.writesBare:
		addBare(m.ledger, w.addition(m, lastingKey).Amount)
		w.seen["bare additions"]++
	case dice == 0:
		w.must(m.ledger.Write(w.now, w.removal(m)))
	case dice == 1:
		w.must(m.ledger.Write(w.now, w.importOps(m)...))
	case dice < 5:
		w.must(m.ledger.Write(w.now, w.addition(m, lastingKey)))
	default:
		w.must(m.ledger.Write(w.now, w.addition(m, resetKey)))
	}
	w.check(m)
}

func (w *world) addition(m *member, key string) Op {
	amount := w.Int64N(200) - 50
	w.record(m, operation{key: key, isAddition: true, amount: amount}, func(operation) bool { return false })
	return Op{Kind: Add, Field: counter, Key: key, Amount: amount, Shape: []byte("sum")}
}

func (w *world) removal(m *member) Op {
	w.record(m, operation{key: resetKey}, func(operation) bool { return true })
	return Op{Kind: Remove, Field: counter, Key: resetKey}
}

// importOps returns what an import writes for a counter, and for a key with a conflict.
func (w *world) importOps(m *member) []Op {
	ops := []Op{w.removal(m), w.addition(m, resetKey)}
	for _, kind := range []Kind{Set, Sibling} {
		index := w.record(m, operation{key: "k0", isValue: true}, func(operation) bool { return kind == Set })
		ops = append(ops, Op{Kind: kind, Field: values, Key: "k0", Value: strconv.AppendInt(nil, int64(index), 10)})
	}
	w.seen["imports"]++
	return ops
}

// checkCounter compares a counter with the additions in live, and takes them out of it.
func (w *world) checkCounter(snapshot *Snapshot, key string, live *big.Int) {
	var want, got int64
	var mustExist, exists bool
	for i := range w.ops {
		if op := &w.ops[i]; op.isAddition && live.Bit(i) == 1 && op.key == key {
			want, mustExist = want+op.amount, true
			live.SetBit(live, i, 0)
		}
	}
	Amounts(snapshot.Get(counter, key), func(e *Entry, amount int64) {
		if got, exists = got+amount, true; amount != e.Amount() {
			w.seen["resets of a later part"]++
		}
	})
	if got != want || exists != mustExist {
		w.failf("the counter %s is %d, %v; want %d, %v", key, got, exists, want, mustExist)
	}
}
