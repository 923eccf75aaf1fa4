package clusterstate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/backup"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

// importPlan is the first half of Store.Import. It reads the whole input, works out which keys to write and to remove, and
// checks that the result fits the store. So bad input fails before anything has changed, and a dry run stops after the
// plan.
type importPlan struct {
	ImportOptions
	store  *Store
	format backup.Format
	// keys has the keys to write or remove. It is sorted by field and key until inWritingOrder.
	keys []*importKey
	// effects says how the element of keys with the same index changes the store. As a field of importKey, it would take 16
	// more bytes per key.
	effects []importEffect
	// memory estimates the bytes that the imported entries take in a store.
	memory int64
	// result collects the counts and warnings that Import returns.
	result ImportResult
}

// planImport makes all checks, and changes no key.
func (s *Store) planImport(ctx context.Context, input io.Reader, options ImportOptions) (*importPlan, error) {
	s.mu.Lock()
	err := cmp.Or(options.validate(), s.checkWritable())
	s.mu.Unlock()
	if err != nil {
		return nil, err
	}
	p := &importPlan{ImportOptions: options, store: s}
	if err := p.read(ctx, input); err != nil {
		return nil, err
	}
	s.reclaimMemoryFor(p.memory)
	snapshot := s.snapshot()
	now := &lazyClock{store: s}
	p.dropExpired(now)
	p.addRemovals(snapshot)
	p.compare(snapshot, now)
	return p, cmp.Or(p.checkRoom(), context.Cause(ctx))
}

// reclaimMemoryFor frees garbage, such as expired entries, if an import of the given bytes might not fit.
func (s *Store) reclaimMemoryFor(bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.checkWritable() == nil && int64(s.ledger.Memory())+2*bytes > int64(s.config.Memory) {
		s.reclaimMemory()
		s.propagate()
	}
}

func (p *importPlan) warn(format string, args ...any) {
	p.result.Warnings = append(p.result.Warnings, fmt.Sprintf(format, args...))
}

// minImportMemory is the bytes of input that an import may hold even if the store's limit is lower.
const minImportMemory = 4 << 20

// importLimits returns two limits in bytes. kept is for the entries that the import will write. replayed is for replaying a
// copy of a store's file, a log whose earlier states can be larger than its last. Under either limit, the import and the
// store together stay within about twice Config.Memory.
func (s *Store) importLimits() (kept, replayed int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	limit := s.config.Memory
	kept = max(limit+limit/32, minImportMemory) // a full store can be slightly above its limit
	return kept, max(kept, 2*limit-s.ledger.Memory())
}

// tempDir returns the directory for an import's temporary file, or "" for the system's. It prefers the disk of the store's
// file, because the system's directory may be in memory.
func (s *Store) tempDir() string {
	if s.config.File == "" {
		return ""
	}
	return filepath.Dir(s.config.File)
}

func (s *Store) oversizedInputError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Errorf("%w: the input alone takes more than the limit of %d bytes: "+
		"import fewer keys (-prefix, ImportOptions.Prefix), or raise the limit on all members (-kv-memory, Config.Memory)",
		ErrFull, s.config.Memory)
}

// read fills keys with the selected content of input.
func (p *importPlan) read(ctx context.Context, input io.Reader) error {
	kept, replayed := p.store.importLimits()
	selected := importInput{now: &lazyClock{store: p.store}, maxMemory: kept}
	entries := 0
	reader := backup.Reader{
		Memory:     replayed,
		TempDir:    p.store.tempDir(),
		HasExpired: selected.now.hasReached,
		Selects:    func(field ledger.Field, key string) bool { return p.selects(fieldKey{field, key}) },
		Add: func(e backup.Entry) error {
			entries++
			return selected.add(e)
		},
	}
	switch err := reader.Read(interruptible{ctx, input}); {
	case errors.Is(err, ErrFull):
		return p.store.oversizedInputError()
	case errors.Is(err, backup.ErrIncomplete) && p.Partial:
		p.warn("%v", err)
	case errors.Is(err, backup.ErrIncomplete):
		return fmt.Errorf("%w: use a whole copy, or import its %d intact entries with -partial (ImportOptions.Partial)", err, entries)
	case err != nil:
		return err
	}
	p.format = reader.Format
	isOwnFormat := p.format == backup.Backup || p.format == backup.Export
	mayBeEmpty := isOwnFormat && reader.ShowsEnd && !p.Partial // only its trailer proves that the state was empty
	switch {
	case entries == 0 && p.Key != "":
		return fmt.Errorf("the input has no key %.200q: check the key and the type, or use another backup", p.Key)
	case entries == 0 && reader.HasSkipped:
		return errors.New("none of the entries in the input is selected: check the prefix and the type")
	case entries == 0 && !mayBeEmpty:
		return errors.New("the input has no entries: check the command that has written it")
	case p.Replace && !reader.ShowsEnd && !p.Whole && p.Key == "":
		return errors.New("the input does not mark its end, so a replacement could remove keys that are cut off: " +
			"use a new export, or add -whole (ImportOptions.Whole) if nothing is missing")
	}
	if reader.Flagged > 0 {
		p.warn("hearsay has no counterpart of Consul's flags, and drops those of %d keys", reader.Flagged)
	}
	if err := selected.finish(); err != nil {
		return err
	}
	p.keys = selected.keys
	p.memory = int64(selected.memory)
	p.result.Expired = selected.expired
	return nil
}

