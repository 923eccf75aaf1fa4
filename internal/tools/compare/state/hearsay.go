package main

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// framing is the number of bytes that a plaintext datagram adds to its envelope (docs/internals/wire-format.md).
const framing = 5

// hearsayMember is a real node with a store, on a UDP socket.
type hearsayMember struct {
	*values
	ctx   context.Context
	node  *hearsay.Node
	store *clusterstate.Store
}

func (r *run) startHearsay(name string, h *history, seeds ...string) member {
	const cluster = "compare"
	file := ""
	if h != nil {
		file = h.save(r.folder, cluster)
	}
	m := &hearsayMember{ctx: r.ctx}
	m.node = must(hearsay.Start(r.ctx, hearsay.Config{
		Logger: slog.New(slog.DiscardHandler),
		NodeID: name, Cluster: cluster, Seeds: seeds,
		Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true},
	}))
	m.store, m.values = openStore(m.node, file)
	check(m.store.WaitLoaded(r.ctx))
	return m
}

func (m *hearsayMember) address() string     { return m.node.LocalAddr().String() }
func (m *hearsayMember) join(address string) { check(m.node.Join(m.ctx, address)) }

func (m *hearsayMember) members() (n int) {
	for range m.node.Members() {
		n++
	}
	return n
}

func (m *hearsayMember) sent() float64 {
	stats := m.node.Stats().Transport
	return float64(stats.SentBytes + stats.Sent*framing)
}

// stop discards the member and its state after a measurement. It hands nothing over, so Close may report unconfirmed writes.
func (m *hearsayMember) stop() {
	check(m.node.Close())
	if err := m.store.Close(m.ctx); !errors.Is(err, clusterstate.ErrUnconfirmed) {
		check(err)
	}
}
