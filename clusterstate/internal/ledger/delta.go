package ledger

import (
	"cmp"
	"errors"
	"iter"
	"math"
	"sort"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Delta is the unit of change of a ledger: local writes, transfers between members and the records of the store's file are
// all deltas. Each writer (process) numbers its writes, and a delta says for some ranges of these sequence numbers which
// writes are live. All other writes in those ranges are deleted, so deletions need no tombstones.
//
// The spans are sorted by writer and number, and do not overlap. A delta shares only immutable entries with its ledger. For
// calls and files it is cut into pages of bounded size, which this file encodes and decodes.
type Delta []span

// span is the state of one writer's writes with sequence numbers in (from, to].
type span struct {
	// writer is the ID of the writer. It is never 0.
	writer uint64
	// from is the exclusive start of the range.
	from uint64
	// to is the inclusive end of the range.
	to uint64
	// live lists all live writes in the range, sorted by number. Either all of them have their entry, or none has because
	// the receiver has seen them before.
	live []cell
}

// above returns the live writes whose sequence number is greater than number.
func (s *span) above(number uint64) []cell {
	return s.live[sort.Search(len(s.live), func(i int) bool { return s.live[i].number > number }):]
}

// Pages yields the delta as encoded clusterstatev1.Page messages. Even an empty delta has a page. Each page has less than
// 256 KiB, and its buffer is reused for the next.
func (d Delta) Pages() iter.Seq[[]byte] { return d.pages(defaultSizes.pageBytes) }

func (d Delta) pages(pageBytes int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var buffer []byte
		for p := (pager{rest: d}); ; {
			page := clusterstatev1.Page{Spans: p.next(pageBytes)}
			buffer = page.AppendTo(buffer[:0])
			if !yield(buffer) || p.isDone() {
				return
			}
		}
	}
}

// AddPage decodes a page that Pages has produced, and appends its spans to d.
func (d *Delta) AddPage(encoded []byte) error {
	var page clusterstatev1.Page
	if err := page.Unmarshal(encoded); err != nil {
		return err
	}
	return d.AddDecoded(&page)
}

// AddDecoded is AddPage for a reader that also needs the other fields of the page.
func (d *Delta) AddDecoded(page *clusterstatev1.Page) error {
	_, err := d.add(page.Spans)
	return err
}

// pager cuts a delta into pages. A long span continues over several pages.
type pager struct {
	// rest has the spans that are not completely in pages yet.
	rest Delta
	// sent is the number of live writes of rest[0] that are in earlier pages.
	sent int
}

func (p *pager) isDone() bool { return len(p.rest) == 0 }

// Upper bounds of the encoding overhead in a page, in bytes: for a span without its writes, and for an entry's tag and
// length.
const (
	spanFrame  = 40
	entryFrame = 4
)

// next returns the spans of the next page, which ends with the write that takes it to pageBytes. To save space, a span
// omits a repeated writer ID, and gives each sequence number as a step: its distance from the previous number.
func (p *pager) next(pageBytes int) (spans []clusterstatev1.Span) {
	for size, previous := 0, uint64(0); !p.isDone() && size < pageBytes; {
		s := &p.rest[0]
		out := clusterstatev1.Span{From: s.from}
		if s.writer != previous {
			out.Writer = s.writer
			previous = s.writer
		}
		if p.sent > 0 {
			out.From = s.live[p.sent-1].number
		}
		to := out.From
		size += spanFrame
		for ; p.sent < len(s.live); p.sent++ {
			hasWrite := to != out.From
			if size >= pageBytes && hasWrite { // a span of length 0 would be invalid
				break
			}
			c := s.live[p.sent]
			out.Steps = append(out.Steps, c.number-to)
			size += wire.SizeVarint(c.number - to)
			to = c.number
			if c.entry != nil {
				out.Entries = append(out.Entries, []byte(c.entry.raw))
				size += entryFrame + len(c.entry.raw)
			}
		}
		if p.sent == len(s.live) {
			to = s.to
			p.rest = p.rest[1:]
			p.sent = 0
		}
		out.Length = to - out.From
		spans = append(spans, out)
	}
	return spans
}

var errSpan = errors.New("a span is malformed or out of order")

// The bytes that a decoded span, and a write without its entry, take in memory.
const (
	spanMemory = 48
	cellMemory = 16
)

// add validates the spans of a page and appends them to d. It returns the bytes of memory that they take.
func (d *Delta) add(spans []clusterstatev1.Span) (memory int, err error) {
	var writer uint64
	for i := range spans {
		in := &spans[i]
		writer = cmp.Or(in.Writer, writer)
		s := span{writer: writer, from: in.From, to: in.From + in.Length, live: make([]cell, len(in.Steps))}
		hasValidRange := writer != 0 && in.Length != 0 && in.Length <= math.MaxUint64-in.From
		hasAllEntriesOrNone := len(in.Entries) == 0 || len(in.Entries) == len(in.Steps)
		if !hasValidRange || !hasAllEntriesOrNone || !d.precedes(&s) {
			return 0, errSpan
		}
		number := s.from
		for k, step := range in.Steps {
			if step == 0 || step > s.to-number {
				return 0, errSpan
			}
			number += step
			s.live[k].number = number
			if len(in.Entries) == 0 {
				memory += cellMemory
				continue
			}
			if s.live[k].entry, err = newEntry(writer, number, in.Entries[k]); err != nil {
				return 0, err
			}
			memory += s.live[k].entry.memory()
		}
		*d = append(*d, s)
		memory += spanMemory
	}
	return memory, nil
}

// precedes reports whether d stays sorted and free of overlaps if s is appended.
func (d Delta) precedes(s *span) bool {
	if len(d) == 0 {
		return true
	}
	last := &d[len(d)-1]
	if last.writer != s.writer {
		return last.writer < s.writer
	}
	return last.to <= s.from
}
