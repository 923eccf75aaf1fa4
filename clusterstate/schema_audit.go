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

// This file warns operators about entries that were written with another schema. Reads silently skip entries that do not
// fit (schema_shape.go), so without a warning the values would just seem to be missing. Store.tick calls auditSchemas once
// a second, and store_report.go publishes the resulting findings.

// audit tracks the mismatching entries of one field that the program uses. It is incremental: each run looks only at the
// keys that have changed. Store.auditing protects the second group of fields; the first is immutable.
type audit struct {
	id ledger.Field
	// name is the field's full name, for messages.
	name string
	// shape has the field's types and merge rule in this program.
	shape shape
	// decodes reports whether the key and the value of an entry fit the Go types.
	decodes func(*ledger.Entry) bool

	// snapshot is the state that was audited last. It is empty at first.
	snapshot *ledger.Snapshot
	// mismatches has an element for each mismatching entry in snapshot, by encoded key.
	mismatches map[string][]mismatch
	// counts says how often each value occurs in mismatches.
	counts map[mismatch]int
}

// mismatch describes an entry that was written with another schema.
type mismatch struct {
	// writer is the random ID of the process that wrote the entry.
	writer uint64
	// difference tells the operator how the schemas differ.
	difference string
	// isHidden is true if reads skip the entry. A different expiry option, for example, does not hide it.
	isHidden bool
}

// advance brings the audit up to a newer snapshot.
func (a *audit) advance(snapshot *ledger.Snapshot) {
	if a.snapshot.Len() == 0 { // all keys are new, and ChangedKeys would sort them needlessly
		for slots := range snapshot.All(a.id) {
			a.check(slots[0].Key(), slots)
		}
	} else {
		for _, key := range snapshot.ChangedKeys(a.id, a.snapshot) {
			a.check(key, snapshot.Get(a.id, key))
		}
	}
	a.snapshot = snapshot
	maps.DeleteFunc(a.counts, func(_ mismatch, count int) bool { return count == 0 })
}

// check replaces the mismatches of a key by the mismatches among slots, its present entries.
func (a *audit) check(key string, slots []ledger.Slot) {
	for _, o := range a.mismatches[key] {
		a.counts[o]--
	}
	delete(a.mismatches, key)
	for _, s := range slots {
		if s.IsReset() { // the bookkeeping of a removed counter has no schema
			continue
		}
		o := mismatch{
			writer:     s.Writer(),
			difference: a.shape.difference(s.Entry),
			isHidden:   !a.shape.accepts(s.Entry) || !a.decodes(s.Entry),
		}
		if o.isHidden {
			o.difference = cmp.Or(o.difference, "a type or limit that does not fit")
		}
		if o.difference != "" {
			a.mismatches[s.Key()] = append(a.mismatches[s.Key()], o)
			a.counts[o]++
		}
	}
}

// finding sums up the mismatches for the operator. self is this member's ID, and names maps the writer IDs of running
// processes to member IDs.
func (a *audit) finding(self string, names map[uint64]string) hearsay.Finding {
	var writers, differences []string
	total := 0
	hidden := 0
	for o, count := range a.counts {
		writers = append(writers, cmp.Or(names[o.writer], "earlier processes"))
		differences = append(differences, o.difference)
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
			"or run one schema on all members, write the keys that you need again, and remove the rest: " +
			"hearsay field clear " + a.name + " -unreadable",
	}
}

// listOf sorts texts, drops duplicates, and joins the first few for a message.
func listOf(texts []string) string {
	const most = 5
	texts = slices.Compact(slices.Sorted(slices.Values(texts)))
	if len(texts) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(texts[:most], ", "), len(texts)-most)
	}
	return strings.Join(texts, ", ")
}

// hurryAudit starts an audit before the next tick if many entries have been deleted or overwritten. Each audit holds on to
// its last snapshot, which keeps these entries in memory. The caller holds s.mu.
func (s *Store) hurryAudit() {
	deleted := s.snapshot().DeletedMemory()
	if deleted-s.auditedAt > int64(max(s.ledger.Memory()/16, 1<<20)) {
		s.auditedAt = deleted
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
