// Package blocks has the code of docs/guides/building-blocks.md: a node of a transport, a coordinator and a gossiper.
package blocks

import (
	"context"
	"errors"
	"net/netip"

	"github.com/hearsay-gossip/hearsay/eventstream"
	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Node is a member that consists of the building blocks alone.
type Node struct {
	// Loop polls the transport, and drives the coordinator.
	Loop *gossiper.Gossiper
	// Events has what the loop publishes. It ends with the loop.
	Events *eventstream.Stream[membership.Event]
	// coordinator has the member table. Once the loop runs, only a function passed to Loop.Do may use it.
	coordinator *membership.Coordinator
}

// Assemble returns a node that joins through seeds as soon as its loop runs. The caller closes the transport.
func Assemble(local transport.LocalNode, link transport.Transport, seeds ...netip.AddrPort) (*Node, error) {
	info := link.Info()
	coordinator, err := membership.New(membership.Config{
		ID:        local.NodeID,
		Cluster:   local.Cluster,
		Endpoints: []membership.Endpoint{{Network: info.Networks[0], Address: info.LocalAddr}},

		DatagramBudget:   info.DatagramBudget,
		MaxEnvelopeBytes: info.MaxEnvelopeBytes,
		Partners:         info.HasConnections,
	})
	if err != nil {
		return nil, err
	}
	events := gossiper.NewStream(coordinator.View())
	loop, err := gossiper.New(gossiper.Config{
		Transport:    link,
		Coordinator:  coordinator,
		Publisher:    events,
		TickInterval: gossiper.DefaultTickInterval,
		OnEnd:        events.Close,
	})
	if err != nil {
		return nil, err
	}
	coordinator.SetSeeds(0, seeds) // time counts from the start of the loop
	if err := coordinator.Join(0); err != nil {
		return nil, err
	}
	return &Node{loop, events, coordinator}, nil
}

// Leave tells the other members, and waits until the loop has ended.
func (n *Node) Leave(ctx context.Context) error {
	var leaveErr error
	err := n.Loop.Do(ctx, func(now membership.Instant) { leaveErr = n.coordinator.Leave(now) })
	if err := errors.Join(err, leaveErr); err != nil {
		return err
	}
	select {
	case <-n.Loop.Done():
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Await waits until the node sees a member with a status.
func (n *Node) Await(ctx context.Context, id string, status membership.Status) error {
	for event := range n.Events.Subscribe(ctx, 64) {
		if update, ok := event.(membership.TopologyUpdated); ok {
			if member, _ := update.View.Get(id); member.Status == status {
				return nil
			}
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return errors.Join(gossiper.ErrStopped, n.Loop.Err())
}
