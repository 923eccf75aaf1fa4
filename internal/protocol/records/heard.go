package records

// All that a node knows of a member can be invented by the node that passed it on, until the member itself
// has sent an envelope. The table keeps the members that were heard at the start of its peers. Their slices are
// valid until the next change of the table.

// IsHeard reports whether the node itself has sent an envelope.
func (e *Entry) IsHeard() bool { return e.isHeard }

// NoteHeard notes that a live member has sent an envelope. The first time, that is a change of its entry.
func (t *Table) NoteHeard(e *Entry) {
	if !e.isHeard && e != t.self {
		t.addHeard(e)
		t.MarkChanged(e)
	}
}

// Heard returns the peers that were heard.
func (t *Table) Heard() []*Entry { return t.peers[:t.heardCount] }

// BeginDistrust makes the table distrust the members that were not heard, which is a change of their entries. A
// node that has just joined has heard too few for that.
func (t *Table) BeginDistrust() {
	if !t.distrustsUnheard {
		t.distrustsUnheard = true
		for _, e := range t.Untrusted() {
			t.MarkChanged(e)
		}
	}
}

// DistrustsUnheard reports whether BeginDistrust was called.
func (t *Table) DistrustsUnheard() bool { return t.distrustsUnheard }

// IsTrusted reports whether a member is taken to exist.
func (t *Table) IsTrusted(e *Entry) bool { return !t.distrustsUnheard || e.isHeard }

// Trusted returns the peers that are taken to exist.
func (t *Table) Trusted() []*Entry {
	if t.distrustsUnheard {
		return t.Heard()
	}
	return t.peers
}

// Untrusted returns the peers that may not exist.
func (t *Table) Untrusted() []*Entry { return t.peers[len(t.Trusted()):] }

// addHeard moves a peer to those that were heard.
func (t *Table) addHeard(e *Entry) {
	e.isHeard = true
	t.swapPeers(e.index, int32(t.heardCount))
	t.heardCount++
}

func (t *Table) swapPeers(i, j int32) {
	t.peers[i], t.peers[j] = t.peers[j], t.peers[i]
	t.peers[i].index, t.peers[j].index = i, j
}

// makeRoom removes a live member that this node has never heard, for a new one with a key. It
// reports whether there was one. An attacker can invent members until the table is full, and real
// nodes must still be able to join. It cannot foresee which member is removed.
func (t *Table) makeRoom(key uint64) bool {
	unheard := t.peers[t.heardCount:]
	if len(unheard) == 0 {
		return false
	}
	t.remove(unheard[hashWords(t.cfg.Seed, key, 0)%uint64(len(unheard))])
	return true
}
