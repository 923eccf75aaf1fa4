package protoactor

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/protoactor/internal/system"
)

// Label is the label of a member that describes its actor system, as JSON. Only this module may write it.
const Label = system.Label

// Provider implements cluster.ClusterProvider for one cluster.Cluster. Its methods are safe for concurrent use.
//
// protoactor-go blocks the ID of an actor system that has gone away for good. So the provider lists a returning member as ID~2, then
// as ID~3, and disables HeartbeatExpiration. Members can disagree on the suffix. After a partition, the minority receives actors again
// only after a delay, so that a flapping link does not keep moving them. Actor clusters with different names can share one hearsay cluster.
type Provider struct {
	node *hearsay.Node

	mu sync.Mutex
	// stop is nil before the start. It returns when the provider has ended.
	stop func() error
	// isGraceful: stop waits for the actors.
	isGraceful atomic.Bool
}

var _ cluster.ClusterProvider = (*Provider)(nil)

// New returns a provider backed by a node's membership. The node remains yours to use and to stop. With disthash,
// Node.Drain and Node.Leave stop the local actors before other members activate them.
//
// The provider disables Config.HeartbeatExpiration, and Config.GossipInterval on clients. Cluster.StartMember and
// StartClient panic if it returns an error.
func New(node *hearsay.Node) *Provider { return &Provider{node: node} }

// StartMember publishes the actor system, and follows those of all members. It waits up to 30 s until the node has
// joined, and as long again until its view is current.
// It fails if the node is an observer or has an actor system already, if the others cannot connect to
// its address, and if one of them has a version of this module that it cannot work with.
func (p *Provider) StartMember(c *cluster.Cluster) error { return p.start(c, true) }

// StartClient follows the actor systems of all members. It waits and fails as StartMember does, but publishes nothing.
func (p *Provider) StartClient(c *cluster.Cluster) error { return p.start(c, false) }

func (p *Provider) start(c *cluster.Cluster, isMember bool) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.node == nil:
		return errors.New("protoactor: the provider has no node: pass the result of hearsay.Start to protoactor.New")
	case p.stop != nil:
		return errors.New("protoactor: the provider has been started before: call protoactor.New for each cluster.Cluster")
	}
	// Only hearsay decides who is dead. A member would block all others after its own long pause, and their next IDs
	// would end its connections to them, with the requests in these.
	c.Config.HeartbeatExpiration = math.MaxInt64
	if err := system.Join(p.node, c.Config.Name); err != nil {
		return fmt.Errorf("protoactor: %w", system.Cause(err))
	}
	t := newTopology(c, p.node)
	withdraw := func() error { return nil }
	if isMember {
		t.stopStrays()
		if err := system.TryAddresses(p.node); err != nil {
			return fmt.Errorf("protoactor: %w", system.Cause(err))
		}
		own := system.System{Cluster: c.Config.Name, ID: c.ActorSystem.ID, Address: c.ActorSystem.Address(), Kinds: c.GetClusterKinds()}
		if err := system.Publish(p.node, own); err != nil {
			return fmt.Errorf("protoactor: %w", system.Cause(err))
		}
		removeSteps := t.joinStop()
		withdraw = func() error {
			removeSteps()
			return system.Withdraw(p.node)
		}
	} else if err := prepareClientShutdown(c); err != nil {
		return fmt.Errorf("protoactor: %w", system.Cause(err))
	}
	ctx, cancel := context.WithCancel(context.Background())
	rosters, err := system.Rosters(ctx, p.node, p.node.Metadata())
	if err != nil {
		cancel()
		return fmt.Errorf("protoactor: %w", errors.Join(system.Cause(err), withdraw()))
	}
	for roster := range rosters { // the first list is there when the start returns
		t.update(roster)
		break
	}
	var following sync.WaitGroup
	following.Go(func() {
		for roster := range rosters {
			t.update(roster)
			t.resume()
		}
		if ctx.Err() == nil {
			<-p.node.Done()
			t.end(p.node.Err())
		}
	})
	p.stop = sync.OnceValue(func() error {
		if isMember && p.isGraceful.Load() && c.IdentityLookup != nil { // nil if a test starts the provider without its cluster
			// protoactor-go does this only after the withdrawal, when other members activate the actors already. They
			// would load what these have not saved yet.
			c.IdentityLookup.Shutdown()
		}
		cancel()
		following.Wait()
		return withdraw()
	})
	go p.watchSystem(ctx, t)
	return nil
}

// prepareClientShutdown starts the gossip of a client, without which Cluster.Shutdown panics. The gossip never has
// a round, so the members still hear nothing of the client.
func prepareClientShutdown(c *cluster.Cluster) error {
	c.Config.GossipInterval = math.MaxInt64
	if err := c.Gossip.StartGossiping(); !errors.Is(err, actor.ErrNameExists) { // the program has started it
		return err
	}
	return nil
}

// stopCheck is the time between two looks at the actor system, which has no signal for its end.
const stopCheck = 200 * time.Millisecond

// watchSystem ends the provider with the actor system. Cluster.Shutdown(false) does not call it, and the others would
// send to the system for as long as the node runs.
func (p *Provider) watchSystem(ctx context.Context, t *topology) {
	c := t.cluster
	ticker := time.NewTicker(stopCheck)
	defer ticker.Stop()
	// Cluster.Shutdown(true) stops the system just before it calls the provider. One more tick lets it come first.
	for isStopped := false; !isStopped; {
		isStopped = c.ActorSystem.IsStopped()
		select {
		case <-ticker.C:
			t.resume() // the end of an activator has no signal either
		case <-ctx.Done():
			return
		}
	}
	if err := p.Shutdown(false); err != nil {
		c.Logger().Error("actor system not withdrawn from hearsay", "error", err)
	}
}

// Shutdown removes the actor system from the lists of all members. Cluster.Shutdown calls it. If graceful is set,
// it first stops the actors and waits for them, with disthash for up to 10 s, so that no other member activates one that
// has not stopped. Further calls return the same result.
func (p *Provider) Shutdown(graceful bool) error {
	p.mu.Lock()
	stop := p.stop
	p.mu.Unlock()
	if stop == nil {
		return nil
	}
	if graceful {
		p.isGraceful.Store(true)
	}
	return stop()
}
