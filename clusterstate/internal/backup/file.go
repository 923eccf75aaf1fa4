package backup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

// This file imports a copy of a store's file (kv.db), for Reader.Read. Such a file is a log of deltas: atomic sets of new
// entries and deletions, each in one or more pages. Replaying them into a scratch ledger gives the state that the store had
// last.

// readFile passes the final state of a file to r.Add. For a damaged file, it passes the state before the damage and returns
// ErrIncomplete.
func (r *Reader) readFile(in io.Reader) error {
	keys, damage := r.loadFile(in)
	if damage != nil && !errors.Is(damage, logfile.ErrDamaged) {
		return damage
	}
	for i, slots := range keys {
		keys[i] = nil // frees the replayed state while the caller's copy grows
		field := slots[0].Field()
		key := slots[0].Key()
		for _, e := range EntriesOf(field, slots) {
			if err := r.Add(Entry{field, key, e}); err != nil {
				return err
			}
		}
	}
	if damage != nil {
		return fmt.Errorf("%w: %w", ErrIncomplete, damage)
	}
	return nil
}

// loadFile replays a file, and returns the entries of each selected key. With logfile.ErrDamaged, keys has the intact part.
func (r *Reader) loadFile(in io.Reader) (keys [][]ledger.Slot, _ error) {
	// The scratch ledger writes no entries of its own, so any writer ID will do.
	p := &replay{Reader: r, ledger: ledger.New(func() uint64 { return 1 }, r.Memory), pending: spool{folder: r.TempDir}}
	defer p.pending.reset()
	var cause error // ReadCopy reports each error as damage
	err := logfile.ReadCopy(in, logfile.ClusterState, func(page []byte, isLast bool) error {
		cause = p.takePage(page, isLast)
		return cause
	})
	if errors.Is(cause, ledger.ErrFull) || errors.Is(cause, errSpool) {
		return nil, cause
	}
	snapshot := p.ledger.Snapshot()
	keys = make([][]ledger.Slot, 0, snapshot.Len())
	for _, field := range snapshot.Fields() {
		keys = slices.AppendSeq(keys, snapshot.All(field))
	}
	return keys, err
}

// replay merges the deltas of a file in bounded memory. A delta must be merged whole, but can be as large as the state that
// it replaces. So its pages wait in a spool, and its deletions are applied before its new entries are loaded.
type replay struct {
	// Reader has the filters and limits.
	*Reader
	// ledger is the scratch ledger with the state so far.
	ledger *ledger.Ledger
	// hasBase is true once the first delta with writes is complete. Until then, pages are merged at once.
	hasBase bool
	// pending has the pages of a later delta until its last page is read.
	pending spool
	// pendingMemory is the bytes that the entries in pending will take in the ledger.
	pendingMemory int
}

// takePage processes the next page of the file. isLast marks the last page of a delta.
func (p *replay) takePage(encoded []byte, isLast bool) error {
	var page ledger.Delta
	if err := page.AddPage(encoded); err != nil {
		return err
	}
	memory := page.Reduce(p.needed)
	if !p.hasBase {
		// After a compaction, the first delta is most of the file. It deletes nothing, so its pages are valid one by one.
		err := p.load(page)
		p.hasBase = isLast && p.ledger.Writers() > 0
		return err
	}
	if err := p.postpone(page, memory); err != nil || !isLast {
		return err
	}
	return p.loadPending()
}

// needed returns as much of e as the import needs: nil for an internal or unselected entry, and only the key of an expired
// value, which the import just counts.
func (p *replay) needed(e *ledger.Entry) *ledger.Entry {
	switch field := e.Field(); {
	case field.Type == ownType:
		return nil
	case !p.Selects(field, e.Key()):
		p.HasSkipped = true
		return nil
	case p.HasExpired(e.Expires()) && !e.IsSubtotal() && !e.IsReset():
		// Subtotals and resets, the entries of counters, stay whole because the sum is computed from their content.
		return e.WithoutValue()
	}
	return e
}

// postpone adds a page, whose entries take the given bytes of memory, to the pending delta.
func (p *replay) postpone(page ledger.Delta, memory int) error {
	p.pendingMemory += memory
	if p.pendingMemory > p.Memory || p.pending.bytes > 2*int64(p.Memory) {
		return ledger.ErrFull
	}
	for encoded := range page.Pages() {
		if err := p.pending.add(encoded); err != nil {
			return err
		}
	}
	return nil
}

// loadPending merges the pending delta, which is complete: first its deletions, and then its new entries.
func (p *replay) loadPending() error {
	defer p.pending.reset()
	p.pendingMemory = 0
	err := p.eachPending(func(page ledger.Delta) error {
		p.ledger.LoadDeletions(page)
		return nil
	})
	if err != nil {
		return err
	}
	return p.eachPending(p.load)
}

func (p *replay) eachPending(use func(page ledger.Delta) error) error {
	return p.pending.each(func(encoded []byte) error {
		var page ledger.Delta
		if err := page.AddPage(encoded); err != nil {
			return err
		}
		return use(page)
	})
}

func (p *replay) load(page ledger.Delta) error {
	if err := p.ledger.Load(page); err != nil {
		return err
	}
	if p.ledger.Memory() > p.Memory {
		return ledger.ErrFull
	}
	return nil
}

// spoolMemory is the size of the pages that a spool keeps in memory.
const spoolMemory = 2 << 20

var errSpool = errors.New("cannot use a temporary file")

// spool is a list of pages. The first spoolMemory bytes are in memory, and the rest is in a temporary file.
type spool struct {
	// folder is the directory for the file, or "" for os.TempDir.
	folder string
	// file is nil while all pages are in memory.
	file *os.File
	// pages has all pages in their order.
	pages []spooledPage
	// bytes is the total size of the pages.
	bytes int64
}

// spooledPage has the content of a page, or else its position in the file.
type spooledPage struct {
	// content is nil if the page is in the file.
	content []byte
	offset  int64
	// size is the length of the page in the file, or 0 if the page is in memory.
	size int
}

// add copies a page. Where no file can be created, as in a read-only container, all pages stay in memory.
func (s *spool) add(page []byte) error {
	offset := s.bytes
	s.bytes += int64(len(page))
	if s.file == nil && s.bytes > spoolMemory {
		s.createFile()
	}
	if s.file == nil {
		s.pages = append(s.pages, spooledPage{content: slices.Clone(page)})
		return nil
	}
	s.pages = append(s.pages, spooledPage{offset: offset, size: len(page)})
	if _, err := s.file.WriteAt(page, offset); err != nil {
		return fmt.Errorf("%w: %w: free some space on its disk", errSpool, err)
	}
	return nil
}

func (s *spool) createFile() {
	file, err := safefile.CreateScratch(s.folder, ".hearsay-import-")
	if err != nil {
		return
	}
	s.file = file
}

// each calls a function with each page, up to its first error.
func (s *spool) each(use func(page []byte) error) error {
	for _, p := range s.pages {
		if p.size > 0 {
			p.content = make([]byte, p.size)
			if _, err := s.file.ReadAt(p.content, p.offset); err != nil {
				return fmt.Errorf("%w: %w: check its disk", errSpool, err)
			}
		}
		if err := use(p.content); err != nil {
			return err
		}
	}
	return nil
}

// reset drops the pages and the file.
func (s *spool) reset() {
	if s.file != nil {
		_ = s.file.Close()
		_ = os.Remove(s.file.Name())
	}
	*s = spool{folder: s.folder}
}
