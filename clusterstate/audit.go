package clusterstate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

// audit finds the entries of a field that were written with another schema. It looks at each entry once, and sends nothing.
// Store.auditing protects it.
type audit struct {
	id    ledger.Field
	name  string
	shape shape
	// decodes reports whether the key and the value of an entry fit the Go types.
	decodes func(*ledger.Entry) bool
	// odd has the keys of snapshot with such entries, and counts their sums.
	snapshot *ledger.Snapshot
	odd      map[string][]oddity
	counts   map[oddity]int
}

// oddity describes an entry of another schema.
type oddity struct {
	writer     uint64
	difference string
	isHidden   bool
}

func (a *audit) advance(snapshot *ledger.Snapshot) {
	if a.snapshot.Len() == 0 { // this need not sort the keys of a whole state
		for slots := range snapshot.All(a.id) {
			a.check(slots[0].Key(), slots)
		}
	} else {
		for _, key := range snapshot.ChangedKeys(a.id, a.snapshot) {
			a.check(key, snapshot.Get(a.id, key))
		}
	}
	a.snapshot = snapshot
	maps.DeleteFunc(a.counts, func(_ oddity, count int) bool { return count == 0 })
}

// check takes the new entries of a key.
func (a *audit) check(key string, slots []ledger.Slot) {
	for _, o := range a.odd[key] {
		a.counts[o]--
	}
	delete(a.odd, key)
	for _, s := range slots {
		if s.IsReset() {
			continue
		}
		o := oddity{s.Writer(), a.shape.difference(s.Entry), !a.shape.reads(s.Entry) || !a.decodes(s.Entry)}
		if o.isHidden {
			o.difference = cmp.Or(o.difference, "a type or limit that does not fit")
		}
		if o.difference != "" {
			a.odd[s.Key()] = append(a.odd[s.Key()], o)
			a.counts[o]++
		}
	}
}

// finding describes the odd entries. names has the running members by their writer IDs.
func (a *audit) finding(self string, names map[uint64]string) hearsay.Finding {
	var writers, differences []string
	total, hidden := 0, 0
	for o, count := range a.counts {
		writers, differences = append(writers, cmp.Or(names[o.writer], "earlier processes")), append(differences, o.difference)
		total += count
		if o.isHidden {
			hidden += count
		}
	}
	return hearsay.Finding{
		Kind: library + "-schema",
		Problem: fmt.Sprintf("%s was written with another schema by %s, with %s; %s ignores %d of these %d entries",
			a.name, listOf(writers), listOf(differences), self, hidden, total),
		Remedy: "restore the field's earlier definition, and give the changed one a new number; " +
			"or run one schema on all members, write the keys that you need again, and remove the rest: hearsay field clear " + a.name + " -unreadable",
	}
}

// listOf joins the first distinct texts.
func listOf(texts []string) string {
	const most = 5
	texts = slices.Compact(slices.Sorted(slices.Values(texts)))
	if len(texts) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(texts[:most], ", "), len(texts)-most)
	}
	return strings.Join(texts, ", ")
}

// hurryAudit begins an audit before the next second if many entries have ended, because the last one still holds them.
func (s *Store) hurryAudit() {
	if ended := s.snapshot().EndedMemory(); ended-s.auditedAt > int64(max(s.ledger.Memory()/16, 1<<20)) {
		s.auditedAt = ended
		s.node.Go(s.auditSchemas)
	}
}

// auditSchemas updates the findings about schemas. It holds no lock that a write needs while it looks at entries.
func (s *Store) auditSchemas() {
	s.auditing.Lock()
	defer s.auditing.Unlock()
	s.schemas.mu.Lock()
	audits := slices.SortedFunc(maps.Values(s.schemas.fields), func(a, b *audit) int { return a.id.Compare(b.id) })
	s.schemas.mu.Unlock()
	audits = slices.DeleteFunc(audits, func(a *audit) bool {
		a.advance(s.snapshot())
		return len(a.counts) == 0
	})

	s.mu.Lock()
	defer s.mu.Unlock()
	s.schemaFindings = nil
	if len(audits) == 0 {
		return
	}
	names := map[uint64]string{s.ledger.ID(): s.node.ID()}
	for id, p := range s.participants {
		names[p.writer] = id
	}
	for _, a := range audits {
		s.schemaFindings = append(s.schemaFindings, a.finding(s.node.ID(), names))
	}
}
