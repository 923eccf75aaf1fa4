package main

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/state"
)

const (
	keyBytes   = 16
	valueBytes = 100
	// stamp is a wall clock of today, in milliseconds.
	stamp = 1_800_000_000_000

	messageName = "compare.State"
	// memoryLimit has room for a million entries.
	memoryLimit = 1 << 30
)

// values is the handle of all entries.
type values = clusterstate.Map[string, []byte]

// openStore opens a store, with a file unless its name is empty.
func openStore(node hearsay.AnyNode, file string) (*clusterstate.Store, *values) {
	store := must(clusterstate.Open(node, clusterstate.Config{File: file, Memory: memoryLimit}))
	return store, clusterstate.NewMap[string](clusterstate.Bind(store, messageName), clusterstate.Field[[]byte]{Name: "values", Number: 1})
}

func keyOf(index int) string { return fmt.Sprintf("key-%012d", index) }

// valueOf returns random bytes that depend only on a version.
func valueOf(version, size int) []byte {
	value, random := make([]byte, 0, size+8), rand.NewPCG(uint64(version), 0)
	for len(value) < size {
		value = binary.LittleEndian.AppendUint64(value, random.Uint64())
	}
	return value[:size]
}

// history is a state that many processes have written. Running them all would take much longer than the measurement.
type history struct {
	random *rand.Rand
	// writers has the sorted IDs, and heads the number of the last write of each.
	writers, heads []uint64
	// live has the last write of each key.
	live   []write
	writes int
}

type write struct {
	key, writer, version int
	number               uint64
}

// newHistory writes some keys, and then replaces random ones.
func newHistory(entries, replaced, writers int) *history {
	h := &history{random: rand.New(rand.NewPCG(1, 2)), heads: make([]uint64, writers)}
	for range writers {
		h.writers = append(h.writers, h.random.Uint64())
	}
	slices.Sort(h.writers)
	h.add(entries)
	h.replace(replaced)
	return h
}

func (h *history) clone() *history {
	return &history{h.random, h.writers, slices.Clone(h.heads), slices.Clone(h.live), h.writes}
}

func (h *history) add(keys int) {
	for range keys {
		h.live = append(h.live, h.next(len(h.live)))
	}
}

func (h *history) replace(times int) {
	for range times {
		key := h.random.IntN(len(h.live))
		h.live[key] = h.next(key)
	}
}

func (h *history) next(key int) write {
	writer := h.random.IntN(len(h.writers))
	h.heads[writer]++
	h.writes++
	return write{key: key, writer: writer, version: h.writes, number: h.heads[writer]}
}

// since returns the live writes that an earlier history lacks.
func (h *history) since(earlier *history) []write {
	return slices.DeleteFunc(slices.Clone(h.live), func(w write) bool { return w.version <= earlier.writes })
}

// isIn reports whether a function that reads keys finds the write.
func (w write) isIn(get func(key string) ([]byte, bool)) bool {
	value, _ := get(keyOf(w.key))
	return bytes.Equal(value, valueOf(w.version, valueBytes))
}

// verify ends the run unless a function that reads keys finds some writes.
func verify(get func(key string) ([]byte, bool), writes []write) {
	for _, w := range writes {
		if !w.isIn(get) {
			check(fmt.Errorf("a member lacks the value of %s", keyOf(w.key)))
		}
	}
}

// pages returns the state as one delta.
func (h *history) pages() (pages [][]byte) {
	const spanEntries = 1000
	byWriter := make([][]write, len(h.writers))
	for _, w := range h.live {
		byWriter[w.writer] = append(byWriter[w.writer], w)
	}
	typeID := state.TypeID(messageName)
	for writer, writes := range byWriter {
		slices.SortFunc(writes, func(a, b write) int { return cmp.Compare(a.number, b.number) })
		for to := uint64(0); to < h.heads[writer]; {
			span := clusterstatev1.Span{Writer: h.writers[writer], From: to}
			for ; len(writes) > 0 && len(span.Steps) < spanEntries; writes = writes[1:] {
				w := writes[0]
				entry := clusterstatev1.Entry{Type: typeID, Field: 1, Key: []byte(keyOf(w.key)), Stamp: stamp, Value: valueOf(w.version, valueBytes)}
				span.Steps, span.Entries, to = append(span.Steps, w.number-to), append(span.Entries, entry.AppendTo(nil)), w.number
			}
			if len(writes) == 0 {
				to = h.heads[writer]
			}
			span.Length = to - span.From
			pages = append(pages, (&clusterstatev1.Page{Spans: []clusterstatev1.Span{span}}).AppendTo(nil))
		}
	}
	return pages
}

// save writes the state to a new file in a folder, as docs/internals/file-formats.md describes it, and returns its name.
func (h *history) save(folder, cluster string) string {
	var content []byte
	var sum uint32
	cover := func(b ...byte) { sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), b) }
	putChecked := func(b []byte) {
		cover(b...)
		content = binary.LittleEndian.AppendUint32(append(content, b...), sum)
	}
	putDelta := func(pages ...[]byte) {
		for i, page := range pages {
			mark := byte('+')
			if i == len(pages)-1 {
				mark = '.'
			}
			putChecked(binary.LittleEndian.AppendUint32(nil, uint32(len(page))))
			cover(page...)
			cover(mark)
			content = append(binary.LittleEndian.AppendUint32(append(content, page...), sum), mark)
		}
	}
	putChecked([]byte("\x89hearsay kv\n\x01\x00\x00\x00"))
	putDelta([]byte(cluster))
	putDelta(h.pages()...)
	file := must(os.CreateTemp(folder, ""))
	must(file.Write(content))
	check(file.Close())
	return file.Name()
}
