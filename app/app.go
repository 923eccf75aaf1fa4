package app

import (
	"context"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app/internal/member"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/diskstore"
	"github.com/hearsay-gossip/hearsay/quorum"
)

// App is a real or simulated member with its parts. Pass it wherever a [hearsay.AnyNode] is wanted, as to topics, calls and
// member state. It is safe for concurrent use. Only [Main], [Run] and package apptest make one.
//
// The start function gets it before the member has joined, and must not wait for other members. Use Go for work that does.
type App struct {
	hearsay.AnyNode
	// State is the cluster state. Requests and jobs begin only when it is loaded. It is nil if the setting agent.kv is false.
	State *clusterstate.Store
	// Quorum elects leaders. It is nil if the setting agent.quorum.expect is 0, unless the member is a client of the quorum.
	Quorum *quorum.Group
}

var errNoQuorum = daemon.InvalidConfig(
	errors.New("the member has no quorum: set agent.quorum.expect to the usual number of members, as with -expect 3"))

// Map starts a map that the schema declares, with the updates that it can run. Call it in the start function, so that readiness
// waits for the map's data.
//
// The map is on disk, in maps/NAME of the data directory. It has three replicas, or one if agent.quorum.expect is 1. For other
// choices, use [sharded.Declaration.Start] with App.Quorum.
func Map[T any](a *App, declared sharded.Declaration[T], updates ...sharded.AnyUpdate[T]) (*sharded.Map[T], error) {
	m, err := startMap(a, declared, updates)
	if err != nil {
		return nil, fmt.Errorf("app: map %q: %w", declared.Name(), err)
	}
	return m, nil
}

func startMap[T any](a *App, declared sharded.Declaration[T], updates []sharded.AnyUpdate[T]) (*sharded.Map[T], error) {
	if a.Quorum == nil {
		return nil, errNoQuorum
	}
	own := member.Of(a)
	if err := own.Reserve("map/" + declared.Name()); err != nil {
		return nil, err
	}
	store, err := diskstore.OpenIn(a.AnyNode, declared.Name())
	if err != nil {
		return nil, err
	}
	own.AddStore(store)
	config := sharded.Config{Placement: placement.Config{Quorum: a.Quorum}}
	return declared.Start(a.AnyNode, config, store, updates...)
}

// OnStop adds a step to the member's stop, such as the Shutdown of a server of your own. Steps run after the drain, the requests and
// the jobs, while maps and calls still work, and the last one added runs first. They get the time that is left, and together at least
// a tenth of agent.leave_timeout.
//
// A step must return when ctx ends, or the stop goes on without it, and fails. Its error becomes that of [Run]. Steps do not run if
// the node fails.
func (a *App) OnStop(step func(ctx context.Context) error) { member.Of(a).AddStopStep(step) }
