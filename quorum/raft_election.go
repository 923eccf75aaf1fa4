package quorum

import "time"

// election decides when a follower asks Raft to campaign. Raft's own election timer is never ticked on a follower: it
// takes its random timeout from the system, so no simulation could be repeated. These rules affect only how fast a leader
// is found, because Raft is safe with any timing. All times are monotonic.
type election struct {
	// leader is the Raft ID of the last known leader, or 0.
	leader uint64
	// term is the term of that leader or, before any is known, the term in the log.
	term uint64
	// interval is the probe interval of that leader, which sets the rate of its heartbeats. It starts as this member's own.
	interval time.Duration
	// heardAt is when that leader was last heard, or longAgo.
	heardAt time.Duration
	// knownSince is when that leader was first heard.
	knownSince time.Duration
	// quietSince is when the election timeout began: at heardAt, or when this replica later started or granted a vote.
	quietSince time.Duration
	// campaignAt is the time of the next campaign, or 0 if none is planned.
	campaignAt time.Duration
}

const (
	// maxBackoff limits how often the time between campaigns doubles.
	maxBackoff = 3
	// maxWaitIntervals caps the time between campaigns before its random part is added, in probe intervals. Without a cap,
	// a wait that has grown on a slow link would delay the election long after the link is repaired.
	maxWaitIntervals = 4
)

// noteLeader records a sign of life from the leader, which may be this replica. It cancels any planned campaign.
func (r *replica) noteLeader(id, term uint64, interval time.Duration) {
	now := r.g.now.monotonic
	r.noteOutage(term)
	if r.election.term != term {
		r.election.knownSince = now
	}
	r.election = election{leader: id, term: term, interval: interval, heardAt: now, knownSince: r.election.knownSince, quietSince: now}
}

// hasLeader reports whether a leader was heard within the last three heartbeats. If so, this replica votes for no other.
func (r *replica) hasLeader() bool { return r.g.ago(r.election.heardAt) < r.election.interval*3/4 }

// stepElection campaigns if it is time, and returns the time of its next call. First attempts are staggered by rank, which
// avoids split votes, and later ones are random.
func (r *replica) stepElection() (next time.Duration) {
	g, e := r.g, &r.election
	// An outdated log ends before a known change of voters, and must not win an election (raft_rollback.go).
	if !r.isVoter(r.id) || g.isOutdated(g.log.Last()) {
		return never
	}
	// The only voter of a group has nobody to wait for, and campaigns at once.
	hasOtherVoters := len(r.conf.GetVoters()) > 1 || len(r.conf.GetVotersOutgoing()) > 0
	if e.campaignAt == 0 && hasOtherVoters {
		if dueAt := e.quietSince + r.electionTimeout(); !g.isDue(dueAt) {
			return dueAt
		}
		e.campaignAt = g.in(r.rank() * r.campaignTime())
		// Give the voter with rank 0 a head start, because all members are connected to it (large_standby.go).
		if g.isLarge() && r.rank() > 0 {
			e.campaignAt += e.interval / 2
		}
	}
	if g.disk.isBusy { // stepElection runs again when the write has finished
		return never
	}
	if g.isDue(e.campaignAt) {
		// Terms without a winner show that votes take longer, as with slow disks.
		wait := 2 * r.campaignTime() << min(r.raft.BasicStatus().GetTerm()-e.term, maxBackoff)
		wait = min(wait, maxWaitIntervals*e.interval)
		e.campaignAt = g.in(wait + time.Duration(g.rand.Int64N(int64(wait))))
		_ = r.raft.Campaign() // it reports no errors
	}
	return e.campaignAt
}

// electionTimeout returns for how long the leader may be silent. A newly elected leader of a large group gets longer: all
// members contact it while they also gossip the death of its predecessor, and another election would add to that load.
func (r *replica) electionTimeout() time.Duration {
	const youngIntervals, factor = 7, 3
	e := &r.election
	if r.g.isLarge() && e.term != 0 && e.heardAt-e.knownSince < youngIntervals*e.interval {
		return factor * e.interval
	}
	return e.interval
}

// rank returns the number of voters that should campaign before this one: the running followers that have been voters for
// longer. The result is a count, and has its type only to be multiplied with campaignTime.
func (r *replica) rank() (earlier time.Duration) {
	for _, v := range r.voters() {
		if v.Replica == r.id {
			break
		}
		if v.Replica != r.election.leader && r.g.adverts.byReplica[v.Replica] != nil {
			earlier++
		}
	}
	return earlier
}

// campaignTime returns the time in which a campaign should have reached the other voters: a heartbeat and two round
// trips.
func (r *replica) campaignTime() time.Duration {
	farthest := time.Duration(0)
	for _, v := range r.voters() {
		roundTrip, _ := r.g.node.RoundTrip(v.Member)
		farthest = max(farthest, roundTrip)
	}
	return r.election.interval/beatsPerInterval + 2*min(farthest, r.election.interval/2)
}
