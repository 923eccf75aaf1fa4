package transporttest_test

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"net/netip"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Hub is a complete example of a transport. It passes envelopes between nodes
// of one process.
type Hub struct {
	mu    sync.Mutex
	last  uint16
	nodes map[netip.AddrPort]*HubNode
}

// HubNode is the transport of one node.
type HubNode struct {
	*transport.Inbox // implements Poll and Ready, and counts
	hub              *Hub
	local            transport.LocalNode
	address          netip.AddrPort
	filter           transport.Filter
	closed           sync.Once
}

const hubMaxBytes = 4096

// HubConfig is a transport.Opener, which hearsay.Config.Transport takes.
type HubConfig struct {
	Hub    *Hub
	Listen netip.AddrPort // by default, any port of 192.0.2.1
	Filter transport.Filter
}

// Open adds a node to the hub.
func (c HubConfig) Open(local transport.LocalNode) (transport.Transport, error) {
	if err := local.Validate(); err != nil {
		return nil, err
	}
	inbox, err := transport.NewInbox(transport.InboxConfig{MaxEnvelopeBytes: hubMaxBytes, OnReady: local.OnReady})
	if err != nil {
		return nil, err
	}
	h := c.Hub
	h.mu.Lock()
	defer h.mu.Unlock()
	node := &HubNode{Inbox: inbox, hub: h, local: local.WithDefaults(), filter: c.Filter, address: c.Listen}
	if node.address.Port() == 0 {
		h.last++
		node.address = netip.AddrPortFrom(cmp.Or(c.Listen.Addr(), netip.MustParseAddr("192.0.2.1")), h.last)
	}
	if h.nodes == nil {
		h.nodes = make(map[netip.AddrPort]*HubNode)
	}
	h.nodes[node.address] = node
	return node, nil
}

// Send implements transport.Transport.
func (n *HubNode) Send(out transport.Outbound) error {
	if err := n.send(out); err != nil {
		return &transport.SendError{Target: out.Target, Err: err}
	}
	return nil
}

func (n *HubNode) send(out transport.Outbound) error {
	if n.isClosed() {
		return transport.ErrClosed
	}
	out, err := n.local.ResolveOutbound(out, "hub", n.filter)
	if err != nil {
		return err
	}
	payload := out.Envelope.AppendTo(nil)
	if len(payload) > hubMaxBytes {
		return transport.ErrTooLarge
	}
	n.CountSent(len(payload))
	n.hub.mu.Lock()
	peer := n.hub.nodes[out.Target]
	n.hub.mu.Unlock()
	if peer == nil {
		n.Notify(transport.Inbound{Source: out.Target, Network: "hub", Notice: transport.NoticeUnreachable})
		return nil
	}
	peer.receive(n, out.Version, payload)
	return nil
}

func (n *HubNode) receive(from *HubNode, version uint8, payload []byte) {
	switch {
	case !n.filter.Permits(from.address.Addr()):
		n.CountDrop(transport.DropFiltered)
	case from.local.Cluster != n.local.Cluster:
		n.CountDrop(transport.DropWrongCluster)
	case !n.local.SupportsVersion(version):
		n.CountDrop(transport.DropVersion)
	default:
		n.Deliver(transport.Inbound{Source: from.address, Network: "hub", Version: version}, payload)
	}
}

func (n *HubNode) isClosed() bool {
	n.hub.mu.Lock()
	defer n.hub.mu.Unlock()
	return n.hub.nodes[n.address] != n
}

// Forget implements transport.Transport.
func (n *HubNode) Forget(netip.AddrPort) {}

// Info implements transport.Transport.
func (n *HubNode) Info() transport.Info {
	return transport.Info{
		Networks: []string{"hub"}, LocalAddr: n.address,
		DatagramBudget: 1160, MaxEnvelopeBytes: hubMaxBytes, Stats: n.Stats(),
	}
}

// Close implements transport.Transport.
func (n *HubNode) Close() error {
	n.closed.Do(func() {
		n.hub.mu.Lock()
		delete(n.hub.nodes, n.address)
		n.hub.mu.Unlock()
		n.Inbox.Close()
	})
	return nil
}

// Two nodes form a cluster over a transport of their own.
func Example() {
	ctx, hub := context.Background(), new(Hub)
	var seeds []string
	for _, id := range []string{"a", "b"} {
		node, err := hearsay.Start(ctx, hearsay.Config{NodeID: id, Cluster: "example", Transport: HubConfig{Hub: hub}, Seeds: seeds})
		if err != nil {
			log.Fatal(err)
		}
		defer node.Close()
		if err := node.WaitJoined(ctx); err != nil {
			log.Fatal(err)
		}
		_, ok := node.View().Get("a")
		fmt.Println(id, "sees a:", ok)
		seeds = append(seeds, node.LocalAddr().String())
	}
	// Output:
	// a sees a: true
	// b sees a: true
}
