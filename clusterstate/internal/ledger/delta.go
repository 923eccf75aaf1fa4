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

// Delta is a list of spans. They are sorted by writer and number, and do not overlap. A delta shares only immutable
// entries with its ledger.
type Delta []span

// span says that exactly the writes in live are live, of those of a writer with numbers above from, up to to.
type span struct {
	writer, from, to uint64
	live             []cell
}

// above returns the live writes above a number.
func (s *span) above(number uint64) []cell {
	return s.live[sort.Search(len(s.live), func(i int) bool { return s.live[i].number > number }):]
}

// Pages yields the delta as encoded messages of type clusterstatev1.Page, at least one. Each has less than 256 KiB, and is
// valid until the next one.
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

// AddPage adds a result of Pages to the delta.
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

// pager cuts a delta into pages.
type pager struct {
	rest Delta
	// sent counts the writes of the first span that earlier pages have had.
	sent int
}

func (p *pager) isDone() bool { return len(p.rest) == 0 }

// These are the most bytes that a span and an entry take in a page, besides steps and the bytes of entries.
const (
	spanFrame  = 40
	entryFrame = 4
)

func (p *pager) next(pageBytes int) (spans []clusterstatev1.Span) {
	for size, previous := 0, uint64(0); !p.isDone() && size < pageBytes; {
		s := &p.rest[0]
		out := clusterstatev1.Span{From: s.from}
		if s.writer != previous {
			out.Writer, previous = s.writer, s.writer
		}
		if p.sent > 0 {
			out.From = s.live[p.sent-1].number
		}
		to := out.From
		for size += spanFrame; p.sent < len(s.live) && (size < pageBytes || to == out.From); p.sent++ {
			c := s.live[p.sent]
			out.Steps, size = append(out.Steps, c.number-to), size+wire.SizeVarint(c.number-to)
			to = c.number
			if c.entry != nil {
				out.Entries, size = append(out.Entries, []byte(c.entry.raw)), size+entryFrame+len(c.entry.raw)
			}
		}
		if p.sent == len(s.live) {
			to, p.rest, p.sent = s.to, p.rest[1:], 0
		}
		out.Length = to - out.From
		spans = append(spans, out)
	}
	return spans
}

var errSpan = errors.New("a span is malformed or out of order")

// These are the memory of a span, and of a write without its entry.
const (
	spanMemory = 48
	cellMemory = 16
)

// add checks the spans of a page and appends them. It returns the memory that they take.
func (d *Delta) add(spans []clusterstatev1.Span) (memory int, err error) {
	var writer uint64
	for i := range spans {
		in := &spans[i]
		writer = cmp.Or(in.Writer, writer)
		s := span{writer: writer, from: in.From, to: in.From + in.Length, live: make([]cell, len(in.Steps))}
		if writer == 0 || in.Length == 0 || in.Length > math.MaxUint64-in.From || !d.precedes(&s) ||
			len(in.Entries) != 0 && len(in.Entries) != len(in.Steps) {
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
		*d, memory = append(*d, s), memory+spanMemory
	}
	return memory, nil
}

// precedes reports whether a span may follow those of the delta.
func (d Delta) precedes(s *span) bool {
	if len(d) == 0 {
		return true
	}
	last := &d[len(d)-1]
	return last.writer < s.writer || last.writer == s.writer && last.to <= s.from
}