// interruptible is a reader that fails once a context is done.
type interruptible struct {
	ctx    context.Context
	reader io.Reader
}

// Read implements io.Reader.
func (r interruptible) Read(p []byte) (int, error) {
	if r.ctx.Err() != nil {
		return 0, context.Cause(r.ctx)
	}
	return r.reader.Read(p)
}

// dropExpired drops what has expired during the reading.
func (p *importPlan) dropExpired(now *lazyClock) {
	for _, k := range p.keys {
		k.entries = normalize(k.entries, now)
		if len(k.entries) == 0 {
			p.result.Expired++
		}
	}
	p.keys = slices.DeleteFunc(p.keys, func(k *importKey) bool { return len(k.entries) == 0 })
}

// addRemovals adds to keys the existing keys that the import removes.
func (p *importPlan) addRemovals(snapshot *ledger.Snapshot) {
	var removals []*importKey
	for _, field := range snapshot.Fields() {
		for slots := range snapshot.Ascending(field, ledger.Range{Prefix: cmp.Or(p.Key, p.Prefix)}) {
			if at := (fieldKey{field, slots[0].Key()}); p.removes(at) && len(backup.EntriesOf(field, slots)) > 0 {
				removals = append(removals, &importKey{fieldKey: at})
			}
		}
	}
	p.keys = append(p.keys, removals...)
	slices.SortFunc(p.keys, func(a, b *importKey) int { return a.compareTo(b.fieldKey) })
}

// removes reports whether the import removes an existing key. Normally only Replace removes the keys that the input lacks.
// But the agent's key-value store keeps values and counters in two fields, and a name must be in only one, so importing
// either kind removes the other.
func (p *importPlan) removes(at fieldKey) bool {
	isIn := func(field ledger.Field) bool {
		_, ok := slices.BinarySearchFunc(p.keys, fieldKey{field, at.key}, (*importKey).compareTo)
		return ok
	}
	switch {
	case !p.selects(at) || isIn(at.field):
		return false
	case at.field == backup.KVValues || at.field == backup.KVCounters:
		return p.Replace || isIn(backup.KVValues) || isIn(backup.KVCounters)
	}
	// An export of Consul covers only the key-value store, so it must not remove the keys of other fields.
	return p.Replace && p.format != backup.Consul
}

// compare fills effects and the counts of the result, by comparing each key with snapshot.
func (p *importPlan) compare(snapshot *ledger.Snapshot, now *lazyClock) {
	counts := make(map[ImportAction]int)
	p.effects = make([]importEffect, len(p.keys))
	for i, k := range p.keys {
		present := normalize(backup.EntriesOf(k.field, snapshot.Get(k.field, k.key)), now)
		p.effects[i] = importEffect{isNew: len(present) == 0, isSame: k.equals(present)}
		counts[k.action(p.effects[i])]++
	}
	r := &p.result
	r.Added = counts[ImportAdds]
	r.Changed = counts[ImportChanges]
	r.Unchanged = counts[importKeeps]
	r.Removed = counts[ImportRemoves]
}

const importRoomRemedy = "import fewer keys, remove others, or raise the limit on all members"

// checkRoom checks the size of each entry, and of the state after the import.
func (p *importPlan) checkRoom() error {
	s := p.store
	// Total is the growth in bytes right after the import. Lasting omits the temporary entries that removed counters leave.
	sum := ledger.Growth{}
	stamp := s.node.Now().UnixMilli()
	for i, k := range p.keys {
		s.mu.Lock()
		growth, err := s.ledger.GrowthOf(stamp, k.ops())
		s.mu.Unlock()
		if err != nil {
			return fmt.Errorf("%s: %w: shorten or remove it", k.origin(), err)
		}
		p.effects[i].freesMemory = growth.Total < 0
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
	for i, k := range p.keys {
		action := k.action(p.effects[i])
		if p.OnChange != nil && action != importKeeps {
			p.OnChange(ImportChange{action, k.field.Type, k.field.Number, []byte(k.key)})
		}
	}
}

// inWritingOrder returns the keys, with the keys that free memory first. So during the import, the state is never larger
// than before or after it. effects no longer matches keys afterwards.
func (p *importPlan) inWritingOrder() []*importKey {
	front := 0
	for i := range p.keys {
		if p.effects[i].freesMemory {
			p.keys[front], p.keys[i] = p.keys[i], p.keys[front]
			front++
		}
	}
	return p.keys
}
