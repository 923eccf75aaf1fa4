package membership

import (
	"net/netip"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

// closedPorts is the detector's state for members whose host reports that nothing listens on their port. The process has then
// almost certainly ended, so the view marks the member as Member.Unreachable at once, which stops requests to it. The verdict of
// death still takes the pause tolerance, because a firewall can report the same for a process that runs.
//
// A member becomes unreachable in either of two ways (core.isUnreachable):
//
//   - This node's own probe meets the closed port, and no other member that it asks reaches the member (notePortState).
//   - Its end is proven: two members have gossiped an accusation (a suspicion) that cites a closed port, or another node at the
//     address. Such an accusation is called a proof.
type closedPorts struct {
	// checkedAddresses has the addresses that probeAddress has looked up in this probe interval. detector.endPeriod empties it.
	checkedAddresses []netip.AddrPort
	// isFirewallSuspected is true if a firewall seems to reject this node's packets, so that its own findings of closed ports prove
	// nothing. An envelope from a member whose port seemed closed sets it, and the next successful probe clears it.
	isFirewallSuspected bool
}

// maxNoticedPorts limits the searches of the member table, and the probes, that probeAddress makes in one probe interval.
const maxNoticedPorts = 16

// probeAddress probes the member at an address for which the transport has reported a closed port, after a call or gossip.
func (d *detector) probeAddress(address netip.AddrPort) {
	p := &d.ports
	if len(p.checkedAddresses) == maxNoticedPorts || slices.Contains(p.checkedAddresses, address) || d.prober.isProbing(address) {
		return
	}
	p.checkedAddresses = append(p.checkedAddresses, address)
	// The network "" matches all networks.
	for _, e := range d.table.Trusted() {
		if !e.ListensAt("", address) || e.OwnStatus() != StatusUp {
			continue
		}
		isKnownClosed := d.trackingOf(e.Key()).isPortClosed || d.evidenceAgainst(e).IsCrashConfirmed()
		if !isKnownClosed && !d.leavesToOverlayPeers(e) {
			d.probe(e)
			return
		}
	}
}

// leavesToOverlayPeers reports whether this node leaves it to the overlay peers of an accused member, which have connections to
// it, to confirm the accusation. If all callers of the member probed it, they would ask further members for indirect
// probes, each of which would begin a handshake.
func (d *detector) leavesToOverlayPeers(e *records.Entry) bool {
	return e.Accused() && !d.peers.getsProbes(e)
}

// isSurplus reports whether an accusation is not worth gossiping, because the member's end is proven and it has enough accusers.
// When a member of a large cluster crashes that all others call, dozens accuse it, and spreading all that can overload the hosts.
func (c *core) isSurplus(a *hearsayv1.Accusation) bool {
	e := c.livePeer(a.Subject)
	if e == nil || c.table.LiveCount() < largeClusterSize {
		return false
	}
	if uint64(e.Generation()) != a.Generation || uint32(e.Incarnation()) != a.Incarnation {
		return false
	}
	known := c.evidenceAgainst(e)
	return e.Accused() && known.IsCrashConfirmed() && known.Accusers >= suspicion.AccusersNeeded(known.Live)
}

// notePortState records whether this node's own probe has found a member's port closed. That finding needs no confirmation,
// because the last survivor of a cluster could get none. Finding another node at the address does not count here: that node is
// usually the restarted member, whose new record is about to arrive.
func (d *detector) notePortState(e *records.Entry, o *suspicion.Outcome) {
	switch {
	case o.Acked:
		d.ports.isFirewallSuspected = false
		d.setPortClosed(e, false)
	case o.FoundPortClosed() && !d.ports.isFirewallSuspected && !d.trackingOf(e.Key()).isPortClosed:
		d.setPortClosed(e, true)
		if o.Nacks == 0 { // no helper has replied, so look for further failed members
			d.sweep.isWanted = true
		}
	}
}

// retractClosedPorts handles an envelope from a member whose port seemed closed. A firewall must have made that report, so this node
// withdraws all its own findings of closed ports. Proofs from two accusers still stand.
func (d *detector) retractClosedPorts() {
	d.ports.isFirewallSuspected = true
	for i := range d.trackedMembers.Len() {
		if e := d.livePeer(d.trackedMembers.At(i).Key); e != nil {
			d.setPortClosed(e, false)
		}
	}
}

// setPortClosed stores this node's own finding about a member's port, and has the next view show a change.
func (d *detector) setPortClosed(e *records.Entry, isVacant bool) {
	if d.trackingOf(e.Key()).isPortClosed != isVacant {
		d.ensureTracked(e).isPortClosed = isVacant
		d.markForNextView(e)
	}
}

// awaitRefutation keeps a member available for a moment after its end seems proven, so that it can refute. The proofs may come
// from the other side of a partition that has just healed.
func (d *detector) awaitRefutation(w *trackedMember, e *records.Entry) {
	if until := e.SuspectedAt().Add(d.cfg.GossipInterval/2 + d.distanceWait(e)); until > d.now {
		w.availableUntil = until
		d.stepAt = min(d.stepAt, until)
	}
}

// isUnreachable returns Member.Unreachable for a member that users see as live.
func (c *core) isUnreachable(e *records.Entry) bool {
	w := c.trackingOf(e.Key())
	if w.isPortClosed || !e.Accused() {
		return w.isPortClosed
	}
	if c.cfg.Observer {
		return c.evidenceAgainst(e).HardAccusers > 0 // members send an observer only proofs that have convinced them
	}
	return w.availableUntil == 0 && c.evidenceAgainst(e).IsCrashConfirmed()
}

// accuseClosedPorts turns this node's own findings of closed ports into accusations when an observer polls it, in a very small
// cluster. A sole survivor normally accuses nobody, but observers learn of closed ports only from accusations.
func (d *detector) accuseClosedPorts() {
	if peers := d.table.Peers(); len(peers) <= maxUnwitnessedPorts {
		for _, e := range peers {
			if d.trackingOf(e.Key()).isPortClosed {
				d.accuse(e, hearsayv1.EvidenceUnreachable)
			}
		}
	}
}

// unreachableSuspects returns the unreachable members that are accused.
func (c *core) unreachableSuspects() (proven []*records.Entry) {
	for i := range c.trackedMembers.Len() {
		w := c.trackedMembers.At(i)
		if e := c.livePeer(w.Key); e != nil && w.isSuspect && c.isUnreachable(e) {
			proven = append(proven, e)
		}
	}
	return proven
}

// sendHardAccusations sends the accusations against all unreachableSuspects to an observer, which gets no gossip but routes requests too. The
// caller must have verified the observer's address.
func (c *core) sendHardAccusations(to destination) {
	var proofs []hearsayv1.Accusation
	for _, e := range c.unreachableSuspects() {
		proofs = e.AppendAccusations(proofs)
	}
	for sent := 0; len(proofs) > 0 && sent < c.cfg.AnswerDatagrams; sent++ {
		d := c.openAnswer(to, 0)
		d.measure(c.budget(to))
		for len(proofs) > 0 {
			if !d.addAccusation(&proofs[0]) {
				break // the datagram is full
			}
			proofs = proofs[1:]
		}
		c.post(d)
	}
}
