package membership

import (
	"net/netip"
	"slices"
)

// A node that misses most of its members waits for them before it calls its view current (view_assessor.go). It cannot
// tell a long partition from the end of those members, so an operator decides when to stop waiting: with
// Coordinator.Forget, with Coordinator.AcceptView, or in advance with a timeout (inside.StopWaiting). This file sets up, reports
// and ends that wait.

// forget stops expecting an absent member from before the restart, and reports whether the node was waiting for that
// member.
func (a *assessor) forget(id string) bool {
	i := slices.Index(a.expected, id)
	if i < 0 || a.isPresent(id) {
		return false
	}
	a.expected = slices.Delete(a.expected, i, i+1)
	return true
}

// isPresent reports whether an ID belongs to this node or to a member that is live in the table.
func (a *assessor) isPresent(id string) bool {
	e := a.table.LookupID(id)
	return id == a.cfg.ID || e != nil && e.Live()
}

// lacked returns the sorted IDs of the members that this node waits for (Condition.Lacked). If it waits only because
// another member lacks members, by is that member's ID (Condition.LackedBy).
func (a *assessor) lacked() (ids []string, by string) {
	switch a.doubt {
	case doubtExpecting:
		ids = slices.DeleteFunc(slices.Clone(a.expected), a.isPresent)
	case doubtCutOff, doubtMinority:
		for _, e := range a.table.Peers() {
			if a.doubt == doubtCutOff || a.partition.ShowsAsDead(e.Key()) {
				ids = append(ids, e.ID())
			}
		}
		for _, e := range a.table.Gone() {
			if a.outage.has(e.ID()) {
				ids = append(ids, e.ID())
			}
		}
	case doubtShared:
		if e := a.livePeer(a.lacker); e != nil {
			by = e.ID()
		}
	}
	slices.Sort(ids)
	return ids, by
}

// Expect passes the IDs of members that the node's previous process knew when it stopped. Call it before Join.
// Unless the node meets a member whose view has been current, its own stays pending until it has more than half as
// many members. After a Leave, it is also enough that the hosts of all absent members report closed ports.
func (c *Coordinator) Expect(ids []string) {
	c.assessor.expected = sortedSet(ids, []string{c.cfg.ID})
	c.assessor.refusedAt = make(map[netip.AddrPort]Instant)
}

// AcceptView declares that the members which the node lacks do not run, so that its view can become current without them.
// A node that nobody answers declares them dead. They can still return.
// A node whose isolation has just ended shows the unsuspected ones as live instead, until it detects their failure.
func (c *Coordinator) AcceptView(now Instant) {
	c.begin(now)
	c.views.presumedDead = nil
	c.saved.unmet = nil
	c.assessor.isAccepted = true
	c.assessor.outage.acceptedAt = c.now
	if c.hasRecord() && c.assessor.getsNoAnswers() {
		c.detector.declareAll()
	}
	c.detector.confirmUnaccused() // most unsuspected members run, and probes will find those that do not
}

// LacksMembers reports whether only the return of members, or an operator, can make the view current. It is false just
// after an isolation, while the node is still finding out which members run.
func (in inside) LacksMembers() bool {
	return in.c.assessor.doubt.lacksMembers() && !in.c.partition.IsRecovering()
}

// IsFoundQuickly reports whether the next Join of a member that seeks this node would arrive at once. If it needs a connection, it
// may wait for a dial that began while this host was down, and whose packets are repeated only after seconds.
func (in inside) IsFoundQuickly() bool { return !in.c.cfg.Partners || in.c.assessor.isOnLoopback() }

// EndFoundingIfAlone ends the wait for an older cluster if the node has begun a cluster, and knows of no other node. It
// reports whether that is so.
func (in inside) EndFoundingIfAlone() bool {
	a := &in.c.assessor
	knowsOthers := a.hasHeardOthers || len(a.table.Peers())+len(a.table.Gone()) > 0
	if knowsOthers || a.foundBy == Never {
		return false
	}
	a.foundBy = min(a.foundBy, a.now)
	return true
}

// StopWaiting is AcceptView after a timeout. Nobody has checked that the members are down, so their deaths are only presumed.
func (in inside) StopWaiting(now Instant) {
	c := in.c
	presumed := c.views.presumedDead
	for _, e := range c.table.Peers() {
		presumed = append(presumed, e.ID())
	}
	c.AcceptView(now)
	if len(c.table.Peers()) == 0 {
		c.views.presumedDead = presumed
		// The others may have timed out too. If each node took its own silence as proof that it was rightly declared dead,
		// all would give up their work when they meet again.
		c.silences.forget(c.now)
	}
}
