package membership

import (
	"math"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// deadRelay passes the dead members on to nodes that join, and to the next run of this node.
//
// Tables are compared by their live members, so a node that joins does not learn of the dead in this way.
// Without them, a dead member would be forgotten as soon as all others have restarted, and the lease would count
// a minority as a majority.
type deadRelay struct{ base }

const (
	// deadSenders is the number of members that send the dead to a joining node: those before it on the
	// ring. All of them can have lost a datagram.
	deadSenders = 3
	// maxDeadDatagrams limits what each of them sends.
	maxDeadDatagrams = 16
)

// sendDead sends the dead members to a node that has just joined, if this node is one of the members
// before it on the ring, or its seed: in a split, the others may not reach it.
func (r *deadRelay) sendDead(joining *records.Entry, isSeed bool) {
	if r.stage != stageUp || !joining.Live() || len(r.table.Gone()) == 0 {
		return
	}
	between := countFunc(r.table.Peers(), func(e *records.Entry) bool { return e.Key()-r.key < joining.Key()-r.key })
	if isSeed || between < deadSenders {
		r.postDead(joining, r.dead(r.now))
	}
}

// sendDeadAfterMassStart makes a seed send the dead members to the nodes of a crowd that began at since, and has ended. With
// partners, other members have learned of these nodes only from comparisons.
func (r *deadRelay) sendDeadAfterMassStart(since Instant) {
	dead := r.dead(r.now)
	for _, e := range r.table.Peers() {
		if e.IsHeard() && e.VerdictChangedAt() >= since {
			r.postDead(e, dead)
		}
	}
}

func (r *deadRelay) postDead(receiver *records.Entry, dead []hearsayv1.NodeRecord) {
	if to, ok := r.peers.route(receiver); ok {
		r.postBulk(to, 0, maxDeadDatagrams, len(dead), func(d *draft, i int) bool { return d.addRecord(&dead[i]) })
	}
}

// Dead returns the records of the members with a verdict of death, with its age. A node that starts
// again can pass them to RememberDead.
func (c *Coordinator) Dead(now Instant) []hearsayv1.NodeRecord { return c.deadRelay.dead(now) }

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

// RememberDead adds members that were dead when the node ran last. It ignores invalid records, and
// those of members that the node knows better.
func (c *Coordinator) RememberDead(now Instant, dead []hearsayv1.NodeRecord) {
	c.begin(now)
	for i := range dead {
		if dead[i].Verdict != hearsayv1.VerdictDead || dead[i].GoneSeconds == 0 {
			continue
		}
		if e, outcome, err := c.table.Merge(c.now, &dead[i]); err == nil && outcome.Has(records.Changed) {
			c.detector.noteRecord(e)
		}
	}
}
