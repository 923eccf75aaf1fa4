package backup

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
)

// readFile adds the entries that a file had before its first damage.
func (r *Reader) readFile(in io.Reader) error {
	keys, damage := r.loadFile(in)
	if damage != nil && !errors.Is(damage, logfile.ErrDamaged) {
		return damage
	}
	for i, slots := range keys {
		keys[i] = nil // frees the replayed state while the caller's copy grows
		field, key := slots[0].Field(), slots[0].Key()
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

// loadFile returns the entries of each selected key, also beside an error that reports damage.
func (r *Reader) loadFile(in io.Reader) (keys [][]ledger.Slot, _ error) {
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

// replay merges the deltas of a file. One delta can replace the whole state, but the two are never in memory together.
type replay struct {
	*Reader
	ledger *ledger.Ledger
	// hasBase is true after the first delta with writes.
	hasBase bool
	// pending has the pages of a later delta until its last one, and pendingMemory is what their entries will take.
	pending       spool
	pendingMemory int
}

func (p *replay) takePage(encoded []byte, isLast bool) error {
	var page ledger.Delta
	if err := page.AddPage(encoded); err != nil {
		return err
	}
	memory := page.Reduce(p.needed)
	if !p.hasBase {
		// After a compaction, the first delta is most of the file. It ends nothing, so a part of it is valid, too.
		err := p.load(page)
		p.hasBase = isLast && p.ledger.Writers() > 0
		return err
	}
	if err := p.postpone(page, memory); err != nil || !isLast {
		return err
	}
	return p.loadPending()
}

// needed returns as much of an entry as the import needs, which may be nil.
func (p *replay) needed(e *ledger.Entry) *ledger.Entry {
	switch field := e.Field(); {
	case field.Type == ownType:
		return nil
	case !p.Selects(field, e.Key()):
		p.HasSkipped = true
		return nil
	case p.HasExpired(e.Expires()) && !e.IsPart() && !e.IsReset():
		return e.WithoutValue()
	}
	return e
}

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

// loadPending merges a complete delta. It first frees the entries that the delta ends.
func (p *replay) loadPending() error {
	defer p.pending.reset()
	p.pendingMemory = 0
	err := p.eachPending(func(page ledger.Delta) error {
		p.ledger.LoadEnds(page)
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
