package clusterstate

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/backup"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

// importKey is a key with the entries that it has after an import. Without any, it is removed.
type importKey struct {
	place
	entries []backup.Content
}

// importEffect is what an import does to the present entries of a key.
type importEffect struct{ isNew, isSame, freesMemory bool }

// origin names the key in an error.
func (k *importKey) origin() string {
	if len(k.entries) > 0 && k.entries[0].Line > 0 {
		return fmt.Sprintf("line %d, key %.60q", k.entries[0].Line, k.key)
	}
	return fmt.Sprintf("key %.60q", k.key)
}

// line returns the line in the input of a key that has entries.
func (k *importKey) line() uint32 { return k.entries[0].Line }

func (k *importKey) repeatedError() error {
	return fmt.Errorf("the key %.256q is already in line %d: remove one of the two", k.key, k.line())
}

// compareTo orders keys by field and name.
func (k *importKey) compareTo(at place) int {
	return cmp.Or(k.field.Compare(at.field), cmp.Compare(k.key, at.key))
}

// isContinuedBy tells a further entry of the key from a repeated line, which would raise a counter.
func (k *importKey) isContinuedBy(e backup.Content) bool {
	if e.Writer == 0 || k.entries[0].Writer == 0 {
		return false
	}
	return !e.IsPart && !e.MayBePart || !slices.ContainsFunc(k.entries, func(other backup.Content) bool {
		return other.Writer == e.Writer && other.IsPart == e.IsPart && other.MayBePart == e.MayBePart && (e.IsPart || other.Value == e.Value)
	})
}

// settled returns what counts of a key's entries: the sum of its parts, and then the values that have not expired, in the
// order of MERGE_LAST. It overwrites its argument.
func settled(entries []backup.Content, now *clock) []backup.Content {
	var sums []backup.Content
	values := entries[:0]
	for _, e := range entries {
		if e.IsPart {
			sums = withPart(sums, e)
		} else if !now.hasReached(e.Expires) {
			values = append(values, e)
		}
	}
	slices.SortStableFunc(values, func(a, b backup.Content) int {
		return cmp.Or(cmp.Compare(a.Written, b.Written), cmp.Compare(a.Writer, b.Writer))
	})
	return slices.Insert(values, 0, sums...)
}

// withPart adds a part to the sum of its shape. There are several only if schemas disagree about the type of the key.
func withPart(sums []backup.Content, part backup.Content) []backup.Content {
	for i := range sums {
		if sum := &sums[i]; mayBeSameShape(sum.Shape, part.Shape) {
			sum.SetAmount(sum.Amount() + part.Amount())
			sum.Shape = cmp.Or(sum.Shape, part.Shape)
			return sums
		}
	}
	return append(sums, part)
}

func mayBeSameShape(a, b string) bool {
	return a == b || a == "" || b == "" || a == anyShape || b == anyShape
}

func (k *importKey) action(effect importEffect) ImportAction {
	switch {
	case len(k.entries) == 0:
		return ImportRemoves
	case effect.isNew:
		return ImportAdds
	case effect.isSame:
		return importKeeps
	}
	return ImportChanges
}

// equals compares the key with the settled entries of the store.
func (k *importKey) equals(present []backup.Content) bool {
	isSame := func(a, b backup.Content) bool {
		return a.Value == b.Value && a.Expires == b.Expires && a.IsPart == b.IsPart && mayBeSameShape(a.Shape, b.Shape)
	}
	if slices.EqualFunc(k.entries, present, isSame) {
		return true
	}
	return len(present) == 1 && present[0].IsPart && k.mayHaveSum(present[0].Amount())
}

// mayHaveSum reports whether the entries can be the parts of a counter with a sum.
func (k *importKey) mayHaveSum(sum int64) bool {
	for _, e := range k.entries {
		if !e.IsPart && !e.MayBePart {
			return false
		}
		sum -= e.Amount()
	}
	return sum == 0
}

// ops returns the operations that write the settled entries.
func (k *importKey) ops() []ledger.Op {
	ops := make([]ledger.Op, 0, len(k.entries))
	if len(k.entries) == 0 || k.entries[0].IsPart {
		ops = append(ops, ledger.Op{Kind: ledger.Remove, Field: k.field, Key: k.key})
	}
	for i, e := range k.entries {
		op := ledger.Op{Kind: ledger.Set, Field: k.field, Key: k.key, Value: []byte(e.Value), Expires: e.Expires, Shape: []byte(e.Shape)}
		if e.MayBePart {
			op.Shape = []byte(anyShape)
		}
		if i > 0 {
			op.Kind = ledger.Sibling
		} else if e.IsPart {
			op.Kind, op.Amount = ledger.Add, e.Amount()
		}
		ops = append(ops, op)
	}
	return ops
}
