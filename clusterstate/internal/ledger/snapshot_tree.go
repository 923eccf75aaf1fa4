package ledger

import (
	"cmp"
	"hash/maphash"
	"slices"
)

// tree is a persistent hash trie with the entries of one field, from which a Snapshot serves reads without a lock. A change
// copies only the path to its leaf. Two versions share all other nodes, so comparing them can skip everything unchanged.
//
// A tree value is one node, and the zero value is an empty leaf. All entries of a key are in the same leaf.
type tree struct {
	// children has a subtree for each value of the next branchBits bits of a key's hash. It is nil in a leaf.
	children *[branches]tree
	// slots has the entries of a leaf, sorted by compareSlots. It is nil in an inner node.
	slots []Slot
}

const (
	// branchBits is the number of hash bits that each level consumes, beginning with the highest.
	branchBits = 4
	branches   = 1 << branchBits
	// maxLeaf is the most slots of a leaf, unless all have the same hash.
	maxLeaf = 32
)

// Slot is an entry as a snapshot stores it.
type Slot struct {
	*Entry
	// hash caches hashOf(Key()).
	hash uint64
}

// hashSeed differs between processes, so that nobody can choose keys that fill one leaf. No message depends on it.
var hashSeed = maphash.MakeSeed()

func hashOf(key string) uint64 { return maphash.String(hashSeed, key) }

// branchOf returns the index of the child for a hash, in a node at the given depth. The root has depth 0.
func branchOf(hash uint64, depth int) int {
	return int(hash << (depth * branchBits) >> (64 - branchBits))
}

func compareSlots(a, b Slot) int {
	if a.hash != b.hash {
		return cmp.Compare(a.hash, b.hash)
	}
	return compareEntries(a.Entry, b.Entry)
}

func (t *tree) isEmpty() bool { return t.children == nil && len(t.slots) == 0 }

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

// firstKey returns the leading slots that have the same key as slots[0].
func firstKey(slots []Slot) []Slot {
	n := 1
	for n < len(slots) && slots[n].hash == slots[0].hash && slots[n].Key() == slots[0].Key() {
		n++
	}
	return slots[:n:n]
}

// toggle returns a copy of t in which each of the sorted slots is removed if t has it, and added otherwise. So one pass
// applies both the insertions and the deletions of a merge.
func (t tree) toggle(slots []Slot, depth int) tree {
	if t.children == nil {
		return build(symmetricDifference(t.slots, slots), depth)
	}
	children := *t.children
	for len(slots) > 0 {
		branch, n := firstBranch(slots, depth)
		children[branch] = children[branch].toggle(slots[:n], depth+1)
		slots = slots[n:]
	}
	// Collapse the node into a leaf if its children are leaves with few slots.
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
		t.children[branch] = build(slots[:n], depth+1)
		slots = slots[n:]
	}
	return t
}

// firstBranch returns the child to which slots[0] belongs, and how many of the sorted slots belong to that child.
func firstBranch(slots []Slot, depth int) (branch, n int) {
	branch = branchOf(slots[0].hash, depth)
	for n < len(slots) && branchOf(slots[n].hash, depth) == branch {
		n++
	}
	return branch, n
}

// symmetricDifference returns the slots that are in exactly one of two sorted lists. The result may share memory with b.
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
			result = append(result, a[0])
			a = a[1:]
		case order > 0:
			result = append(result, b[0])
			b = b[1:]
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

// appendChangedKeys appends the keys whose entries differ between t and other.
func (t *tree) appendChangedKeys(keys []string, other *tree) []string {
	switch {
	case t.children != nil && t.children == other.children:
	// Both versions share this subtree.
	case t.children != nil && other.children != nil:
		for i := range t.children {
			keys = t.children[i].appendChangedKeys(keys, &other.children[i])
		}
	case len(t.slots) > 0 && len(t.slots) == len(other.slots) && &t.slots[0] == &other.slots[0]:
		// Both versions share this leaf.
	default:
		changed := symmetricDifference(t.appendTo(nil), other.appendTo(nil))
		for len(changed) > 0 {
			keys = append(keys, changed[0].Key())
			changed = changed[len(firstKey(changed)):]
		}
	}
	return keys
}
