package membership

import (
	"math"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// deadRelay tells new nodes which members are dead, and lets a node keep that knowledge across its own restart.
//
// A joining node copies only the live members from another node's table. Without the relay, a dead member would be forgotten once
// all others have restarted. But it may be running on the other side of a partition, and this side could then mistake itself for
// the majority (partition_side.go).
//
// The Coordinator calls sendDead when it first sees a new member. So that not all members send the same list, they are ordered on a
// ring by their keys (the hashes of their IDs), and only the new member's predecessors send it.
type deadRelay struct{ base }

const (
	// deadSenders is the number of predecessors that send the list. It is not acknowledged, so one sender would be too few.
	deadSenders = 3
	// maxDeadDatagrams limits the datagrams with which one sender sends the list.
	maxDeadDatagrams = 16
)

// sendDead sends the dead members to a new member, if this node is one of its predecessors or its seed (isSeed). The seed takes
// part because a partition may keep the predecessors from reaching the new member.
func (r *deadRelay) sendDead(joining *records.Entry, isSeed bool) {
	if r.stage != stageUp || !joining.Live() || len(r.table.Gone()) == 0 {
		return
	}
	// Unsigned subtraction gives the distance along the ring.
	between := countFunc(r.table.Peers(), func(e *records.Entry) bool { return e.Key()-r.key < joining.Key()-r.key })
	if isSeed || between < deadSenders {
		r.postDead(joining, r.dead(r.now))
	}
}

// sendDeadAfterMassStart is called on a seed when a mass start over QUIC or TCP has ended. It sends the dead members to each member
// that has appeared since the given time and has talked to this node. Their predecessors have not done so, because such a mass
// start spreads new members by comparing tables, which does not trigger sendDead.
func (r *deadRelay) sendDeadAfterMassStart(since Instant) {
	dead := r.dead(r.now)
	for _, e := range r.table.Peers() {
		if e.IsHeard() && e.VerdictChangedAt() >= since {
			r.postDead(e, dead)
		}
	}
}

// postDead sends the records in dead to one member.
func (r *deadRelay) postDead(receiver *records.Entry, dead []hearsayv1.NodeRecord) {
	if to, ok := r.peers.route(receiver); ok {
		r.postBulk(to, 0, maxDeadDatagrams, len(dead), func(d *draft, i int) bool { return d.addRecord(&dead[i]) })
	}
}

// dead returns the records of the dead members, each with the seconds since it was declared dead. That age is at least 1, because
// receivers take a record with 0 for news, and gossip it.
func (r *deadRelay) dead(now Instant) []hearsayv1.NodeRecord {
	var dead []hearsayv1.NodeRecord
	for _, e := range r.table.Gone() {
		if e.Verdict() == hearsayv1.VerdictDead {
			rec := e.Record()
			rec.GoneSeconds = uint32(min(max(now.Sub(e.VerdictChangedAt())/time.Second, 1), math.MaxUint32))
			dead = append(dead, rec)
		}
	}
	return dead
}

// Dead returns the records of the members that were declared dead, each with the time since then. A node that starts
// again can pass them to RememberDead.
func (c *Coordinator) Dead(now Instant) []hearsayv1.NodeRecord { return c.deadRelay.dead(now) }

// RememberDead adds members that were dead when the node ran last. It ignores invalid records, and
// records that are older than what the node already knows.
func (c *Coordinator) RememberDead(now Instant, dead []hearsayv1.NodeRecord) {
	c.begin(now)
	for i := range dead {
		if dead[i].Verdict != hearsayv1.VerdictDead || dead[i].GoneSeconds == 0 {
			continue
		}
		e, outcome, err := c.table.Merge(c.now, &dead[i])
		if err == nil && outcome.Has(records.Changed) {
			c.detector.noteRecord(e)
		}
	}
}
