package hearsay

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/discovery"
	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/node/address"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/node/seeds"
	"github.com/hearsay-gossip/hearsay/membership"
)

// hintDelay is the time without a join after which the log explains how to start a cluster.
const hintDelay = time.Minute

// seedRoutes is a variable for tests.
var seedRoutes seeds.Router = address.System{}

// SeedError returns the reason why this node cannot contact some of its seeds, with the
// remedy: a name does not resolve, the node does not listen on the address family of the seeds,
// or this host has no route to them. It returns nil if the node can send to all of them. It does
// not tell whether they answer.
func (n *Node) SeedError() error { return n.seeds.Err() }

func (n *Node) newSeedWatch(resolver discovery.Resolver) *seeds.Watch {
	return seeds.NewWatch(seeds.Config{
		Resolver:    resolver,
		Interval:    n.cfg.SeedInterval,
		MinInterval: bounds.MinSeedInterval,
		RandomSeed:  n.cfg.Seed,
		Transport:   n.transport,
		Routes:      seedRoutes,
		NodeID:      n.cfg.NodeID,
		Log:         n.log,
		Join:        n.join,
		HasJoined:   n.Joined,
		Go:          func(helper func(context.Context)) { n.goWhileRunning(func() { helper(n.running) }) },
	})
}

// join passes the seeds to the protocol. The first call starts joining.
func (n *Node) join(ctx context.Context, known nodecore.Seeds) error {
	return n.driver().Do(ctx, func(now membership.Instant) error { return n.core.UpdateSeeds(now, known) })
}

// watchJoin waits until the node has joined. After hintDelay it logs how to start a cluster, and
// after Config.StartAloneAfter it starts one.
func (n *Node) watchJoin() {
	hint, alone := time.After(hintDelay), (<-chan time.Time)(nil)
	if limit := n.cfg.StartAloneAfter; limit > 0 {
		alone = time.After(limit)
	}
	log := n.Logger()
	for {
		select {
		case <-n.core.Joined():
			return
		case <-n.running.Done():
			return
		case <-hint:
			n.logHowToStart()
		case <-alone:
			log.Warn("no seed has answered in time, starting a cluster alone", "start_alone_after", n.cfg.StartAloneAfter,
				"finding", diagnosis.Alone)
			if err := n.core.StartCluster(n.running); err != nil && n.running.Err() == nil {
				log.Warn("cluster not started", "error", err)
			}
		}
	}
}

// logHowToStart logs the command that starts a cluster on this node. It needs the advertised address: the bound one
// is usually a wildcard. An observer cannot start a cluster, and a node whose seed has answered should not.
func (n *Node) logHowToStart() {
	var own, seed netip.AddrPort
	read := func(now membership.Instant) {
		own, seed = n.core.Advertised(), n.core.Coordinator.Condition(now).AnsweringSeed
	}
	// n.do would wait for the end of the node, which waits for this goroutine.
	if n.gossiper.Do(n.running, read) != nil {
		return
	}
	text := fmt.Sprintf("not joined after %v", hintDelay)
	if seed.IsValid() {
		problem, remedy := diagnosis.StalledJoin(seed)
		text += ": " + problem + "; " + remedy
	} else if own.IsValid() {
		text += ". If no other node of the cluster runs, or if the name of the seeds has only " +
			"addresses of nodes that are ready, start the cluster on one node: " + diagnosis.JoinCommand(own)
	}
	n.Logger().Warn(text, "finding", diagnosis.NotJoined)
}
