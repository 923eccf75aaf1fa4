package membership

import (
	"net/netip"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

// closedPorts is the part of the detector for members whose host says that they do not run. Such a member becomes
// Member.Unreachable at once, which stops requests to it. Its verdict still takes the pause tolerance, because a firewall
// can say the same of a process that runs and holds a lease.
type closedPorts struct {
	// noticed has the addresses for which a notice has been looked up in this period.
	noticed []netip.AddrPort
	// isRejected: a member has sent an envelope although its port seemed closed, and no probe has been answered since. Then
	// firewalls reject this node, and closed ports prove nothing.
	isRejected bool
}

// maxNoticedPorts limits the searches of the table, and the probes, that notices cause in one period.
const maxNoticedPorts = 16

// probeAddress probes the member at an address that has refused a call or gossip.
func (d *detector) probeAddress(address netip.AddrPort) {
	p := &d.ports
	if len(p.noticed) == maxNoticedPorts || slices.Contains(p.noticed, address) || d.prober.isProbing(address) {
		return
	}
	p.noticed = append(p.noticed, address)
	for _, e := range d.table.Trusted() {
		if e.ListensAt("", address) && e.OwnStatus() == StatusUp && !d.tracked(e.Key()).isPortClosed && !d.caseOf(e).IsProven() && !d.leavesToOverlayPeers(e) {
			d.probe(e)
			return
		}
	}
}

// leavesToOverlayPeers reports whether the partners of a member are confirming an accusation already. If all its callers joined in,
// each of their helpers would begin a handshake.
func (d *detector) leavesToOverlayPeers(e *records.Entry) bool {
	return e.Accused() && !d.peers.getsProbes(e)
}

// isSurplus reports whether an accusation adds nothing to proof that this node has passed on already. When the member of a large
// cluster ends that all others call, dozens accuse it, and each accusation would be gossip for all.
func (c *core) isSurplus(a *hearsayv1.Accusation) bool {
	e := c.member(a.Subject)
	if e == nil || c.table.LiveCount() < largeClusterSize || uint64(e.Generation()) != a.Generation || uint32(e.Incarnation()) != a.Incarnation {
		return false
	}
	known := c.caseOf(e)
	return e.Accused() && known.IsProven() && known.Accusers >= suspicion.AccusersNeeded(known.Live)
}

// notePortState notes what a probe of this node has found at the address of a member. That needs no second accuser, of
// which the last survivor has none. Another node at the address does: it is usually the member's next process, whose record follows.
func (d *detector) notePortState(e *records.Entry, o *suspicion.Outcome) {
	switch {
	case o.Acked:
		d.ports.isRejected = false
		d.setPortClosed(e, false)
	case o.IsRefused() && !d.ports.isRejected && !d.tracked(e.Key()).isPortClosed:
		d.setPortClosed(e, true)
		d.sweep.isWanted = d.sweep.isWanted || o.Nacks == 0 // the helpers may be gone too
	}
}

// noteRunning handles an envelope of a member whose address seemed vacant. Proof with two accusers still stands.
func (d *detector) noteRunning() {
	d.ports.isRejected = true
	for i := range d.trackedMembers.Len() {
		if e := d.member(d.trackedMembers.At(i).Key); e != nil {
			d.setPortClosed(e, false)
		}
	}
}

func (d *detector) setPortClosed(e *records.Entry, isVacant bool) {
	if d.tracked(e.Key()).isPortClosed != isVacant {
		d.track(e).isPortClosed = isVacant
		d.recompute(e)
	}
}

// awaitRefutation gives a member a moment to refute proof that others have found. It may be from the other side of
// a partition that has healed.
func (d *detector) awaitRefutation(w *trackedMember, e *records.Entry) {
	if until := e.SuspectedAt().Add(d.cfg.GossipInterval/2 + d.distanceWait(e)); until > d.now {
		w.routedUntil, d.stepAt = until, min(d.stepAt, until)
	}
}

// isUnreachable returns Member.Unreachable for a member that users see as live.
func (c *core) isUnreachable(e *records.Entry) bool {
	w := c.tracked(e.Key())
	if w.isPortClosed || !e.Accused() {
		return w.isPortClosed
	}
	if c.cfg.Observer {
		return c.caseOf(e).Proofs > 0 // the member that has sent it has judged it
	}
	return w.routedUntil == 0 && c.caseOf(e).IsProven()
}

// accuseClosedPorts makes accusations of the closed ports that a survivor routes by, because an observer asks for them.
func (d *detector) accuseClosedPorts() {
	if peers := d.table.Peers(); len(peers) <= maxUnwitnessedPorts {
		for _, e := range peers {
			if d.tracked(e.Key()).isPortClosed {
				d.accuse(e, hearsayv1.EvidenceUnreachable)
			}
		}
	}
}

// provenSuspects returns the unreachable members that are accused.
func (c *core) provenSuspects() (proven []*records.Entry) {
	for i := range c.trackedMembers.Len() {
		w := c.trackedMembers.At(i)
		if e := c.member(w.Key); e != nil && w.isSuspect && c.isUnreachable(e) {
			proven = append(proven, e)
		}
	}
	return proven
}

// sendProofs sends these accusations to an observer that has proven its address. It gets no gossip, but routes requests too.
func (c *core) sendProofs(to destination) {
	var proofs []hearsayv1.Accusation
	for _, e := range c.provenSuspects() {
		proofs = e.AppendAccusations(proofs)
	}
	for sent := 0; len(proofs) > 0 && sent < c.cfg.AnswerDatagrams; sent++ {
		d := c.openAnswer(to, 0)
		d.measure(c.budget(to))
		for len(proofs) > 0 && d.addAccusation(&proofs[0]) {
			proofs = proofs[1:]
		}
		c.post(d)
	}
}
