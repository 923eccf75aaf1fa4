package suspicion

import (
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
)

const (
	// MaxRounds is how many times a probe is made before its failure counts. With
	// 25 % packet loss, one probe with three helpers fails 6 times in 100 although
	// the target is healthy, and three probes fail 2 times in 10,000.
	MaxRounds = 3
	// fullQuorum is how many independent accusers end a suspicion as soon as the
	// pause tolerance is over.
	fullQuorum = 3
	// loneFactor multiplies the waiting time of an accuser without a quorum.
	loneFactor = 5
)

// AccusersNeeded returns the quorum among n live members, suspects included: 3,
// or as many members as can accuse.
func AccusersNeeded(n int) int { return min(fullQuorum, max(1, n-2)) }

// LonePeriods returns the duration of a suspicion without a quorum. Both values are in
// periods.
func LonePeriods(tolerance int) int { return loneFactor * tolerance }

// Quorum declares a member dead when enough members have accused it
// independently.
//
// A failed probe proves only that something between two nodes is broken, and that
// can be the prober itself. So a node accuses only if a helper failed too, or if
// the evidence is hard. If nothing answers, the node blames itself.
//
// Time counts in periods in which the node received an answer. A node that is cut
// off, starved or blocked therefore does not age its suspicions, and needs no wall
// clock.
//
// After an accusation, the suspect's confirmers probe it at once. Each accuser reminds
// the suspect once a period. With a quorum, the member is dead after the pause tolerance.
// Without one, an accuser waits loneFactor times as long and then needs one more failed
// probe. No node declares a death only because others accuse.
type Quorum struct {
	table *records.Table
	// IsPartner reports whether the node has partners, and whether a member is one of them. It may be nil. The
	// partners of a suspect have connections to it, so they probe first, and its confirmers only if
	// there is no quorum after a period.
	IsPartner func(*records.Entry) (hasPartners, isPartner bool)
	// tolerance is the pause tolerance in periods.
	tolerance int
	suspects  records.KeyedList[suspect]
	health    localHealth
	// changed: a suspect may be due. next is the index at which Due continues, or
	// -1 if it has finished.
	changed bool
	next    int
}

// suspect is an accused member.
type suspect struct {
	records.Subject
	// periods counts the whole periods with answers since the accusation arrived, or
	// since this node last reached the suspect. isCounting is true once the first of them
	// has begun.
	periods    int
	isCounting bool
	// isAccuser: this node accused, because its own probe failed.
	isAccuser bool
	// isProbing: this node probes the suspect in each period until it has a result.
	isProbing bool
	// isReserve: this node leaves the first period to the partners of the suspect.
	isReserve bool
}

// NewQuorum returns a detector that reads the table. The pause tolerance is in
// periods.
func NewQuorum(table *records.Table, tolerance int) *Quorum {
	return &Quorum{table: table, tolerance: tolerance, next: -1}
}

// LocalHealth implements Detector.
func (q *Quorum) LocalHealth() int { return q.health.score }

// Refuted implements Detector. A node that was accused was slow to answer, or
// healthier in its own opinion than in fact.
func (q *Quorum) Refuted() { q.health.worsen() }

// BeginPeriod implements Detector.
func (q *Quorum) BeginPeriod(dst []Action, report Report) []Action {
	q.health.period(report)
	for i := range q.suspects.Len() {
		s := q.suspects.At(i)
		if s.isCounting && report.HasAnswers() {
			s.periods++
		}
		s.isCounting = true
		if e := Current(q.table, s.Subject); s.isReserve && s.periods > 0 && e != nil {
			s.isReserve = false
			s.isProbing = !s.isAccuser && e.AccuserCount() < AccusersNeeded(q.table.LiveCount()) && IsConfirmer(q.table, e)
		}
		// A lone accuser probes again before it declares a death. A node that has
		// known of the accusation for as long finds out by itself.
		s.isProbing = s.isProbing || s.periods >= LonePeriods(q.tolerance)
		if s.isAccuser && !s.isProbing && Current(q.table, s.Subject) != nil {
			// The suspect may be reachable again without sending to this node.
			dst = append(dst, Action{Kind: Remind, Member: s.Key})
		}
	}
	for i := range q.suspects.Len() {
		if s := q.suspects.At(i); s.isProbing {
			dst = append(dst, Action{Kind: Probe, Member: s.Key})
		}
	}
	q.changed = q.suspects.Len() > 0
	return dst
}

