package ledger

import (
	"cmp"
	"hash/maphash"
	"slices"
	"strings"
)

// tree is an immutable set of entries, sorted by the hashes of their keys. A change copies the path to its leaf, so
// two versions share all else, and their difference is found in time that is in proportion to it.
//
// An inner node has a child for each value of the next four bits of a hash, and a leaf has slots. All entries of a key
// are in one leaf.
type tree struct {
	children *[branches]tree
	slots    []Slot
}

const (
	branchBits = 4
	branches   = 1 << branchBits
	// maxLeaf is the most slots of a leaf, unless all have the same hash.
	maxLeaf = 32
)

// Slot is the place of an entry in a snapshot.
type Slot struct {
	*Entry
	hash uint64
}

// hashSeed differs between processes, so that nobody can choose keys that fill one leaf. No message depends on it.
var hashSeed = maphash.MakeSeed()

func hashOf(key string) uint64 { return maphash.String(hashSeed, key) }

func branchOf(hash uint64, depth int) int {
	return int(hash << (depth * branchBits) >> (64 - branchBits))
}

func compareSlots(a, b Slot) int {
	if a.hash != b.hash {
		return cmp.Compare(a.hash, b.hash)
	}
	return cmp.Or(strings.Compare(a.Key(), b.Key()), cmp.Compare(a.writer, b.writer), cmp.Compare(a.number, b.number))
}

func (t *tree) isEmpty() bool { return t.children == nil && len(t.slots) == 0 }

// get returns the slots of a key.
func (t *tree) get(key string) []Slot {
	hash := hashOf(key)
	for rest := hash; t.children != nil; rest <<= branchBits {
		t = &t.children[rest>>(64-branchBits)]
	}
	for i, s := range t.slots {
		if s.hash == hash && s.Key() == key {
			return firstKey(t.slots[i:])
		}
	}
	return nil
}

// firstKey returns the slots that have the key of the first one.
func firstKey(slots []Slot) []Slot {
	n := 1
	for n < len(slots) && slots[n].hash == slots[0].hash && slots[n].Key() == slots[0].Key() {
		n++
	}
	return slots[:n:n]
}

// toggle returns the tree without those of the sorted slots that it has, and with the others.
func (t tree) toggle(slots []Slot, depth int) tree {
	if t.children == nil {
		return build(symmetricDifference(t.slots, slots), depth)
	}
	children := *t.children
	for len(slots) > 0 {
		branch, n := firstBranch(slots, depth)
		children[branch], slots = children[branch].toggle(slots[:n], depth+1), slots[n:]
	}
	total := 0
	for i := range children {
		total += len(children[i].slots)
		if children[i].children != nil || total > maxLeaf/2 {
			return tree{children: &children}
		}
	}
	return tree{slots: (&tree{children: &children}).appendTo(make([]Slot, 0, total))}
}

// build returns a tree with a copy of sorted slots.
func build(slots []Slot, depth int) tree {
	if len(slots) == 0 {
		return tree{}
	}
	if len(slots) <= maxLeaf || slots[0].hash == slots[len(slots)-1].hash {
		return tree{slots: slices.Clone(slots)}
	}
	t := tree{children: new([branches]tree)}
	for len(slots) > 0 {
		branch, n := firstBranch(slots, depth)
		t.children[branch], slots = build(slots[:n], depth+1), slots[n:]
	}
	return t
}

// firstBranch returns the branch of the first of some sorted slots, and the number of slots in it.
func firstBranch(slots []Slot, depth int) (branch, n int) {
	branch = branchOf(slots[0].hash, depth)
	for n < len(slots) && branchOf(slots[n].hash, depth) == branch {
		n++
	}
	return branch, n
}

// symmetricDifference returns the slots that are in exactly one of two sorted lists. The result can be one of them.
func symmetricDifference(a, b []Slot) []Slot {
	if len(a) == 0 {
		return b
	}
	result := make([]Slot, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		order := 0
		if a[0].Entry != b[0].Entry {
			order = compareSlots(a[0], b[0])
		}
		switch {
		case order < 0:
			result, a = append(result, a[0]), a[1:]
		case order > 0:
			result, b = append(result, b[0]), b[1:]
		default:
			a, b = a[1:], b[1:]
		}
	}
	return append(append(result, a...), b...)
}

func (t *tree) appendTo(slots []Slot) []Slot {
	t.leaves(func(leaf []Slot) bool { slots = append(slots, leaf...); return true })
	return slots
}

// leaves calls yield with the slots of each leaf, and reports whether it has always returned true.
func (t *tree) leaves(yield func([]Slot) bool) bool {
	if t.children == nil {
		return yield(t.slots)
	}
	for i := range t.children {
		if !t.children[i].leaves(yield) {
			return false
		}
	}
	return true
}

// appendChangedKeys appends the keys that have other entries in another tree.
func (t *tree) appendChangedKeys(keys []string, other *tree) []string {
	switch {
	case t.children != nil && t.children == other.children:
	case t.children != nil && other.children != nil:
		for i := range t.children {
			keys = t.children[i].appendChangedKeys(keys, &other.children[i])
		}
	case len(t.slots) > 0 && len(t.slots) == len(other.slots) && &t.slots[0] == &other.slots[0]:
	default:
		for slots := symmetricDifference(t.appendTo(nil), other.appendTo(nil)); len(slots) > 0; slots = slots[len(firstKey(slots)):] {
			keys = append(keys, slots[0].Key())
		}
	}
	return keys
}
