package protoactor

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/protoactor/internal/system"
)

// topology turns the roster of a node into the member list of a cluster.
type topology struct {
	cluster *cluster.Cluster
	node    *hearsay.Node

	// mu protects the fields below, and orders the calls of set.
	mu sync.Mutex
	// systems is the last list. isDrained: drain has stopped the activator.
	systems   []system.System
	isDrained bool
	// returns is the number of the node's returns from the dead at the last update. wasListed: its system was in that list.
	returns   uint64
	wasListed bool
	// labels has the labels of the members at the last update. The log has their problems once.
	labels map[string]string
	// owners places actors on the members of the last list, as disthash does.
	owners atomic.Pointer[cluster.Rendezvous]
}

func newTopology(c *cluster.Cluster, node *hearsay.Node) *topology {
	t := &topology{cluster: c, node: node}
	t.owners.Store(cluster.NewRendezvous())
	return t
}

// update passes the systems of the available members to the cluster.
func (t *topology) update(roster *hearsay.RosterView[hearsay.Metadata]) {
	t.mu.Lock()
	defer t.mu.Unlock()
	systems := t.read(roster)
	// While the node is shown as dead, others activate its actors, and a list without it stops the outdated ones. A
	// slow reader of the roster can miss that time.
	returns := t.node.Stats().Membership.Returns
	if returns != t.returns && t.wasListed {
		t.set(t.withoutOwn(systems))
	}
	t.returns, t.wasListed = returns, slices.ContainsFunc(systems, t.isOwn)
	t.set(systems)
}

func (t *topology) isOwn(s system.System) bool { return s.ID == t.cluster.ActorSystem.ID }

func (t *topology) withoutOwn(systems []system.System) []system.System {
	return slices.DeleteFunc(slices.Clone(systems), t.isOwn)
}

// read returns the systems of the available members.
func (t *topology) read(roster *hearsay.RosterView[hearsay.Metadata]) (systems []system.System) {
	labels := make(map[string]string, roster.Len())
	for m := range roster.Members() {
		s, ok, err := system.Of(m.State, t.cluster.Config.Name)
		if ok && system.HostsActors(m.Member) {
			systems = append(systems, s)
		}
		labels[m.ID] = m.State.Labels[Label]
		switch {
		case ok || labels[m.ID] == "" || labels[m.ID] == t.labels[m.ID]:
		case err != nil:
			t.cluster.Logger().Error("member of hearsay gets no actors", "member", m.ID, "error", err)
		default:
			t.cluster.Logger().Info("member of hearsay is in another cluster of actors", "member", m.ID, "cluster", s.Cluster)
		}
	}
	t.labels = labels
	return systems
}

// set makes some systems the members of the cluster.
func (t *topology) set(systems []system.System) {
	t.systems = systems
	blocked := t.cluster.GetBlockedMembers()
	members := make(cluster.Members, len(systems))
	for i, s := range systems {
		// protoactor-go blocks the ID of each member that was gone, for good. It places actors by addresses, so a member
		// can return under another ID.
		id := s.ID
		for life := 2; blocked.Contains(id); life++ {
			id = fmt.Sprintf("%s~%d", s.ID, life)
		}
		members[i] = s.Member(id)
	}
	owners := cluster.NewRendezvous()
	owners.UpdateMembers(members)
	t.owners.Store(owners)
	before := t.cluster.MemberList.Members()
	t.cluster.MemberList.UpdateClusterTopology(members)
	t.sweepPIDs(before.Except(t.cluster.MemberList.Members()).Members(), firstSweepPause, sweeps)
}

// end stops all actors of a system whose node has ended, because the other members activate them again.
func (t *topology) end(cause error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cluster.ActorSystem.IsStopped() {
		return
	}
	if !errors.Is(cause, hearsay.ErrLeft) {
		t.cluster.Logger().Error("the hearsay node has stopped, so the cluster has no members", "error", cause)
	}
	t.set(nil)
}

// strayTime is how long an actor may run on a member that does not own it. The member that has asked for it may know
// of a change a moment earlier.
const strayTime = 400 * time.Millisecond

// stopStrays stops actors that are activated on the wrong member. disthash activates whatever it is asked for, also by
// a member with an older list, and looks at its actors only when its own list changes. Such an actor would be active
// twice until the next change.
func (t *topology) stopStrays() {
	c := t.cluster
	if _, ok := c.IdentityLookup.(*disthash.IdentityLookup); !ok {
		return
	}
	isStray := func(identity *cluster.ClusterIdentity) bool {
		return t.owners.Load().GetByClusterIdentity(identity) != c.ActorSystem.Address()
	}
	watch := func(next actor.ReceiverFunc) actor.ReceiverFunc {
		return func(ctx actor.ReceiverContext, envelope *actor.MessageEnvelope) {
			if start, ok := envelope.Message.(*cluster.ClusterInit); ok && start.Identity != nil && isStray(start.Identity) {
				pid := ctx.Self()
				time.AfterFunc(strayTime, func() {
					if isStray(start.Identity) {
						c.ActorSystem.Root.Poison(pid)
					}
				})
			}
			next(ctx, envelope)
		}
	}
	for _, name := range c.GetClusterKinds() {
		kind := c.GetClusterKind(name)
		kind.Props = kind.Props.Clone(actor.WithReceiverMiddleware(watch))
	}
}
