package membership

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
)

// This file merges the gossip in a received message (envelope) into the member table, for Coordinator.receive. There are
// three kinds: member records, accusations (suspicions) and member state (application data). Where one side turns out to be
// out of date, the member is noted in Coordinator.stale or Coordinator.behind, and receive then sends or requests the newer
// record. doc.go defines the common terms.

// maxStale limits how many entries the gossip in one envelope adds to Coordinator.stale and Coordinator.behind, and so the
// traffic that it causes.
const maxStale = 16

// mergeRecords merges the member records of an envelope into the table, and gossips the changes. Records that this node has
// requested are normally not gossiped, since the other members probably have them. If such a record belongs to a mass start
// or to a member that returns from the dead, agreement.compareWithSome checks that assumption.
func (c *Coordinator) mergeRecords(from *sender) {
	env := from.envelope
	question := c.questionOf(from)
	asked := question != nil
	// After record fingerprints, the sender requests the records that it lacks. It
	// needs no other answer, except for records of nodes that are not live here, which
	// have no fingerprints.
	isComparing := asked && question.kind == questionRecords
	for i := range env.Delta.Records {
		rec := &env.Delta.Records[i]
		if c.isUnknownFromObserver(from, rec) {
			continue
		}
		e, outcome, err := c.table.Merge(c.now, rec)
		c.observer.confirm(e, rec)
		switch {
		case err != nil:
			c.stats.RecordsRefused++
			continue
		case outcome == records.Unchanged:
			c.stats.RecordsKnown++
			if asked { // the fingerprints differ although the records are equal
				c.state.stateDiffers(e, env.Sender)
			} else if e != nil && c.updates.eager.isBurst {
				c.updates.records.NoteDuplicate(sendqueue.ID{Subject: e.Key()})
			}
			continue
		case outcome.Has(records.AboutSelf):
			c.own.handleRecord(c.views.withoutMinorityClaim(from, rec))
			continue
		}
		if e == c.table.Self() && e != nil {
			c.own.handleOldVerdict(c.views.withoutMinorityClaim(from, rec))
		}
		senderWillRequest := isComparing && e != nil && e.Live()
		if outcome.Has(records.Stale) && !senderWillRequest && len(c.stale) < maxStale {
			id := rec.ID
			if e != nil {
				id = e.ID() // differs if two IDs have one key
			}
			c.stale = append(c.stale, id)
		}
		if outcome.Has(records.Changed) {
			c.stats.RecordsChanged++
			c.memberChanged(e, outcome, env.Sender, asked)
			isMassStart := c.massStart.noteRecord(e, outcome)
			hasReturned := e.Live() && e.VerdictChangedAt() == c.now
			switch {
			case isMassStart && (asked || c.cfg.Partners), asked && hasReturned:
				c.agreement.compareWithSome()
			case (!asked || c.inquiry.isRemovalOfDead(e)) && !outcome.Has(records.StateVersionOnly) && rec.GoneSeconds == 0:
				c.updates.broadcast(sendqueue.ID{Subject: e.Key()}, env.Sender, false)
			}
		}
	}
}

// memberChanged notifies the parts that react at once to a changed record. source is the key of the node that sent the
// record, and isAnswer is true if this node requested it.
func (c *Coordinator) memberChanged(e *records.Entry, outcome records.Outcome, source uint64, isAnswer bool) {
	c.detector.noteRecord(e)
	c.inquiry.noteRecord(e)
	c.state.recordMerged(e, source, isAnswer)
	if outcome.Has(records.Started) { // the new process may run elsewhere
		c.distances.Forget(e.Key())
		c.partition.NoteNewProcess(e.Key())
	}
	if outcome.Has(records.Started) && (!isAnswer || source == e.Key()) {
		c.welcome(e, !isAnswer && source == e.Key() && c.massStart.isJoiningHere(e))
	}
	if e.Live() && e.VerdictChangedAt() == c.now && !outcome.Has(records.Started) {
		c.inquiry.noteReturn(e)
	}
	if e.OwnStatus() == StatusLeaving {
		c.lifecycle.noteLeave()
	}
	if !e.Live() && c.lifecycle.isSeed(e) {
		c.lifecycle.hurrySearch()
	}
	// A member with this node's address has lost it to this node, or the reverse.
	if c.stage == stageUp && c.peers.claimsOwnAddress(e) {
		if !c.address.isReachable() {
			c.address.start()
		}
		c.detector.probe(e)
	}
}

// welcome handles the first record of a member that has just started. isSeed is true if the member joins through this node.
func (c *Coordinator) welcome(e *records.Entry, isSeed bool) {
	if !c.massStart.mustSendDead { // in a mass start, beginPeriod sends the dead members afterwards
		c.deadRelay.sendDead(e, isSeed)
	}
	if isSeed && c.view.status(e.ID()) == StatusUnknown {
		c.backlog.hurry() // a seed shows a new node when WaitJoined returns there
	}
}

// mergeAccusations merges the accusations of an envelope, gossips the new ones, and notes which side has an outdated record
// of the accused member.
func (c *Coordinator) mergeAccusations(from *sender) {
	for i := range from.envelope.Accusations {
		a := &from.envelope.Accusations[i]
		if a.Subject == c.key {
			if c.own.handleAccusation(a) && !slices.Contains(c.stale, c.cfg.ID) {
				c.stale = append(c.stale, c.cfg.ID)
			}
			continue
		}
		isSurplus := c.isSurplus(a)
		e, outcome, err := c.table.MergeAccusation(c.now, a)
		if err != nil {
			c.stats.RecordsRefused++
			continue
		}
		if outcome.Has(records.Changed) {
			if !isSurplus {
				c.updates.broadcast(sendqueue.ID{Subject: a.Subject, Accuser: a.Accuser}, from.envelope.Sender, false)
			}
			if e.Accused() {
				// Even an accusation with this node's key is not its own: it comes from
				// an earlier generation, which saw what this one has not.
				c.detector.noteAccusation(e, false)
			}
		}
		if outcome.Has(records.Stale) && len(c.stale) < maxStale {
			c.stale = append(c.stale, e.ID())
		}
		if outcome.Has(records.MissingRecord) && len(c.behind) < maxStale {
			c.behind = append(c.behind, a.Subject)
		}
	}
}

// mergeState merges the member state in an envelope. State of an unknown member or generation is ignored, and the member's
// record is requested instead.
func (c *Coordinator) mergeState(from *sender) {
	isAnswer, hasMore := c.questionOf(from) != nil, false
	for i := range from.envelope.State {
		delta := &from.envelope.State[i]
		if gap := c.state.gaps.byOwner[delta.Owner]; gap != nil && from.envelope.Ack != 0 && gap.requestedFrom == from.envelope.Sender {
			c.state.noteStream(gap.requestedAt)
		}
		e := c.table.Lookup(delta.Owner)
		if e != nil && Generation(delta.Generation) <= e.Generation() {
			isPartial := c.state.mergeDelta(e, delta, from.envelope.Sender, isAnswer)
			if isPartial {
				hasMore = true
			}
			continue
		}
		c.stats.StateIgnored++
		if delta.Owner != c.key && len(c.behind) < maxStale {
			c.behind = append(c.behind, delta.Owner)
		}
	}
	if hasMore {
		c.state.requestRest(from)
	}
}
