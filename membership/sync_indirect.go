package membership

import (
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// indirectQuestions lets a wait for convergence end although the link to a member is blocked. Such a member stays live, because
// helpers probe it on this node's behalf, but it never gets the questions of the wait. So once it has been silent for a while, each
// question also goes to a helper, inside a request for an indirect probe. The helper asks the member, and passes the answer on
// (detect_proberelay.go).
//
// The member sees an ordinary question. A helper may be blocked too, so the members take turns as helpers until one succeeds.
//
// The agreement and the checklist call noteQuestion. The zero value has asked nobody.
type indirectQuestions struct {
	// asked has, by key, the members that have sent no ack since their last question. It is dropped when the driver stops waiting.
	asked map[uint64]askedMember
}

// askedMember is a member that owes a direct answer.
type askedMember struct {
	// questions counts the questions since its last direct ack.
	questions int
	// turn counts the candidates for a helper so far. Modulo their number, it is the next index in Table.Peers.
	turn int
	// helper is the key of a member that has passed an answer on since the last question, or 0.
	helper uint64
}

const (
	// silentQuestions is the number of unanswered questions, about one in each gossip interval, after which helpers are asked.
	// Packet loss hardly explains so many, and a member that has crashed is usually suspected by then.
	silentQuestions = 10
	// helperCandidates limits the search for one helper, which would otherwise read the whole table on a node that is cut off.
	helperCandidates = 32
	// probeRequestBytes is an upper bound for what a ProbeRequest or a ProbeReply adds to the question or answer in it.
	probeRequestBytes = 48
	// indirectAnswerBytes is an upper bound for a helper's reply. Requests are padded to it, as for minChecklistBytes.
	indirectAnswerBytes = minChecklistBytes + probeRequestBytes
)

// isSilent reports whether the next question to a member also goes to a helper.
func (q *indirectQuestions) isSilent(key uint64) bool {
	return q.asked[key].questions >= silentQuestions
}

// noteDirectAck records that the link to a member works.
func (q *indirectQuestions) noteDirectAck(key uint64) { delete(q.asked, key) }

// noteQuestion counts a question that was sent directly, and repeats it through a helper if the member is silent but not
// suspected. list is nil if the question asks only for the digest.
func (q *indirectQuestions) noteQuestion(p *peers, key uint64, sequence uint32, list *hearsayv1.Checklist) {
	m, e := q.asked[key], p.livePeer(key)
	if e == nil {
		return
	}
	if q.isSilent(key) && !e.Accused() {
		to, ok := q.nextHelper(p, e, &m)
		if ok {
			p.requestAnswer(to, e, sequence, list)
		}
	}
	m.questions++
	if q.asked == nil {
		q.asked = make(map[uint64]askedMember)
	}
	q.asked[key] = m
}

// nextHelper returns the helper that has just succeeded for the member e, or else the next in turn. It updates m.
func (q *indirectQuestions) nextHelper(p *peers, e *records.Entry, m *askedMember) (to destination, ok bool) {
	to, ok = p.routeTo(m.helper)
	m.helper = 0
	all := p.table.Peers()
	for left := min(len(all), helperCandidates); !ok && left > 0; left-- {
		helper := all[m.turn%len(all)]
		m.turn++
		if p.canHelp(helper, e) && !helper.Accused() && !q.isSilent(helper.Key()) {
			to, ok = p.route(helper)
		}
	}
	return to, ok
}

// requestAnswer asks a helper to put a question to the member e. It leaves out a list that is too large for the path.
func (c *core) requestAnswer(helper destination, e *records.Entry, sequence uint32, list *hearsayv1.Checklist) {
	list = list.Clone() // first, because open can reuse the draft that holds it
	d := c.newEnvelope(helper)
	d.setProbeRequest(e.Subject(), sequence, maxDistancePeriods*c.cfg.ProbeInterval)
	d.probeRequest.Checklist = list
	if list == nil || d.envelope.Size() > c.budget(helper) {
		list = new(hearsayv1.Checklist)
		d.probeRequest.Checklist = list
	}
	if short := indirectAnswerBytes - d.envelope.Size(); short > 0 {
		list.Padding = make([]byte, len(list.Padding)+short)
	}
	c.post(d)
}

// unwrap returns the ack that a helper's reply stands for, which has no source address. It returns nil unless the helper and the
// silent member are the live processes that the table knows.
func (q *indirectQuestions) unwrap(p *peers, helper *sender) *sender {
	reply := helper.envelope.ProbeReply
	e := p.livePeer(reply.Target)
	isFromMember := helper.isKnownProcess && helper.entry.Live()
	isAwaited := e != nil && e.HasNonce(reply.Generation) && q.isSilent(reply.Target)
	if !isFromMember || !isAwaited {
		return nil
	}
	m := q.asked[reply.Target]
	m.helper = helper.entry.Key()
	q.asked[reply.Target] = m
	ack := &hearsayv1.Envelope{
		Sender: reply.Target, Ack: reply.Sequence, Digest: reply.Digest, Flags: reply.Flags, ChecklistReply: reply.ChecklistReply,
	}
	return &sender{envelope: ack, entry: e, isKnownProcess: true}
}
