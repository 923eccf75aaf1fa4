package ledger

import clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"

// Reduce replaces each entry of the delta by the result of a function. With nil, the write counts as dead. It returns the
// memory of what is left. The result is only for a ledger without links, such as the one that replays an imported file.
func (d Delta) Reduce(reduce func(*Entry) *Entry) (memory int) {
	for i := range d {
		kept := d[i].live[:0]
		for _, c := range d[i].live {
			if c.entry == nil {
				kept = append(kept, c)
				continue
			}
			c.entry = reduce(c.entry)
			if c.entry != nil {
				kept = append(kept, c)
				memory += c.entry.memory()
			}
		}
		d[i].live = kept
	}
	return memory
}

// WithoutValue returns a copy of an entry that has only its field, key and expiry.
func (e *Entry) WithoutValue() *Entry {
	field := e.Field()
	raw := encodeEntry(clusterstatev1.Entry{Type: field.Type, Field: field.Number, Key: []byte(e.Key()), Expires: e.expires})
	smaller, _ := newEntry(e.writer, e.number, raw) // the key was valid in e
	return smaller
}

// LoadEnds ends the entries that Load would end, and adds none.
func (l *Ledger) LoadEnds(delta Delta) {
	var ended []*Entry
	for i := range delta {
		s := &delta[i]
		l.writers.find(s.writer).endedBy(s, func(c *cell) { ended = append(ended, c.entry) })
	}
	l.End(ended)
}
