package pace

import (
	"cmp"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// This file decides when a cluster is growing, when a mass start begins and ends, and when this node is a busy seed. Its inputs
// are the starts of members, the Join messages of new nodes, and the times that answers take; membership/massstart.go reports
// them. A "period" in a name is one probe interval, and a key is the hash of a node ID. pace.go has the consequences.

const (
	// MassStartSize is the number of starts within one probe interval that begin a mass start in a small cluster.
	MassStartSize = 24
	// membersPerStart raises MassStartSize in a large cluster, where 24 starts are routine, to about one start for so many members.
	membersPerStart = 25
	// CalmSize is the number of starts within one probe interval that keep a mass start going.
	CalmSize = 4
	// CalmPeriods is how long a mass start, or growth, outlasts the last starts that kept it going.
	CalmPeriods = 3
	// MaxMassStartPeriods limits how long starts can keep a mass start going, and thereby hide a crash.
	MaxMassStartPeriods = 15
	// MaxSlowMassStartPeriods limits how long late answers can keep a mass start over connections going.
	MaxSlowMassStartPeriods = 60
	// HandshakeTrips is the number of round trips that an answer may take without being late, to allow for a handshake.
	HandshakeTrips = 3

	// growthWork is the product of members and starts per probe interval from which a cluster counts as growing. The product
	// matters because each start is work for each member.
	growthWork = 600
	// growthWorkWithConnections replaces growthWork over connections, where a start costs more.
	growthWorkWithConnections = 200

	// MaxOpenJoins is the number of joining nodes that a seed serves at the same time. One more begins a mass start.
	MaxOpenJoins = 16
	// LatePeriods is how long a missed deadline counts as a sign of overload.
	LatePeriods = 2
	// SeedGracePeriods is how long the seeds may still be busy after a mass start has ended at this node.
	SeedGracePeriods = 10
	// excusedPeriods is how long a node that was a busy seed blames that load if it is declared dead.
	excusedPeriods = 60
)

// massStart is what a node knows about one mass start.
type massStart struct {
	// since is when the mass start began.
	since records.Instant
	// until is when the mass start ends. Further starts and late answers move it forward.
	until records.Instant
	// busySeed is the key of the last node that has said that it is a busy seed. It is 0 once that node stops saying so.
	busySeed uint64
	// slowestJoinAnswer is the longest time that an answer has taken while this node was joining.
	slowestJoinAnswer time.Duration
	// quickestAnswer is the shortest round trip seen, which stands for the round trip without load. It is 0 before the first.
	quickestAnswer time.Duration
	// delay is how late recent answers were: a maximum that decays by a third with each answer.
	delay time.Duration
}

// seedLoad tracks the nodes that join through this node.
type seedLoad struct {
	// openJoins estimates how many are joining: the senders of Joins since countedSince, less the members that have become Up.
	openJoins int
	// countedSince is the beginning of the counting window, which is one probe interval long.
	countedSince records.Instant
	// counted has the keys of the last MaxOpenJoins senders that openJoins has counted, so that repeated Joins count once.
	counted []uint64
	// lastJoiner is the key of the sender of the last Join.
	lastJoiner uint64
	// lastJoinAt is when the last Join arrived, or 0.
	lastJoinAt records.Instant
	// lastRepeater is the key of the last node that sent two Joins in a row. Its further repetitions are not counted.
	lastRepeater uint64
	// excusedUntil is excusedPeriods after the last Join that found this node busy.
	excusedUntil records.Instant
}

// scale returns the factor by which the size of the cluster raises MassStartSize and CalmSize.
func (p *Pace) scale() int { return 1 + p.liveMembers()/(MassStartSize*membersPerStart) }

// threshold returns the number of starts that begin a mass start. Other signs of a mass start are counted as that many starts.
func (p *Pace) threshold() int { return MassStartSize * p.scale() }

// NoteStarts counts nodes that have just started. That can begin or prolong growth and a mass start.
func (p *Pace) NoteStarts(count int) {
	if p.now.Sub(p.startsSince) > p.cfg.ProbeInterval {
		p.starts = 0
		p.startsSince = p.now
	}
	p.starts += count
	p.lastStartAt = p.now

	minWork := int64(growthWork)
	if p.cfg.HasConnections {
		minWork = growthWorkWithConnections
	}
	if p.starts > 1 && int64(p.starts)*int64(p.liveMembers()) >= minWork {
		p.growsUntil = p.afterPeriods(CalmPeriods)
	}

	switch {
	case !p.InMassStart() && p.starts >= p.threshold() && p.hasRested():
		p.mass = massStart{since: p.now, until: p.afterPeriods(CalmPeriods)}
	case p.InMassStart() && p.starts >= CalmSize*p.scale():
		p.prolong(p.afterPeriods(CalmPeriods), MaxMassStartPeriods)
	}
}

// hasRested reports whether the last mass start has been over for as long as it lasted, or for MaxMassStartPeriods. This break
// lets failure detection work even if the starts never end.
func (p *Pace) hasRested() bool {
	lasted := p.mass.until.Sub(p.mass.since)
	return p.now.Sub(p.mass.until) >= min(lasted, MaxMassStartPeriods*p.cfg.ProbeInterval)
}

// prolong moves the end of the mass start forward to until, but not beyond a total length of maxPeriods probe intervals.
func (p *Pace) prolong(until records.Instant, maxPeriods time.Duration) {
	latest := p.mass.since.Add(maxPeriods * p.cfg.ProbeInterval)
	p.mass.until = max(p.mass.until, min(until, latest))
}

// Answer describes how quickly a member has answered.
type Answer struct {
	// Took is the time from the request to the answer, or 0 if it is unknown.
	Took time.Duration
	// MaxRoundTrip is the longest round trip that is plausible without load.
	MaxRoundTrip time.Duration
	// IsFromOtherZone is true if the member is in another zone, so that quick answers of nearby members are no measure for it.
	IsFromOtherZone bool
}

// NoteAnswer updates the estimate of how late answers are. It has an effect only in a mass start over connections.
func (p *Pace) NoteAnswer(a Answer) {
	if !p.limitsHandshakes() || a.Took == 0 {
		return
	}
	m := &p.mass
	m.quickestAnswer = min(cmp.Or(m.quickestAnswer, a.Took), a.Took, a.MaxRoundTrip)
	usual := m.quickestAnswer
	if a.IsFromOtherZone {
		usual = a.MaxRoundTrip
	}
	m.delay = m.delay * 2 / 3
	p.NoteDelay(a.Took - HandshakeTrips*usual)
}

// NoteJoinAnswer is NoteAnswer for an answer to a request with which this node joins. Such answers count on all transports.
func (p *Pace) NoteJoinAnswer(a Answer) {
	p.mass.slowestJoinAnswer = max(p.mass.slowestJoinAnswer, a.Took)
	p.NoteAnswer(a)
}

// NoteDelay notes by how much an answer is late or overdue. Handshakes come after the starts, and take longer the less CPU there
// is. A mass start over connections therefore lasts while answers are late.
func (p *Pace) NoteDelay(delay time.Duration) {
	p.mass.delay = max(p.mass.delay, delay)
	if p.limitsHandshakes() && pausesPerDelay*delay >= p.cfg.ProbeInterval {
		p.prolong(p.afterPeriods(CalmPeriods).Add(p.greetingPause()), MaxSlowMassStartPeriods)
	}
}

// NoteBusySeed notes that the node with the key has said that it is a busy seed, which shows that there is a mass start.
func (p *Pace) NoteBusySeed(key uint64) {
	p.NoteStarts(p.threshold())
	p.mass.busySeed = key
}

// NoteNotBusy notes that the node with the key has sent a message without saying that it is busy.
func (p *Pace) NoteNotBusy(key uint64) {
	if key == p.mass.busySeed {
		p.mass.busySeed = 0
	}
}

// NoteMissedDeadline notes that this node has woken up at a time that was too late for one of its timers.
func (p *Pace) NoteMissedDeadline(at records.Instant) { p.missedDeadlineAt = at }

// runsLate reports whether this node uses connections and has just missed a deadline. The likely cause is handshakes, which run
// in the transport, where the protocol cannot count them.
func (p *Pace) runsLate() bool {
	return p.cfg.HasConnections && p.missedDeadlineAt != 0 && p.missedDeadlineAt > p.afterPeriods(-LatePeriods)
}

// SeedsMayBeBusy reports whether the seeds may be occupied with handshakes although they have not said so. That is so until
// shortly after a mass start, and while this node, which may share their host, misses deadlines.
func (p *Pace) SeedsMayBeBusy() bool {
	hadMassStart := p.cfg.HasConnections && p.mass.until != 0 && p.mass.until > p.afterPeriods(-SeedGracePeriods)
	return hadMassStart || p.runsLate()
}

// IsBusy reports whether this node is a busy seed: the nodes of a mass start are still joining through it.
func (p *Pace) IsBusy() bool { return p.now < p.BusyUntil() }

// BusyUntil returns when this node stops being a busy seed, unless a further Join arrives or it misses a deadline.
func (p *Pace) BusyUntil() records.Instant {
	if p.seed.lastJoinAt == 0 {
		return 0
	}
	until := p.seed.lastJoinAt.Add(p.joinGap())
	if p.runsLate() { // further Joins may be waiting for their handshakes
		lateUntil := p.missedDeadlineAt.Add(LatePeriods * p.cfg.ProbeInterval)
		until = max(until, min(lateUntil, p.seed.lastJoinAt.Add(CalmPeriods*p.cfg.ProbeInterval)))
	}
	return min(until, p.mass.until)
}

// joinGap returns how long after a Join a busy seed expects another. Over connections, the new nodes wait for that time, so it
// begins short and grows with the time for which Joins have kept arriving.
func (p *Pace) joinGap() time.Duration {
	longest := p.cfg.ProbeInterval / 2
	if !p.cfg.HasConnections {
		return longest
	}
	lasted := max(p.seed.lastJoinAt.Sub(p.mass.since), 0)
	return min(longest/2+lasted, longest)
}

// NoteJoin counts a Join from the new node with the key. isOverloaded is true if more than MaxOpenJoins nodes are joining here.
// isNewlyBusy is true if this node is busy for the first time in excusedPeriods.
func (p *Pace) NoteJoin(key uint64) (isOverloaded, isNewlyBusy bool) {
	s := &p.seed
	if p.now.Sub(s.countedSince) > p.cfg.ProbeInterval { // observers send Joins but never become Up, so the count must expire
		s.openJoins = 0
		s.counted = nil
		s.lastJoiner = 0
		s.countedSince = p.now
	}
	if !slices.Contains(s.counted, key) {
		s.counted = append(s.counted[max(len(s.counted)+1-MaxOpenJoins, 0):], key)
		s.openJoins++
	} else if p.cfg.HasConnections && key == s.lastJoiner && key != s.lastRepeater {
		s.lastRepeater = key
		p.noteRepeatedJoin()
	}
	s.lastJoiner = key
	s.lastJoinAt = p.now

	isOverloaded = s.openJoins > MaxOpenJoins
	if isOverloaded {
		p.NoteStarts(p.threshold())
	}
	if p.IsBusy() {
		isNewlyBusy = p.now >= s.excusedUntil
		s.excusedUntil = p.afterPeriods(excusedPeriods)
	}
	return isOverloaded, isNewlyBusy
}

// noteRepeatedJoin recognizes a mass start that is stuck in handshakes, whose Joins arrive too slowly to be noticed by their
// number. A node that had to wait for its connection has queued several Joins, which arrive in a row. CalmSize such nodes begin
// a mass start, and one is enough if this node also misses deadlines.
func (p *Pace) noteRepeatedJoin() {
	p.NoteStarts(p.threshold() / CalmSize)
	if p.runsLate() {
		p.NoteStarts(p.threshold())
	}
}

// NoteJoinFinished notes that a new member has become Up.
func (p *Pace) NoteJoinFinished() { p.seed.openJoins = max(p.seed.openJoins-1, 0) }

// LastJoiner returns the key that NoteJoin was given last, or 0.
func (p *Pace) LastJoiner() uint64 { return p.seed.lastJoiner }
