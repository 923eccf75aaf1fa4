package membership

import (
	"math"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
)

// Tables are compared by their live members, so a node that joins does not learn of the dead in this way.
// Without them, a dead member would be forgotten as soon as all others have restarted.
const (
	// deadSenders is the number of members that send the dead to a joining node: those before it on the
	// ring. All of them can have lost a datagram.
	deadSenders = 3
	// maxDeadDatagrams limits what each of them sends.
	maxDeadDatagrams = 16
)

// sendDead sends the dead members to a node that has just joined, if this node is one of the members
// before it on the ring.
func (c *Coordinator) sendDead(joining *records.Entry) {
	if c.stage != stageUp || !joining.Live() || len(c.table.Gone()) == 0 || c.load.owesDead {
		return
	}
	between := 0
	for _, e := range c.table.Peers() {
		if e.Key()-c.key < joining.Key()-c.key {
			between++
		}
	}
	if between < deadSenders {
		c.postDead(joining, c.Dead(c.now))
	}
}

// sendDeadToCrowd makes a seed send the dead members to the nodes of a crowd that has ended. With partners,
// other members have learned of these nodes only from comparisons.
func (c *Coordinator) sendDeadToCrowd() {
	if !c.load.owesDead || c.isInCrowd() {
		return
	}
	c.load.owesDead = false
	dead := c.Dead(c.now)
	for _, e := range c.table.Peers() {
		if e.IsHeard() && e.VerdictChangedAt() >= c.crowd.since {
			c.postDead(e, dead)
		}
	}
}

func (c *Coordinator) postDead(receiver *records.Entry, dead []hearsayv1.NodeRecord) {
	to, ok := c.route(receiver)
	if !ok {
		return
	}
	for range maxDeadDatagrams {
		d := c.open(to)
		d.measure(c.bulkBytes())
		for len(dead) > 0 && d.addRecord(&dead[0]) {
			dead = dead[1:]
		}
		if d.empty() {
			return
		}
		c.post(d)
	}
}

// Dead returns the records of the members with a verdict of death, with its age. A node that starts
// again can pass them to RememberDead.
func (c *Coordinator) Dead(now Instant) []hearsayv1.NodeRecord {
	var dead []hearsayv1.NodeRecord
	for _, e := range c.table.Gone() {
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
			c.memberChanged(e)
		}
	}
}
