package shardedtest

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/placement/placementtest"
)

// referee decides when the guarantees allow a shard to lose writes, by the rules in doc.go, and records these intervals in
// the history as excuses. It goes by the owners and the injected faults, and never trusts what the service says about its
// replicas: a report of missing data is necessary for an excuse, but not sufficient.
type referee struct {
	*run
	holders placementtest.OneHolder
	round
	// falseReport describes the first report of missing data that nothing justifies, or is nil.
	falseReport error
}

// round is what has happened since all shards last had all their replicas.
type round struct {
	// elders has the hosts that had them.
	elders []*host
	// owners has, for each shard, the hosts that a leaseholder has counted among its owners.
	owners [][]*host
	// harms is in the order of time.
	harms []harm
	// stoppedAt is when no member was left that stays, or 0.
	stoppedAt time.Duration
	// acceptedAt is when the operator first accepted a loss, or 0.
	acceptedAt time.Duration
}

// harm is an event that can cost a host its replicas.
type harm struct {
	host *host
	kind harmKind
	at   time.Duration
}

type harmKind int

const (
	changed   harmKind = iota // the member has stopped as planned
	disturbed                 // its replicas may have fallen out of sync
	destroyed                 // its Store is gone, without a handover
)

// beginRound forgets all harm. The shards must have all their replicas.
func (w *referee) beginRound() {
	w.round = round{owners: make([][]*host, w.shards)}
	for _, m := range w.members(anyMember) {
		w.elders = append(w.elders, m.host)
		w.noteOwners(m)
	}
}

// look runs after every event of the simulation. It returns an error if a shard has two leaseholders, its fencing token
// falls, or it has lost its data without a reason.
func (w *referee) look() error {
	for _, h := range w.hosts {
		switch m := h.member; {
		case m.hasEnded:
		case !m.Node.Running():
			w.noteEnd(m)
		case m.table() != m.seenTable:
			m.seenTable = m.table()
			w.noteOwners(m)
			w.faults.noteTable()
		}
	}
	return errors.Join(w.holders.Check(), w.falseReport)
}

// noteOwners notes the owners of the shards that a member holds or is about to. The opinions of others move no data.
func (w *referee) noteOwners(m *Member) {
	for shard := range w.owners {
		ids := m.table().OwnersOf(shard)
		if slices.Index(ids, m.Node.ID()) != 0 && !m.service.Shards().HoldsShard(shard) {
			continue
		}
		for _, id := range ids {
			if h := w.hosts[w.cluster.Node(id).Index()]; !slices.Contains(w.owners[shard], h) {
				w.owners[shard] = append(w.owners[shard], h)
			}
		}
	}
}

func (w *referee) noteHarm(h *host, kind harmKind) { w.harms = append(w.harms, harm{h, kind, w.now()}) }

// noteStop notes the beginning of a planned stop.
func (w *referee) noteStop(m *Member) {
	w.noteHarm(m.host, changed)
	if m.isDurable { // its replicas may stay on its disk
		w.noteHarm(m.host, disturbed)
	} else if w.stoppedAt == 0 && len(w.members(func(other *Member) bool { return !other.isStopping })) == 0 {
		w.stoppedAt = w.now()
	}
}

// noteEnd notes that a process has crashed or stopped.
func (w *referee) noteEnd(m *Member) {
	m.hasEnded = true
	switch {
	case m.isDrained:
		w.note("%v has left", m.Node)
	case !m.isDurable || m.host.duty == retired:
		w.noteHarm(m.host, destroyed)
	default:
		w.noteHarm(m.host, disturbed)
	}
	w.faults.restart(m)
}

// exposure returns the time from which all in-sync replicas of a shard may be out of reach.
func (w *referee) exposure(shard int) (since time.Duration, isExposed bool) {
	for i, harm := range w.harms {
		if w.leaveNoReplica(w.harms[:i+1], shard) {
			return harm.at, true
		}
	}
	return 0, false
}

// leaveNoReplica reports whether some harms may have hit all in-sync replicas of a shard. That takes as many failed owners as it
// has replicas, or one while no member is left untouched.
func (w *referee) leaveNoReplica(harms []harm, shard int) bool {
	touched, failed := map[*host]bool{}, map[*host]bool{}
	for _, harm := range harms {
		touched[harm.host] = true
		if harm.kind != changed && slices.Contains(w.owners[shard], harm.host) {
			failed[harm.host] = true
		}
	}
	isAnyUntouched := slices.ContainsFunc(w.elders, func(h *host) bool { return !touched[h] })
	if isAnyUntouched {
		return len(failed) >= w.Copies
	}
	return len(failed) > 0
}

// mayBeDestroyed reports whether all in-sync replicas of a shard may be gone for good. The others must have failed by the time at
// which the last one is destroyed: a replica that is in sync then outlasts any later pause or partition.
func (w *referee) mayBeDestroyed(shard int) bool {
	smallestSet := 1
	if w.hosts[0].member.isDurable {
		smallestSet = (w.Copies + 1) / 2
	}
	gone := map[*host]bool{}
	for i, harm := range w.harms {
		if harm.kind != destroyed || !slices.Contains(w.owners[shard], harm.host) {
			continue
		}
		gone[harm.host] = true
		if len(gone) >= smallestSet && w.leaveNoReplica(w.harms[:i+1], shard) {
			return true
		}
	}
	return w.stoppedAt != 0
}

// noteReport handles sharded.Config.OnMissingData of a member. Each shard is excused until now, or ends the run.
func (w *referee) noteReport(m *Member, shards []int) {
	for _, shard := range shards {
		from, isExcused := w.earliestLoss(m, shard)
		if !isExcused {
			w.falseReport = fmt.Errorf("%v serves shard %d without its data, which the faults do not justify", m.Node, shard)
			return
		}
		w.noteFor(shard, "%v reports missing data: excused from %s", m.Node, seconds(from))
		for _, key := range w.Keys {
			if w.shardOf(key) == shard {
				w.history.Excuse(key, from, w.now())
			}
		}
	}
}

// earliestLoss returns the time from which a member may serve a shard without its data.
func (w *referee) earliestLoss(m *Member, shard int) (from time.Duration, isPossible bool) {
	var times []time.Duration
	if since, isExposed := w.exposure(shard); isExposed && m.isCache() {
		times = append(times, since)
	}
	if w.stoppedAt != 0 {
		times = append(times, w.stoppedAt)
	}
	if w.acceptedAt != 0 && w.mayBeDestroyed(shard) {
		times = append(times, w.acceptedAt)
	}
	if len(times) == 0 {
		return 0, false
	}
	return slices.Min(times), true
}
