package tcp

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
	"github.com/hearsay-gossip/hearsay/transport/internal/mismatch"
)

const (
	// The pause before a dial back is dialBackPause, and dialBackShare times the duration of the last successful one. So a
	// node that is busy with handshakes adds few.
	dialBackPause = 2 * time.Second
	dialBackShare = 30
	// closedAfter is the number of failures in a row after which a peer is reported.
	closedAfter = 2
)

// dialBacks tries, one after the other, the addresses that peers have claimed. A node whose proxy has failed, or whose firewall
// lets nothing in, works over its own connections. Nobody would notice that until another member needs one.
type dialBacks struct {
	mu sync.Mutex
	// waiting has the connections whose address is untried or has failed. A goroutine runs while isRunning.
	waiting   []*connection
	isRunning bool
}

// dialBack adds an accepted connection with a granted claim.
func (n *network) dialBack(c *connection) {
	b := &n.dialBacks
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = append(slices.DeleteFunc(b.waiting, (*connection).needsNoDialBack), c)
	if !b.isRunning {
		b.isRunning = n.Go(n.runDialBacks)
	}
}

// needsNoDialBack needs the lock of dialBacks.
func (c *connection) needsNoDialBack() bool { return c.isDialledBack || c.Err() != nil }

// next returns the connection whose turn it is. After nil, the goroutine must end.
func (b *dialBacks) next() *connection {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = slices.DeleteFunc(b.waiting, (*connection).needsNoDialBack)
	if len(b.waiting) == 0 {
		b.waiting, b.isRunning = nil, false
		return nil
	}
	c := b.waiting[0]
	b.waiting = append(slices.Delete(b.waiting, 0, 1), c)
	return c
}

func (n *network) runDialBacks() {
	for took := time.Duration(0); n.sleep(dialBackPause + dialBackShare*took); {
		c, began := n.dialBacks.next(), time.Now()
		if c == nil {
			return
		}
		took = 0
		if n.tryAddress(c) {
			took = time.Since(began)
		}
	}
}

// tryAddress reports whether a dial to the peer succeeds. A failure counts only if the peer answers a ping meanwhile,
// because a crash is for the failure detector.
func (n *network) tryAddress(c *connection) bool {
	address, _ := c.inMesh.PeerAddress()
	heard := c.main.raw.heard.Load()
	_ = c.main.send(framePing, nil) // an error ends the connection, and so the dial
	ctx, cancel := context.WithTimeout(c.main.open, n.config.DialTimeout)
	defer cancel()
	d, err := n.dialSocket(ctx, address, n.newHello(flagDialBack, 0))
	if err == nil {
		d.socket.end(errGoodbye)
	}
	isClosed := err != nil && n.Classify(err) != mesh.FailureBusy && n.sleep(silenceLimit) && c.main.raw.heard.Load() != heard

	n.dialBacks.mu.Lock()
	defer n.dialBacks.mu.Unlock()
	c.isDialledBack = err == nil
	if !isClosed {
		c.failedDialBacks = 0
	} else {
		c.failedDialBacks++
		if c.failedDialBacks == closedAfter {
			n.mismatches.Report(cannotBeDialled, address, err)
		}
	}
	return err == nil
}

// problems returns the problem of the peers that cannot be dialled, if there are any.
func (b *dialBacks) problems() []transport.Problem {
	b.mu.Lock()
	defer b.mu.Unlock()
	var peers []netip.AddrPort
	for _, c := range b.waiting {
		if address, _ := c.inMesh.PeerAddress(); c.failedDialBacks >= closedAfter && c.Err() == nil && len(peers) < mismatch.MaxPeers {
			peers = append(peers, address)
		}
	}
	if len(peers) == 0 {
		return nil
	}
	return []transport.Problem{{
		Kind: transport.ProblemUnreachable, Text: cannotBeDialled, Peers: peers,
		PeerText: "works only over TCP connections that it has opened, and accepts none at its advertised address",
		Remedy:   "open that port for incoming connections in its firewall, and check that its proxy runs",
	}}
}
