package sharded

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// backUp copies the Store and the vote of a member. The result restores them.
func (r *rollout) backUp(n *sim.Node) (restore func()) {
	vote := nodeapi.Of(n).SimulatedDisk.File("data/" + logfile.QuorumName)
	log, disk := slices.Clone(vote.Bytes), r.disks[n.ID()]
	copied := &simDisk{store: maps.Clone(disk.store), notes: maps.Clone(disk.notes)}
	return func() { vote.Bytes, r.disks[n.ID()] = log, copied }
}

// The stale member crashes when the copy is made, so it cannot remind the restored one.
func TestUnnoticedRestoreOverwritesNoBetterReplica(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, kind := range []storeKind{plain, batched} {
		for first := range 3 { // each member has other shards, and one leads the quorum
			t.Run(fmt.Sprint(kind, "/", first), func(t *testing.T) {
				r := newRollout(t, 3, kind)
				intact, restored, stale := r.hosts[first], r.hosts[(first+1)%3], r.hosts[(first+2)%3]
				put := func(n *sim.Node, prefix string) {
					for i := range deployedKeys {
						r.in(n, func() { r.check(r.maps[n].Put(context.Background(), fmt.Sprint(prefix, i), &word{}, 0)) })
					}
				}
				restore := r.backUp(restored)
				stale.Crash()
				r.run(15 * time.Second)
				put(intact, "forgotten")
				r.run(time.Second)
				forAll(r.hosts, (*sim.Node).Crash)
				better := maps.Clone(r.disks[intact.ID()].store)
				restore()
				forAll([]*sim.Node{restored, stale}, (*sim.Node).Start)
				r.run(30 * time.Second)
				put(stale, "later")

				for range 2 {
					intact.Restart()
					r.run(30 * time.Second)
					if kept := r.disks[intact.ID()].store; !maps.EqualFunc(kept, better, slices.Equal) {
						t.Fatalf("the better replica had %d keys, and has %d", len(better), len(kept))
					}
				}
				finding := r.finding(intact, kindAbandoned)
				if !strings.Contains(finding, "hearsay replicas export") || hearsay.Ready(intact) == nil {
					t.Fatalf("the finding is %q, and the readiness %v", finding, hearsay.Ready(intact))
				}
				r.expectKeys(intact)
				r.paste(finding)
				r.allReady(intact)
				r.run(30 * time.Second)
				if !maps.EqualFunc(r.disks[intact.ID()].store, r.disks[stale.ID()].store, slices.Equal) {
					t.Error("the replicas differ after the discard")
				}
			})
		}
	}
}
