package membership

import (
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
)

// inquiry is a verdict of death against this node that may be wrong. The node asks whether others have shown it
// as dead, and refutes the verdict at endsAt if none says so. Until then, users see no difference
// (watch.pendingUntil).
type inquiry struct {
	charged records.Incarnation
	endsAt  Instant // 0: there is no inquiry
	// lastAt is the time up to which the inquiry is extended, while the node waits for a member to reach it.
	lastAt Instant
}

// inquired is the number of live members, and of dead ones, that are asked. After a split, the dead ones know
// the answer.
const inquired = 3

// acquit notes that no member shows this node as dead: an inquiry has found nothing, or the node has just returned.
// Nobody dies faster than the pause tolerance, so for that long it refutes unconfirmed verdicts at once. With an
// inquiry for each, a member that repeats a false verdict would keep the node dead in all tables.
func (o *ownRecord) acquit() { o.acquittedUntil = o.now.Add(o.cfg.PauseTolerance) }

// isUnconfirmed reports whether nothing confirms a verdict against this node.
func (o *ownRecord) isUnconfirmed(verdict *hearsayv1.NodeRecord) bool {
	return o.stage == stageUp && !o.delay.isOut() && !o.isExcluded && verdict.GoneSeconds == 0 && o.silenceFor(verdict).length == 0
}

// inquire asks others for their verdict against this node.
func (o *ownRecord) inquire(charged records.Incarnation) {
	o.inquiry.charged = max(o.inquiry.charged, charged)
	if o.inquiry.endsAt != 0 {
		return
	}
	o.inquiry.lastAt = o.now.Add(reachAttempts * o.cfg.ProbeInterval / 2)
	o.awaitAnswers()
	asked := slices.Clone(o.pickPeers(inquired, nil))
	gone := o.table.Gone()
	for i := range min(inquired, len(gone)) {
		asked = append(asked, gone[len(gone)-1-i]) // the last ones died last
	}
	for _, e := range asked {
		if to, ok := o.route(e); ok && e.Verdict() != hearsayv1.VerdictRemoved {
			o.updates.sendProbe(to, o.random.sequence())
		}
	}
}

// awaitAnswers lets the inquiry last for one round trip, and begins a check if no member has reached this node.
func (o *ownRecord) awaitAnswers() {
	o.inquiry.endsAt = o.now.Add(min(max(o.patience(), o.rtt.Timeout()), o.cfg.ProbeInterval/2))
	if !o.isReached() {
		o.checkReach()
	}
}

// endInquiry refutes a verdict that no member has confirmed, unless none reaches this node either. Members do not
// probe a node that is dead in their tables. So missing probes prove nothing before a check has had its time.
func (o *ownRecord) endInquiry() {
	charged := o.inquiry.charged
	switch {
	case o.isReached():
		o.acquit()
		o.refute(charged)
	case o.now < o.inquiry.lastAt && !o.reach.isUnreached:
		o.awaitAnswers()
	default:
		o.inquiry = inquiry{}
		o.hold(charged, true)
	}
}