// Probed implements Detector.
func (q *Quorum) Probed(dst []Action, o Outcome) []Action {
	q.health.probed(o)
	e := Current(q.table, o.Subject)
	if e == nil {
		return dst // it refuted or restarted while the probe ran
	}
	s := q.find(e)
	switch {
	case o.Acked:
		if s != nil {
			// The probe contained the accusations, and the suspect will refute.
			s.isProbing, s.isCounting, s.periods = false, false, 0
		}
		return dst
	case !isConfirmed(&o):
		return dst
	}
	dst = append(dst, Action{Kind: Accuse, Member: o.Subject.Key, Evidence: o.Evidence()})
	if s == nil {
		return dst // the accusation makes it a suspect
	}
	if s.periods >= LonePeriods(q.tolerance) {
		return append(dst, Action{Kind: Declare, Member: o.Subject.Key})
	}
	s.isAccuser, s.isProbing = true, false
	return dst
}

// isConfirmed reports whether a failed probe proves more than that this node
// received no answer.
func isConfirmed(o *Outcome) bool {
	switch o.Hard {
	case hearsayv1.EvidenceWrongIdentity:
		return true
	case hearsayv1.EvidenceUnreachable:
		// This node's own network may have reported it, unless the network
		// carried another answer.
		return o.Nacks > 0 || o.Answers > 0
	}
	return o.Nacks > 0
}

// find returns the suspicion of a member as the table knows it, or nil.
func (q *Quorum) find(e *records.Entry) *suspect {
	if s := q.suspects.Find(e.Key()); s != nil && e.Is(s.Subject) {
		return s
	}
	return nil
}

// Accused implements Detector.
func (q *Quorum) Accused(dst []Action, e *records.Entry, own bool) []Action {
	q.changed = true
	if s := q.find(e); s != nil {
		s.isAccuser = s.isAccuser || own
		s.isProbing = s.isProbing && !own
		return dst
	}
	q.Cleared(e.Key())
	s := suspect{Subject: e.Subject(), isAccuser: own}
	// Confirmers probe at once. An accuser has just done so.
	hasPartners, isPartner := false, false
	if q.IsPartner != nil {
		hasPartners, isPartner = q.IsPartner(e)
	}
	s.isProbing = !own && (hasPartners && isPartner || !hasPartners && IsConfirmer(q.table, e))
	s.isReserve = hasPartners && !isPartner
	q.suspects.Put(s.Key, s)
	if s.isProbing {
		dst = append(dst, Action{Kind: Probe, Member: s.Key})
	}
	return dst
}

// Cleared implements Detector.
func (q *Quorum) Cleared(key uint64) { q.suspects.Remove(key) }

// Due implements Detector.
func (q *Quorum) Due() (*records.Entry, time.Duration) {
	if q.next < 0 {
		if !q.changed {
			return nil, Forever
		}
		q.changed, q.next = false, 0
	}
	for q.next < q.suspects.Len() {
		s := q.suspects.At(q.next)
		e := Current(q.table, s.Subject)
		isDue := e != nil && s.periods >= q.tolerance && e.AccuserCount() >= AccusersNeeded(q.table.LiveCount())
		if e != nil && !isDue {
			q.next++
			continue
		}
		q.Cleared(s.Key)
		if isDue {
			return e, 0
		}
	}
	q.next = -1
	return nil, Forever
}
