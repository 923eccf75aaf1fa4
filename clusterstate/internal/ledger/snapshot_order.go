package ledger

import (
	"cmp"
	"slices"
	"sort"
	"strings"
)

// order is a persistent B+ tree with the entries of one field, sorted by key. With it, a Snapshot reads a range of keys without
// looking at the others. Single keys are read from the hash trie (snapshot_tree.go), which is several times as fast. A change
// copies only the path to its leaf.
//
// An order value is one node, which is never empty. nil is the tree without entries.
type order struct {
	// first is the least entry below the node.
	first *Entry
	// entries has the entries of a leaf, sorted by compareEntries. It is nil in an inner node.
	entries []*Entry
	// children has the subtrees of an inner node, which all have the same height. It is nil in a leaf.
	children []*order
}

const (
	// maxWidth is the most entries or children of a node.
	maxWidth = 64
	// minWidth is the width below which a node is joined with a neighbour.
	minWidth = maxWidth / 4
)

func compareEntries(a, b *Entry) int {
	if byKey := strings.Compare(a.Key(), b.Key()); byKey != 0 {
		return byKey
	}
	return cmp.Or(cmp.Compare(a.writer, b.writer), cmp.Compare(a.number, b.number))
}

func (o *order) isNarrow() bool { return len(o.entries)+len(o.children) < minWidth }

// toggle returns a copy of a tree in which each of the sorted entries is removed if the tree has it, and added otherwise.
func (o *order) toggle(changes []*Entry) *order {
	nodes := cmp.Or(o, &order{}).replacements(changes)
	for len(nodes) > 1 {
		nodes = parentsOf(nodes)
	}
	if len(nodes) == 0 {
		return nil
	}
	root := nodes[0]
	for len(root.children) == 1 {
		root = root.children[0]
	}
	return root
}

// replacements is toggle for any node. It returns as many nodes of the same height as the result needs.
func (o *order) replacements(changes []*Entry) []*order {
	if o.children == nil {
		return leavesOf(toggled(o.entries, changes))
	}
	children := make([]*order, 0, len(o.children)+1)
	rest, hasNarrow := o.children, false
	for len(changes) > 0 {
		at := lastChild(rest, func(first *Entry) bool { return compareEntries(first, changes[0]) <= 0 })
		count := len(changes)
		if at+1 < len(rest) {
			count, _ = slices.BinarySearchFunc(changes, rest[at+1].first, compareEntries)
		}
		changed := rest[at].replacements(changes[:count])
		hasNarrow = hasNarrow || slices.ContainsFunc(changed, (*order).isNarrow)
		children = append(append(children, rest[:at]...), changed...)
		rest, changes = rest[at+1:], changes[count:]
	}
	children = append(children, rest...)
	if hasNarrow {
		children = joinNarrow(children)
	}
	return parentsOf(children)
}

// lastChild returns the index of the last child whose first entry is early enough, or 0 if there is none.
func lastChild(children []*order, isEarlyEnough func(first *Entry) bool) int {
	return sort.Search(len(children)-1, func(i int) bool { return !isEarlyEnough(children[i+1].first) })
}

// toggled is toggle for a sorted list.
func toggled(entries, changes []*Entry) []*Entry {
	result := make([]*Entry, 0, len(entries)+len(changes))
	for _, e := range changes {
		at, isPresent := slices.BinarySearchFunc(entries, e, compareEntries)
		result = append(result, entries[:at]...)
		entries = entries[at:]
		if isPresent {
			entries = entries[1:]
		} else {
			result = append(result, e)
		}
	}
	return append(result, entries...)
}

// joinNarrow joins each narrow node with a neighbour, so that deletions leave no sparse tree.
func joinNarrow(nodes []*order) (joined []*order) {
	for _, next := range nodes {
		if len(joined) == 0 {
			joined = append(joined, next)
			continue
		}
		others, last := joined[:len(joined)-1], joined[len(joined)-1]
		switch {
		case !last.isNarrow() && !next.isNarrow():
			joined = append(joined, next)
		case next.children == nil:
			joined = append(others, leavesOf(slices.Concat(last.entries, next.entries))...)
		default:
			joined = append(others, parentsOf(joinNarrow(slices.Concat(last.children, next.children)))...)
		}
	}
	return joined
}

func leavesOf(entries []*Entry) []*order {
	return divide(entries, func(part []*Entry) *order { return &order{first: part[0], entries: part} })
}

func parentsOf(children []*order) []*order {
	return divide(children, func(part []*order) *order { return &order{first: part[0].first, children: part} })
}

// divide makes as few nodes as possible, of equal width. Each gets a copy of its part, so that it keeps no other part in memory.
func divide[T any](all []T, newNode func(part []T) *order) (nodes []*order) {
	for left := (len(all) + maxWidth - 1) / maxWidth; left > 0; left-- {
		width := len(all) / left
		nodes = append(nodes, newNode(slices.Clone(all[:width])))
		all = all[width:]
	}
	return nodes
}

// ascend calls yield with each entry whose key is start or greater, and reports whether it has always returned true.
func (o *order) ascend(start string, yield func(*Entry) bool) bool {
	if o == nil {
		return true
	}
	from := sort.Search(len(o.entries), func(i int) bool { return o.entries[i].Key() >= start })
	for _, e := range o.entries[from:] {
		if !yield(e) {
			return false
		}
	}
	from = lastChild(o.children, func(first *Entry) bool { return first.Key() < start })
	for _, child := range o.children[from:] {
		if !child.ascend(start, yield) {
			return false
		}
	}
	return true
}
