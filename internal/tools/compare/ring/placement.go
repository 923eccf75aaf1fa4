package main

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// framing is the number of bytes that a plaintext datagram adds to its envelope (docs/internals/wire-format.md).
const framing = 5

// placementCluster has nodes of hearsay with an open placement.
type placementCluster []*hearsay.Node

func startPlacement(ctx context.Context, n int) (cluster, error) {
	var nodes placementCluster
	var seeds []string
	for i := range n {
		node, err := hearsay.Start(ctx, hearsay.Config{
			NodeID: fmt.Sprint("node-", i), Cluster: "compare", Seeds: seeds,
			Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true},
		})
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, node)
		seeds = []string{nodes[0].LocalAddr().String()}
		if _, err := placement.Start(node, placement.Config{Shards: 4096}); err != nil {
			return nil, err
		}
	}
	return nodes, nodes[0].WaitMembers(ctx, n, nil)
}

func (c placementCluster) sent() (bytes float64) {
	for _, node := range c {
		stats := node.Stats().Transport
		bytes += float64(stats.SentBytes + stats.Sent*framing)
	}
	return bytes
}

func (c placementCluster) stop() {
	for _, node := range c {
		node.Close()
	}
}
