package protoactor

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/cluster"

	"github.com/hearsay-gossip/hearsay/protoactor/internal/system"
)

// A sweep reads the whole PID cache, so the pauses between sweeps grow. Together they take 34 s; a lookup of disthash ends
// within 5 s.
const (
	firstSweepPause = 100 * time.Millisecond
	sweepBackoff    = 4
	sweeps          = 5
)

// sweepPIDs removes the cached PIDs of members that have left the list, several times. protoactor-go removes them once, but
// a lookup that is under way then adds its result afterwards. Cluster.Request would use that PID for as long as the
// member answers, beside a new activation of the actor, and Cluster.RequestFuture for ever.
func (t *topology) sweepPIDs(left cluster.Members, pause time.Duration, remaining int) {
	if len(left) == 0 || remaining == 0 || t.cluster.ActorSystem.IsStopped() {
		return
	}
	time.AfterFunc(pause, func() {
		absent := slices.DeleteFunc(slices.Clone(left), t.hasAddressOf)
		for _, m := range absent {
			t.cluster.PidCache.RemoveByMember(m)
		}
		t.sweepPIDs(absent, sweepBackoff*pause, remaining-1)
	})
}

// hasAddressOf reports whether a system in the list has the address of a member, as after its return or restart.
func (t *topology) hasAddressOf(m *cluster.Member) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	address := m.Address()
	return slices.ContainsFunc(t.systems, func(s system.System) bool { return s.Address == address })
}
