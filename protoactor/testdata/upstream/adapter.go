// Package adapter gives the tests of protoactor-go the provider of hearsay. .ci/protoactor-upstream puts it into a
// copy of that module.
package adapter

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/cluster"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/protoactor"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

var (
	mu sync.Mutex
	// seeds has the addresses of the running nodes, by the name of their cluster and their ID.
	seeds = map[string]map[string]string{}
)

// provider is the provider of hearsay with a node of its own, which has the default settings.
type provider struct {
	*protoactor.Provider
	node *hearsay.Node
}

// New returns a provider whose node joins those of all clusters with the same name.
func New() cluster.ClusterProvider { return &provider{} }

func (p *provider) StartMember(c *cluster.Cluster) error {
	if err := p.startNode(c); err != nil {
		return err
	}
	if err := p.Provider.StartMember(c); err != nil {
		return err
	}
	// The script looks for this line in the output of each test.
	fmt.Printf("adapter: hearsay provides %d members\n", c.MemberList.Length())
	return nil
}

func (p *provider) StartClient(c *cluster.Cluster) error {
	if err := p.startNode(c); err != nil {
		return err
	}
	return p.Provider.StartClient(c)
}

func (p *provider) startNode(c *cluster.Cluster) error {
	mu.Lock()
	defer mu.Unlock()
	name := c.Config.Name
	node, err := hearsay.Start(context.Background(), hearsay.Config{
		NodeID: c.ActorSystem.ID, Cluster: name, Seeds: slices.Collect(maps.Values(seeds[name])),
		Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true},
	})
	if err != nil {
		return err
	}
	if seeds[name] == nil {
		seeds[name] = map[string]string{}
	}
	seeds[name][node.ID()] = node.LocalAddr().String()
	p.Provider, p.node = protoactor.New(node), node
	return nil
}

func (p *provider) Shutdown(graceful bool) error {
	if p.node == nil {
		return nil
	}
	mu.Lock()
	delete(seeds[p.node.Cluster()], p.node.ID())
	mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return errors.Join(p.Provider.Shutdown(graceful), p.node.Leave(ctx))
}
