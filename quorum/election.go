package quorum

import "time"

// election decides when a follower asks Raft to campaign. Raft's own timer is never ticked on a follower, because it takes
// its random timeout from the system, and no simulation could be repeated.
type election struct {
	// leader, term and period are those of the last known leader, and ledAt is when it was last heard.
	leader, term uint64
	period       time.Duration
	ledAt        time.Duration
	// knownSince is when that leader was first heard.
	knownSince time.Duration
	// quietSince is ledAt, or the time of a later vote or start.
	quietSince time.Duration
	// campaignAt is the time of the next campaign, or 0 if none is planned.
	campaignAt time.Duration
}

const (
	// maxBackoff limits how often the time between campaigns doubles.
	maxBackoff = 3
	// maxWaitPeriods limits that time, before its random part. A wait that a slow link has lengthened goes on after its repair.
	maxWaitPeriods = 4
)

func (r *replica) noteLeader(id, term uint64, period time.Duration) {
	now := r.g.now.monotonic
	r.noteOutage(term)
	if r.election.term != term {
		r.election.knownSince = now
	}
	r.election = election{leader: id, term: term, period: period, ledAt: now, knownSince: r.election.knownSince, quietSince: now}
}

// hasLeader reports whether the leader is too recent to vote for another.
func (r *replica) hasLeader() bool { return r.g.ago(r.election.ledAt) < r.election.period*3/4 }

// stepElection campaigns if it is time, and returns the time of its next call. First attempts are staggered by rank, which
// avoids split votes, and later ones are random.
func (r *replica) stepElection() (next time.Duration) {
	g, e := r.g, &r.election
	if !r.isVoter(r.id) || g.isOutdated(g.log.Last()) {
		return never
	}
	if e.campaignAt == 0 && (len(r.conf.GetVoters()) > 1 || len(r.conf.GetVotersOutgoing()) > 0) {
		if dueAt := e.quietSince + r.patience(); !g.isDue(dueAt) {
			return dueAt
		}
		e.campaignAt = g.in(r.rank() * r.turn())
		if g.isLarge() && r.rank() > 0 { // all members are connected to the heir
			e.campaignAt += e.period / 2
		}
	}
	if g.disk.isBusy { // its end causes a step
		return never
	}
	if g.isDue(e.campaignAt) {
		// Terms without a winner show that votes take longer, as with slow disks.
		wait := 2 * r.turn() << min(r.raft.BasicStatus().GetTerm()-e.term, maxBackoff)
		wait = min(wait, maxWaitPeriods*e.period)
		e.campaignAt = g.in(wait + time.Duration(g.rand.Int64N(int64(wait))))
		_ = r.raft.Campaign() // it reports no errors
	}
	return e.campaignAt
}

// patience returns for how long the leader may be silent. A new one of a large group gets longer: it must hear from all members
// while they spread the death of the old one, and replacing it would add to that.
func (r *replica) patience() time.Duration {
	const youngPeriods, factor = 7, 3
	e := &r.election
	if r.g.isLarge() && e.term != 0 && e.ledAt-e.knownSince < youngPeriods*e.period {
		return factor * e.period
	}
	return e.period
}

// rank returns the number of voters whose turn comes earlier: the running ones that have voted for longer.
func (r *replica) rank() (earlier time.Duration) {
	for _, v := range r.voters() {
		if v.Replica == r.id {
			break
		}
		if v.Replica != r.election.leader && r.g.directory.byReplica[v.Replica] != nil {
			earlier++
		}
	}
	return earlier
}

// turn returns the time in which a campaign should have reached the other voters.
func (r *replica) turn() time.Duration {
	farthest := time.Duration(0)
	for _, v := range r.voters() {
		roundTrip, _ := r.g.node.RoundTrip(v.Member)
		farthest = max(farthest, roundTrip)
	}
	return r.election.period/beatsPerPeriod + 2*min(farthest, r.election.period/2)
}
