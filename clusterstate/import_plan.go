package clusterstate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/backup"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

// importPlan has the writes of an import.
type importPlan struct {
	ImportOptions
	store  *Store
	format backup.Format
	keys   []importKey
	// indexes has the positions in keys of those that are in the input, and memory is about what their entries take.
	indexes map[place]int
	memory  int64
	result  ImportResult
}

// planImport makes all checks, and changes no key.
func (s *Store) planImport(ctx context.Context, input io.Reader, options ImportOptions) (*importPlan, error) {
	s.mu.Lock()
	err := cmp.Or(options.validate(), s.checkWritable())
	s.mu.Unlock()
	if err != nil {
		return nil, err
	}
	p := &importPlan{ImportOptions: options, store: s, indexes: make(map[place]int)}
	if err := p.read(ctx, input); err != nil {
		return nil, err
	}
	s.shedFor(p.memory)
	snapshot, now := s.snapshot(), &clock{store: s}
	p.dropExpired(now)
	p.addRemovals(snapshot)
	p.compare(snapshot, now)
	return p, cmp.Or(p.checkRoom(), context.Cause(ctx))
}

// shedFor makes the room that a write would make, if some more bytes may not fit.
func (s *Store) shedFor(bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.checkWritable() == nil && int64(s.ledger.Memory())+2*bytes > int64(s.config.Memory) {
		s.shed()
		s.settle()
	}
}

func (p *importPlan) warn(format string, args ...any) {
	p.result.Warnings = append(p.result.Warnings, fmt.Sprintf(format, args...))
}

// maxMemory bounds what an input can make the process allocate. It is the most that a store accepts from other members.
func (p *importPlan) maxMemory() int {
	return 2 * min(max(p.store.config.Memory, defaultMemory), math.MaxInt/4)
}

func (p *importPlan) read(ctx context.Context, input io.Reader) error {
	entries := 0
	reader := backup.Reader{Memory: p.maxMemory(), Add: func(e backup.Entry) error {
		entries++
		return cmp.Or(context.Cause(ctx), p.add(e))
	}}
	switch err := reader.Read(input); {
	case errors.Is(err, backup.ErrIncomplete) && p.Partial:
		p.warn("%v", err)
	case errors.Is(err, backup.ErrIncomplete):
		return fmt.Errorf("%w: use a whole copy, or import its %d intact entries with -partial (ImportOptions.Partial)", err, entries)
	case err != nil:
		return err
	}
	switch p.format = reader.Format; {
	case entries == 0 && (p.format != backup.Backup || p.Partial):
		return errors.New("the input has no entries: check the command that has written it")
	case entries > 0 && len(p.keys) == 0:
		return fmt.Errorf("none of the %d entries in the input is selected: check the prefix and the type", entries)
	}
	if reader.Flagged > 0 {
		p.warn("hearsay has no counterpart of Consul's flags, and drops those of %d keys", reader.Flagged)
	}
	return nil
}

// importEntryMemory is less than what an entry takes in a store besides its key, value and shape.
const importEntryMemory = 140

func (p *importPlan) add(e backup.Entry) error {
	at := place{e.Field, e.Key}
	if !p.selects(at) {
		return nil
	}
	if p.memory += int64(len(e.Key) + len(e.Value) + len(e.Shape) + importEntryMemory); p.memory > int64(p.maxMemory()) {
		return fmt.Errorf("%w: the input has more than %d bytes of entries: %s", ErrFull, p.maxMemory(), importRoomRemedy)
	}
	i, isKnown := p.indexes[at]
	if !isKnown {
		i = len(p.keys)
		p.indexes[at], p.keys = i, append(p.keys, importKey{place: at})
	}
	k := &p.keys[i]
	if isKnown && e.Line > 0 && (i < len(p.keys)-1 || !k.isContinuedBy(e)) {
		return fmt.Errorf("the key %.256q is already in line %d: remove one of the two", e.Key, k.entries[0].Line)
	}
	k.entries = append(k.entries, e)
	return nil
}

