package protoactor

import (
	"time"

	"github.com/asynkron/protoactor-go/cluster"
)

// A sweep reads the whole PID cache for each member, so the pauses between sweeps grow. Together they take 34 s; a lookup
// of disthash ends within 5 s.
const (
	firstSweepPause = 100 * time.Millisecond
	sweepBackoff    = 4
	sweeps          = 5
)

// sweepPIDs removes the cached PIDs of members that have left the list, several times. protoactor-go removes them once, but
// a lookup that is under way then adds its result afterwards. Cluster.Request would use that PID for as long as the
// member answers, beside a new activation of the actor, and Cluster.RequestFuture for ever.
//
// If a member returns meanwhile, its new PIDs go too, because they look like the old ones. That costs only lookups.
func (t *topology) sweepPIDs(left cluster.Members, pause time.Duration, remaining int) {
	if len(left) == 0 || remaining == 0 || t.cluster.ActorSystem.IsStopped() {
		return
	}
	time.AfterFunc(pause, func() {
		for _, m := range left {
			t.cluster.PidCache.RemoveByMember(m)
		}
		t.sweepPIDs(left, sweepBackoff*pause, remaining-1)
	})
}
