package membership

import (
	"cmp"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// checklist ends a wait for convergence in a cluster that keeps changing, where no two digests stay equal. It also
// answers the checklists of other nodes. It goes through the members twice:
//
//  1. Each member tells its own version, and the node waits until its table has that. The table then has all that
//     any member changed before the wait. Its versions are the baseline.
//  2. Each member confirms that its table has the baseline, and then that its users have seen that.
//
// Tables only gain information, so whatever a member has confirmed stays true, and the work only shrinks. A bucket
// that is equal in both tables at one moment confirms all members in it. The node lists the others one by one.
//
// A member without checklists confirms everything at once with an equal digest, or nothing.
type checklist struct {
	base
	sync      *reconciler
	agreement *agreement
	views     *visibility

	// digest is that of the table at the last step of a wait. A change from beginAt on begins the checklist.
	digest  uint64
	beginAt Instant
	// run is nil until then.
	run *checklistRun
}

// checklistRun is the progress of one wait.
type checklistRun struct {
	// members were live when the run began. open of them have not finished this stage.
	members     []checkedMember
	open        int
	probeSeries probeSeries
	// Until the next round, credit more questions may follow an answer.
	credit int

	// baseline and view are nil in the first stage.
	baseline []hearsayv1.MemberVersion
	view     *View
	// changes is the version of the table that the users of this node must have seen.
	changes uint64
}

// checkedMember is what one member has answered in this stage.
type checkedMember struct {
	key        uint64
	generation Generation
	isDone     bool
	// own is the version that the member has told in the first stage.
	own hearsayv1.MemberVersion
	// The member has the baseline in the equal buckets, and all of it before the index next. Its
	// table had that many changes then.
	equal   records.BucketSet
	next    int
	changes uint64
	// askedBuckets: the last question had the buckets. digest is this node's digest at that time.
	askedBuckets bool
	digest       uint64
}

const (
	// exactIntervals is the number of gossip intervals in which the last changes before a wait arrive.
	exactIntervals = 2
	// minChecklistBytes is the size of the longest ack: header 35, equal buckets 34, reached 9, own version 45,
	// changes 22, tag and length 3.
	minChecklistBytes = 148
	// maxListedMembers is the limit of the schema.
	maxListedMembers = 256
)

// reset begins or ends a wait.
func (k *checklist) reset() {
	k.digest, k.beginAt, k.run = k.table.Digest(), k.now.Add(exactIntervals*k.cfg.GossipInterval), nil
	k.agreement.pauseAll(false)
}

// step does the due work, and returns the time of the next call.
func (k *checklist) step(wall time.Time) Instant {
	if k.views.awaitedSince == Never || k.stage == stageStopped {
		return k.end()
	}
	if digest := k.table.Digest(); k.run == nil && digest != k.digest {
		k.digest = digest
		if k.now >= k.beginAt && k.isJoined {
			k.begin()
		}
	}
	r := k.run
	if r == nil {
		return Never
	}
	if r.open == 0 && r.baseline == nil && k.views.shownChanges() >= r.changes {
		r.baseline, r.view, r.changes = k.table.MemberVersions(), k.view, k.table.Version()
		k.beginStage()
	}
	if r.probeSeries.beginRound(k.now, k.cfg.GossipInterval) {
		r.credit = 2 * probesAtOnce(len(r.members))
		r.probeSeries.askNext(len(r.members), k.ask)
	}
	switch {
	case r.open > 0:
	case r.baseline == nil && k.views.shownChanges() >= r.changes:
		return k.now
	case r.baseline == nil:
	case k.views.shownChanges() >= r.changes && k.views.topology.hasShown(r.view):
		k.views.emitConverged(r.view, wall)
		return k.end()
	}
	return r.probeSeries.roundAt
}

// end notes that no wait is in progress. After one, the next call is due at once, because the driver may begin another.
func (k *checklist) end() Instant {
	if k.beginAt == 0 {
		return Never
	}
	k.reset()
	k.beginAt = 0
	return k.now
}

// begin takes the wait over from the agreement.
func (k *checklist) begin() {
	k.agreement.pauseAll(true)
	k.run = &checklistRun{members: make([]checkedMember, len(k.table.Peers())), changes: k.table.Version()}
	for i, e := range k.table.Peers() {
		k.run.members[i] = checkedMember{key: e.Key(), generation: e.Generation()}
	}
	k.beginStage()
}

func (k *checklist) beginStage() {
	r := k.run
	for i, m := range r.members {
		r.members[i] = checkedMember{key: m.key, generation: m.generation}
		k.followRestart(&r.members[i])
	}
	next := k.newListedSeries(len(r.members), 1)
	next.turn = r.probeSeries.turn
	r.open, r.probeSeries = len(r.members), next
}

// followRestart makes the wait ask the process that has replaced a member before the baseline. It may be older than
// the wait, if this node has learned of it late.
func (k *checklist) followRestart(m *checkedMember) {
	if e := k.member(m.key); e != nil && !e.Generation().SameRun(m.generation) {
		*m = checkedMember{key: m.key, generation: e.Generation()}
	}
}

func (r *checklistRun) finish(m *checkedMember) {
	m.isDone = true
	r.open--
}

// ask sends the next question to a member, unless it has finished or ended. It reports whether it did.
func (k *checklist) ask(i int) bool {
	r, m := k.run, &k.run.members[i]
	if m.isDone {
		return false
	}
	if r.baseline == nil {
		k.followRestart(m)
	}
	e := k.member(m.key)
	if e == nil || !e.Generation().SameRun(m.generation) {
		r.finish(m)
		r.changes = k.table.Version() // users see the end of the member first
		return false
	}
	if m.own.Key != 0 && k.table.Has(&m.own) {
		r.finish(m)
		return false
	}
	to, ok := k.peers.route(e)
	if !ok {
		return false
	}
	d := k.openProbe(to, r.probeSeries.sequence(i, 0))
	d.envelope.Checklist, m.digest = &hearsayv1.Checklist{}, k.table.Digest()
	if r.baseline != nil {
		k.fill(d, m)
	}
	if short := minChecklistBytes - d.envelope.Size(); short > 0 {
		d.envelope.Checklist.Padding = make([]byte, short)
	}
	k.post(d)
	k.peers.routes.noteQuestion(m.key)
	return true
}

// fill adds the next versions that a member has not confirmed. If they need several datagrams, every second question
// has the buckets instead.
func (k *checklist) fill(d *draft, m *checkedMember) {
	list, isCut := d.envelope.Checklist, false
	d.measure(k.budget(d.to) - elementOverhead)
	for i := m.next; i < len(k.run.baseline) && !isCut; i++ {
		v := &k.run.baseline[i]
		if m.equal.HasKey(v.Key) {
			continue
		}
		if e := k.table.Lookup(v.Key); e != nil && e.Generation() > Generation(v.Generation) {
			*v = e.MemberVersion() // the old versions may have been false
		}
		isCut = len(list.Members) == maxListedMembers || !d.reserve(v.Size()+elementOverhead)
		if !isCut {
			list.Members = append(list.Members, *v)
		}
	}
	m.askedBuckets = isCut && !m.askedBuckets
	if m.askedBuckets {
		k.table.FillBucketFingerprints(&d.buckets, k.random.salt(), k.budget(d.to))
		list.Buckets, list.Members = &d.buckets, nil
	}
}

// handleAck handles the answer of a member. Each is valid by itself, so their order does not matter.
func (k *checklist) handleAck(from *sender) {
	r, env := k.run, from.envelope
	if r == nil {
		return
	}
	i, _, ok := r.probeSeries.find(env.Ack)
	if !ok {
		return
	}
	m, reply := &r.members[i], env.ChecklistReply
	if m.isDone || m.key != env.Sender || !from.isCurrent || !from.entry.Generation().SameRun(m.generation) {
		return
	}
	isEqual := k.agrees(env.Digest) || env.Digest == m.digest
	switch {
	case isEqual && (r.baseline == nil || !hasFlag(from, hearsayv1.EnvelopeFlagViewDiffers)):
		r.finish(m)
	case reply == nil:
	case r.baseline == nil:
		k.handleOwnVersion(from, m, reply.Own)
	default:
		hasAdvanced := r.advance(m, reply)
		if m.next == len(r.baseline) && reply.ShownChanges >= m.changes {
			r.finish(m)
		} else if hasAdvanced && m.next < len(r.baseline) && r.credit > 0 {
			r.credit--
			k.ask(i)
		}
	}
}

// handleOwnVersion keeps the first version that a member tells. If the table lacks that in the next round, too, the node
// requests it.
func (k *checklist) handleOwnVersion(from *sender, m *checkedMember, own *hearsayv1.MemberVersion) {
	switch {
	case own == nil || own.Key != m.key:
		return
	case m.own.Key == 0 || own.Generation > m.own.Generation:
		m.own = *own
	default:
		k.sync.requestRecord(from, m.key)
	}
	if k.table.Has(&m.own) {
		k.run.finish(m)
	}
}

// advance notes what a member has confirmed, and reports whether any of it is new.
func (r *checklistRun) advance(m *checkedMember, reply *hearsayv1.ChecklistReply) bool {
	next, equal := m.next, m.equal
	for b := range min(len(m.equal), len(reply.EqualBuckets)) {
		m.equal[b] |= reply.EqualBuckets[b]
	}
	byKey := func(v hearsayv1.MemberVersion, key uint64) int { return cmp.Compare(v.Key, key) }
	if i, ok := slices.BinarySearchFunc(r.baseline, reply.Reached, byKey); ok {
		m.next = max(m.next, i+1)
	}
	for m.next < len(r.baseline) && m.equal.HasKey(r.baseline[m.next].Key) {
		m.next++
	}
	hasAdvanced := next < len(r.baseline) && (m.next != next || m.equal != equal)
	if hasAdvanced {
		m.changes = max(m.changes, reply.Changes)
	}
	return hasAdvanced
}

// unconfirmed returns the sorted IDs of the members that a wait lacks.
func (k *checklist) unconfirmed() (ids []string) {
	switch {
	case k.run != nil:
		for _, m := range k.run.members {
			if e := k.member(m.key); e != nil && !m.isDone {
				ids = append(ids, e.ID())
			}
		}
	case k.views.awaitedSince != Never:
		for _, e := range k.table.Peers() {
			if !k.agreement.tally.hasAgreed(e) {
				ids = append(ids, e.ID())
			}
		}
	}
	slices.Sort(ids)
	return ids
}

// answer tells the sender how much of its checklist the table has, and requests some of the rest.
func (k *checklist) answer(from *sender) {
	list := from.envelope.Checklist
	reply := &hearsayv1.ChecklistReply{Own: new(k.table.Self().MemberVersion()), Changes: k.table.Version(), ShownChanges: k.views.shownChanges()}
	if list.Buckets != nil {
		equal := k.table.EqualBuckets(list.Buckets)
		reply.EqualBuckets = equal[:]
	}
	var lacking []uint64
	for i := 0; i < len(list.Members) && len(lacking) < maxStale; i++ {
		if v := &list.Members[i]; !k.table.Has(v) {
			lacking = append(lacking, v.Key)
		} else if len(lacking) == 0 {
			reply.Reached = v.Key
		}
	}
	d := k.openAnswer(k.replyTo(from), from.envelope.Sequence)
	d.envelope.ChecklistReply = reply
	k.postTo(from, d)
	if from.isCurrent { // an observer passes no records on
		for _, key := range lacking {
			k.sync.requestRecord(from, key)
		}
	}
}
