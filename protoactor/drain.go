package protoactor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// activatorCheck is the time between two looks at an activator that stops.
const activatorCheck = 5 * time.Millisecond

// joinStop makes Drain and Leave of the node stop the actors, before other members activate them.
func (t *topology) joinStop() (remove func()) {
	if _, ok := t.cluster.IdentityLookup.(*disthash.IdentityLookup); !ok {
		return func() {}
	}
	runtime := hearsay.RuntimeOf(t.node)
	removeDrain, removeLeave := runtime.BeforeDrain(t.drain), runtime.OnLeave(t.drain)
	return func() {
		removeDrain()
		if !t.hasActivator() { // otherwise Leave has still to wait for actors
			removeLeave()
		}
	}
}

// drain stops the actors, and then lets other members take them. The member can still send requests.
func (t *topology) drain(ctx context.Context) error {
	t.mu.Lock()
	t.isDrained = false // so that resume starts no activator in the meantime
	t.mu.Unlock()
	stopped := t.stopActivator(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.isDrained = true
	return errors.Join(stopped, t.node.SetHealth(hearsay.HealthUnhealthy)) // under the lock, or resume would see the old health
}

// stopActivator stops the actor of disthash that is the parent of all virtual actors here. It ends after them, and activates
// no more in the meantime.
func (t *topology) stopActivator(ctx context.Context) error {
	if !t.hasActivator() {
		return nil
	}
	system := t.cluster.ActorSystem
	system.Root.Poison(system.NewLocalPID(disthash.PartitionActivatorActorName))
	for t.hasActivator() {
		select {
		case <-time.After(activatorCheck):
		case <-ctx.Done():
			return fmt.Errorf("protoactor: not all actors have stopped, so their last changes may be lost; allow more time: %w", context.Cause(ctx))
		}
	}
	return nil
}

func (t *topology) hasActivator() bool {
	_, ok := t.cluster.ActorSystem.ProcessRegistry.GetLocal(disthash.PartitionActivatorActorName)
	return ok
}

// resume starts a new activator if a drained node is healthy again, and the old one has ended.
func (t *topology) resume() {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.cluster
	if !t.isDrained || t.hasActivator() || c.ActorSystem.IsStopped() || t.node.Metadata().Own().Health == hearsayv1.NodeHealthUnhealthy {
		return
	}
	systems := t.systems
	others := t.withoutOwn(systems)
	if len(others) == len(systems) {
		return
	}
	t.isDrained = false
	t.set(others) // the new lookup learns the members only from a change
	c.IdentityLookup.Shutdown()
	c.IdentityLookup.Setup(c, c.GetClusterKinds(), false)
	t.set(systems)
}
