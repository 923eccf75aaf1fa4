//go:build linux

package main

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// keyFile is in the folder of the cluster, above those of the hosts.
const keyFile = "keys"

// hearsayContender is a member with files, encryption and the default times.
type hearsayContender struct {
	node  *hearsay.Node
	group *quorum.Group
}

func gossipAddress(host int) netip.AddrPort {
	return netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), uint16(7000+host))
}

func openHearsay(host int) (contender, error) {
	config := hearsay.Config{
		Logger: slog.New(slog.DiscardHandler),
		NodeID: hostName(host), Cluster: "election", DataDir: "data",
		Transport: udp.Config{Listen: gossipAddress(host), KeyFile: "../" + keyFile},
	}
	for seed := range hostCount {
		config.Seeds = append(config.Seeds, gossipAddress(seed).String())
	}
	node, err := hearsay.Start(context.Background(), config)
	if err != nil {
		return nil, err
	}
	group, err := quorum.Start(node, quorum.Config{Expect: hostCount})
	return hearsayContender{node, group}, err
}

func (c hearsayContender) role(ctx context.Context) role {
	switch status, err := c.group.Status(ctx); {
	case err != nil || status.State != quorum.StateReady || len(status.Voters) != hostCount:
		return roleUnready
	case status.Leader == c.node.ID():
		return roleLeader
	}
	return roleFollower
}

func (c hearsayContender) lead(ctx context.Context, begin func()) error {
	err := c.group.Lead(ctx, lockName, func(ctx context.Context, _ uint64) error {
		begin()
		<-ctx.Done()
		return nil
	})
	return errors.Join(err, c.node.Leave(context.Background()))
}
