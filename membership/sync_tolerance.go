package membership

import "slices"

// A quarantine makes a view differ from its table on purpose, so there is no Converged event while one hides a live member.
// Libraries rely on that: a placement must not take a member that it ignores for one that has agreed. But an operator must still be
// able to check and restart the cluster. So the driver can make a wait "tolerant". It then also ends when each member has every
// change, and shows all members except those that it has quarantined. Members that this node has quarantined are not asked.
//
// If a quarantine was needed to end the wait, the result is "partial". That is no event, and only the driver gets it.
//
// A node says in its envelopes that only its quarantines make its view differ, and in its reply to a checklist how far its view has
// come apart from them.

// TolerateQuarantines makes the present wait tolerant, until the next call of Coordinator.AwaitConverged.
func (in inside) TolerateQuarantines() { in.c.agreement.tally.ignoresQuarantines = true }

// PartialConvergence returns the result of the present wait if it has ended apart from quarantines, or else nil. The driver then
// calls Coordinator.AwaitConverged, as after the event.
func (in inside) PartialConvergence() *Converged { return in.c.views.convergedExceptQuarantines }

// hiddenMembers describes the live members that the quarantines of this node keep out of its view.
type hiddenMembers struct {
	// keys identifies them.
	keys []uint64
	// hash is what they would add to View.Hash.
	hash uint64
}

// findHidden returns the members that the view hides, if it is refreshed now.
func (v *viewPublisher) findHidden() (hidden hiddenMembers) {
	if len(v.quarantine.entries) == 0 {
		return hidden
	}
	for _, e := range v.table.Peers() {
		if v.quarantine.has(e) {
			hidden.keys = append(hidden.keys, e.Key())
			hidden.hash += v.table.ViewHashOf(e.Profile())
		}
	}
	return hidden
}

// hidesMembers reports whether a quarantine of this node hides a live member.
func (v *viewPublisher) hidesMembers() bool { return len(v.quarantinedMembers.keys) > 0 }

// differsOnlyByQuarantines reports whether the view hides live members, and otherwise has those of the table.
func (v *viewPublisher) differsOnlyByQuarantines() bool {
	return v.hidesMembers() && !v.differsWith(v.quarantinedMembers.hash)
}

// changesApartFromQuarantines is like shownTableVersion, but also rises while a quarantine hides members. It is 0 if none does.
func (v *viewPublisher) changesApartFromQuarantines() uint64 {
	if !v.hidesMembers() {
		return 0
	}
	if !v.backlog.hasChange && v.differsOnlyByQuarantines() {
		v.shownVersionExceptQuarantines = v.table.Version()
	}
	return v.shownVersionExceptQuarantines
}

// excuses reports whether the present wait does without the member with a key.
func (v *viewPublisher) excuses(key uint64) bool {
	return v.agreement.tally.ignoresQuarantines && slices.Contains(v.quarantinedMembers.keys, key)
}

// excuseHidden counts the hidden members as agreeing, if the wait is tolerant.
func (v *viewPublisher) excuseHidden() {
	c := &v.agreement.tally
	if !c.ignoresQuarantines {
		return
	}
	for _, key := range v.quarantinedMembers.keys {
		if e := v.livePeer(key); e != nil {
			c.mark(v.table, e)
			c.hasIgnoredQuarantine = true
		}
	}
}