func (p *importPlan) dropExpired(now *clock) {
	for i := range p.keys {
		k := &p.keys[i]
		if k.entries = settled(k.entries, now); len(k.entries) == 0 {
			delete(p.indexes, k.place)
			p.result.Expired++
		}
	}
	p.keys = slices.DeleteFunc(p.keys, func(k importKey) bool { return len(k.entries) == 0 })
}

// addRemovals completes the keys, and sorts them.
func (p *importPlan) addRemovals(snapshot *ledger.Snapshot) {
	for _, field := range snapshot.Fields() {
		for slots := range snapshot.All(field) {
			if at := (place{field, slots[0].Key()}); p.removes(at) && len(backup.EntriesOf(field, slots)) > 0 {
				p.keys = append(p.keys, importKey{place: at})
			}
		}
	}
	p.indexes = nil
	slices.SortFunc(p.keys, func(a, b importKey) int { return cmp.Or(a.field.Compare(b.field), cmp.Compare(a.key, b.key)) })
}

// removes reports whether the import removes a key of the store. In the key-value store, a value and a counter of the same
// name displace each other.
func (p *importPlan) removes(at place) bool {
	isIn := func(field ledger.Field) bool {
		_, ok := p.indexes[place{field, at.key}]
		return ok
	}
	switch {
	case !p.selects(at) || isIn(at.field):
		return false
	case at.field == backup.KVValues || at.field == backup.KVCounters:
		return p.Replace || isIn(backup.KVValues) || isIn(backup.KVCounters)
	}
	return p.Replace && p.format != backup.Consul
}

func (p *importPlan) compare(snapshot *ledger.Snapshot, now *clock) {
	counts := make(map[ImportAction]int)
	for i := range p.keys {
		k := &p.keys[i]
		k.action = k.actionFor(settled(backup.EntriesOf(k.field, snapshot.Get(k.field, k.key)), now))
		counts[k.action]++
	}
	r := &p.result
	r.Added, r.Changed, r.Unchanged, r.Removed = counts[ImportAdds], counts[ImportChanges], counts[importKeeps], counts[ImportRemoves]
	if p.Replace && r.Removed > 0 && p.format == backup.Export {
		p.warn("an export without -backup does not show whether lines are missing, and the keys of such lines are removed")
	}
}

const importRoomRemedy = "import fewer keys, remove others, or raise the limit on all members"

// checkRoom checks the size of each entry, and of the state after the import.
func (p *importPlan) checkRoom() error {
	s, sum := p.store, ledger.Growth{}
	stamp := s.node.Now().UnixMilli()
	for i := range p.keys {
		k := &p.keys[i]
		s.mu.Lock()
		growth, err := s.ledger.GrowthOf(stamp, k.ops())
		s.mu.Unlock()
		if err != nil {
			return fmt.Errorf("%s: %w: shorten or remove it", k.origin(), err)
		}
		k.freesMemory = growth.Total < 0
		sum.Total += growth.Total
		sum.Lasting += growth.Lasting
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ledger.CheckRestore(sum); err != nil {
		return fmt.Errorf("%w: %s", err, importRoomRemedy)
	}
	if need := s.ledger.Memory() + sum.Total; need > s.config.Memory {
		p.warn("the state takes %d of %d bytes right after the import, so other writes can fail", need, s.config.Memory)
	}
	return nil
}

func (p *importPlan) reportChanges() {
	for i := range p.keys {
		if k := &p.keys[i]; p.OnChange != nil && k.action != importKeeps {
			p.OnChange(ImportChange{k.action, k.field.Type, k.field.Number, []byte(k.key)})
		}
	}
}

// inWritingOrder moves the keys that free memory to the front, so that the state is never larger than at either end.
func (p *importPlan) inWritingOrder() []importKey {
	front := 0
	for i := range p.keys {
		if p.keys[i].freesMemory {
			p.keys[front], p.keys[i] = p.keys[i], p.keys[front]
			front++
		}
	}
	return p.keys
}
