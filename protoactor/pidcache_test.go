package protoactor

import (
	"log/slog"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/remote"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/protoactor/internal/system"
)

// newOfflineTopology returns the topology of a cluster that has no sockets and no node.
func newOfflineTopology() *topology {
	actors := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	c := cluster.New(actors, cluster.Configure("test", nil, nil, remote.Configure("127.0.0.1", 0)))
	c.Remote = remote.NewRemote(actors, c.Config.RemoteConfig)
	return newTopology(c, nil)
}

func TestLateLookupLeavesNoPIDOfARemovedMember(t *testing.T) {
	stays := system.System{ID: "stays", Address: "127.0.0.1:1"}
	returns := system.System{ID: "returns", Address: "[::1]:2"}
	all := []system.System{stays, returns, {ID: "leaves", Address: "127.0.0.1:3"}, {ID: "leaves too", Address: "[::1]:4"}}
	for _, lookupTime := range []time.Duration{0, time.Second, 5 * time.Second, 30 * time.Second} {
		testenv.Virtual(t, func(t *testing.T) {
			topology := newOfflineTopology()
			topology.set(all)
			topology.set([]system.System{stays})
			topology.set([]system.System{stays, returns})

			time.Sleep(lookupTime)
			cache := topology.cluster.PidCache
			for _, s := range all {
				cache.Set(s.ID, kind, actor.NewPID(s.Address, "actor"))
			}
			time.Sleep(200*time.Millisecond + 3*lookupTime)
			for _, s := range all {
				if _, isCached := cache.Get(s.ID, kind); isCached != (s.ID == stays.ID) {
					t.Errorf("after a lookup of %v, the PID on the member that %s is cached: %t", lookupTime, s.ID, isCached)
				}
			}
		})
	}
}
