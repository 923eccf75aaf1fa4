package membership

import (
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// privatePart is embedded in Coordinator. It gives other packages of this module the methods of inside, without adding them
// to the public API: only they can import package private, which unwraps it.
type privatePart = private.Part[inside]

// inside has the methods by which the node's driver and libraries, such as topics and sharded services, influence membership.
type inside struct {
	*leaveMark
	*hints
	c *Coordinator
}

// AwaitSeeds says that the node has seeds whose addresses are unknown, as while no name resolves. They may lead to a running
// cluster, so they count as seeds that have not answered. Until the next SetSeeds, the node does not start alone, and the
// addresses of Rejoin stand in for them.
func (in inside) AwaitSeeds(now Instant) {
	in.c.begin(now)
	in.c.lifecycle.lacksSeeds = true
	in.c.lifecycle.replaceSeeds(nil)
}

// AwaitUnmet returns the members of the node's earlier processes that this one has not heard of, and that no operator has given up.
// The node then passes them on to its next process, until it has found its quorum.
func (in inside) AwaitUnmet() []string {
	in.c.saved.seeksQuorum = true
	return in.c.saved.unmet
}

// StartQuiet marks a node that publishes to no topic, so that subscribers can ignore its crash. The driver calls it before the node
// has a record. The mark is in the record, because members without topics need it too, and because nobody passes on the state of a
// dead member.
func (in inside) StartQuiet() { in.c.cfg.features |= records.FeatureQuiet }

// EndQuiet clears the mark for the rest of the process, and gossips that. It does not wait for the turn of the next eager push,
// because the process may publish and crash before then.
func (in inside) EndQuiet(now Instant) {
	c := in.c
	c.begin(now)
	c.cfg.features &^= records.FeatureQuiet
	if c.hasRecord() && c.table.Self().Live() {
		c.own.publishStatus()
		c.updates.gossipRound()
	}
}

// IsQuiet reports whether a view shows a member with the mark. An unfinished leave overrides it. Any goroutine may call it.
func (inside) IsQuiet(view *View, id string) bool {
	m, ok := view.find(id)
	var part hearsayv1.OwnerPart
	if !ok || part.Unmarshal(m.Owner()) != nil {
		return false
	}
	return part.Features&records.FeatureQuiet != 0 && part.Status != hearsayv1.NodeStatusLeavingUnfinished
}

// leaveMark lets a leaving node say that it could not deliver all its data in time: its leave is unfinished. Topics use that to
// warn subscribers that they may have missed the node's last messages. A node can also say that its file has cluster state which
// no other member has saved, so that nobody discards its volume.
//
// Nobody passes on the state of a member that has left, so others cannot tell by themselves whether they have all of it. The mark
// is therefore a status in the node's record, and arrives together with the news of the leave.
type leaveMark struct {
	// isUnfinished makes ownRecord publish NodeStatusLeavingUnfinished instead of NodeStatusLeaving.
	isUnfinished bool
	// keepsState makes it publish NodeStatusLeavingWithState, unless the leave is unfinished.
	keepsState bool
}

// SetKeepsState sets or clears that mark of this node. The driver calls it before Leave.
func (m *leaveMark) SetKeepsState(on bool) { m.keepsState = on }

// LeftWithState reports whether a view shows a member with that mark. Any goroutine may call it.
func (*leaveMark) LeftWithState(view *View, id string) bool {
	m, ok := view.find(id)
	return ok && m.LeavesWithState()
}

// SetUnfinished sets or clears the mark of an unfinished leave. The driver calls it before Leave.
func (m *leaveMark) SetUnfinished(on bool) { m.isUnfinished = on }

// LeftInOrder reports whether a view shows that a member has left by itself, and not unfinished. Any goroutine may call it.
func (*leaveMark) LeftInOrder(view *View, id string) bool {
	m, ok := view.find(id)
	if !ok {
		return false
	}
	isLeavingOrRemoved := m.status == StatusLeaving || m.status == StatusRemoved
	return isLeavingOrRemoved && m.LeavesInOrder()
}

// hints has facts that the libraries of a node know, and that the membership protocol cannot find out. The next tick acts
// on them.
type hints struct {
	// isReturnNeeded is set by NoteReturnNeeded. ownRecord clears it each time the node accepts a death.
	isReturnNeeded  bool
	isClusterFound  bool
	hasStoredData   bool
	seeksSeedsOften bool
	// loneStarters is the last argument of SeekSeedsOften.
	loneStarters []string
}

// SeekSeedsOften says that a seed may restart and hardly wait to be found. From then on, the node contacts its absent seeds several
// times in a probe interval, and also the live seeds with the given IDs. It keeps the slice.
func (h *hints) SeekSeedsOften(ids []string) {
	h.seeksSeedsOften = true
	h.loneStarters = ids
}

// NoteReturnNeeded tells a node that was declared dead, and delays its return, that no other member can do its work. It
// then returns as soon as it has caught up.
func (h *hints) NoteReturnNeeded() { h.isReturnNeeded = true }

// NoteClusterFound tells a restarted node that it has found its cluster. Its view then no longer stays FreshnessPending for the
// former members that were passed to Coordinator.Expect.
func (h *hints) NoteClusterFound() { h.isClusterFound = true }

// NoteStoredData tells a node that members of its cluster keep data on disk. After a restart, its view then stays
// FreshnessPending even for former members that are known to have stopped, because their data may be newer.
func (h *hints) NoteStoredData() { h.hasStoredData = true }
