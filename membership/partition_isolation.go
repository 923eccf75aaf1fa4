package membership

import (
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
)

// A node is isolated if it has heard no member for a long time. internal/partition/machine.go has the rules and their reasons.
// This file tells that machine about silence, and carries out the beginning of an isolation. Times are in periods, which are
// probe intervals.

// isCutOff reports whether the node has heard no member for the pause tolerance. That is the case well before it is isolated.
func (c *core) isCutOff() bool {
	if c.partition.IsIsolated() {
		return true
	}
	// In a mass start, silence shows no failure: members may only be too busy to answer.
	return c.partition.IsSilentFor(c.cfg.tolerancePeriods()) && c.pace.MayInfer(pace.Failure)
}

// stepIsolation counts the period that has just ended, and reports whether the node has become isolated.
func (d *detector) stepIsolation() (hasBegun bool) {
	live := d.table.LiveCount()
	if live < 2 {
		d.partition.NoteAlone()
		d.noteContact()
		return false
	}
	limit := d.silenceLimit()
	if d.partition.EndPeriod(probesIn(d.prober.report), limit) {
		d.showIsolation()
		return true
	}
	// If two of many members are cut off together, their regular probes rarely find each other before the limit.
	periodsLeft := limit - d.partition.SilentPeriods()
	if live > 2 && !d.partition.IsIsolated() && periodsLeft <= d.cfg.tolerancePeriods() {
		d.probeAll(periodsLeft)
	}
	return false
}

// probesIn sums up the prober's report of one period. A probe is voided if this node was too late to read its answer.
func probesIn(report suspicion.Report) partition.Probes {
	switch {
	case report.HasAnswers():
		return partition.Answered
	case report.Sent > 0 && report.Voided == 0:
		return partition.Unanswered
	}
	return partition.Inconclusive
}

// showIsolation tells the application that the node has become isolated, together with a view that shows all other members as dead.
func (c *core) showIsolation() {
	c.emit(Isolated{})
	c.markForNextView(c.table.Peers()...)
	c.backlog.hurry()
}

// silenceLimit returns the number of silent periods that make the node isolated. That is as long as it waits before it declares
// a member dead whom nobody else accuses. In a cluster of two, no other accuser exists to wait for, so the limit is shorter.
func (d *detector) silenceLimit() int {
	if d.table.LiveCount() > 2 {
		return suspicion.LonePeriods(d.cfg.tolerancePeriods())
	}
	// Wait as long as for a suspect whom this node alone accuses. Patience gives that time in periods. It depends on whether the
	// member has been slow before, and on whether a closed port proves that its process has ended.
	evidence := suspicion.Case{Accusers: 1, Live: 2}
	for _, peer := range d.table.Peers() {
		evidence.WasSlow = d.wasSlow(peer)
		if d.trackingOf(peer.Key()).isPortClosed {
			evidence.HardAccusers = 1
		}
	}
	return evidence.Patience(d.cfg.tolerancePeriods())
}

// wasOnlyPeerSlow is called when a member is heard. It reports whether that is the only other member, and was briefly silent. In
// larger clusters, a slow member is recognised by its late refutation, but in a cluster of two nobody has accused it.
func (d *detector) wasOnlyPeerSlow() bool {
	silent := d.partition.SilentPeriods()
	if silent <= 1 || len(d.table.Peers()) != 1 {
		return false
	}
	tolerance := d.cfg.tolerancePeriods()
	return silent <= tolerance+suspicion.BriefPeriods(tolerance)
}

// probeAll probes the next share of the members, so that each has had a probe after a number of calls. These probes are
// greetings: an answer counts as contact, and its absence accuses nobody.
func (d *detector) probeAll(calls int) {
	peers := d.table.Peers()
	first, count := d.partition.NextProbes(len(peers), calls)
	for i := range count {
		d.updates.greet(peers[first+i])
	}
}

// declareAll declares all other members dead, because an operator says that they are. That ends an isolation.
func (d *detector) declareAll() {
	for _, e := range slices.Clone(d.table.Peers()) {
		d.accuse(e, hearsayv1.EvidenceSilence)
		// Unlike declare, publishVerdict also works while the node shows itself as dead. Waiting for the end of that state is no
		// option, because it takes another member to end it.
		d.publishVerdict(e, hearsayv1.VerdictDead)
	}
	d.noteContact()
}
