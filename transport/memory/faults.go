package memory

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"
)

// SetLink sets the link from one node to another for envelopes that are sent
// from now on. The zero address stands for any node. If several settings match,
// the most specific one applies: sender and receiver, then sender, then
// receiver, then any to any, then ChooseLinks, then NetworkConfig.Link.
func (n *Network) SetLink(from, to netip.AddrPort, link Link) error {
	if err := link.Validate(); err != nil {
		return fmt.Errorf("memory: %w", err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.topology.links[direction{from, to}] = link
	return nil
}

// ResetLink removes the SetLink with the same two addresses.
func (n *Network) ResetLink(from, to netip.AddrPort) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.topology.links, direction{from, to})
}

// ChooseLinks makes the network ask choose for the link of each envelope that no
// SetLink matches, for example to put the nodes into distant regions. choose
// returns a valid link, or false for NetworkConfig.Link. It must not call the
// network or Send. ChooseLinks(nil) removes the callback.
func (n *Network) ChooseLinks(choose func(from, to netip.AddrPort) (Link, bool)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.topology.choose = choose
}

// Cut stops envelopes from one node to another, in this direction only. The
// zero address stands for any node. Envelopes in flight still arrive.
func (n *Network) Cut(from, to netip.AddrPort) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.topology.cuts[direction{from, to}] = struct{}{}
}

// Restore removes the Cut with the same two addresses.
func (n *Network) Restore(from, to netip.AddrPort) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.topology.cuts, direction{from, to})
}

// Partition splits the network into groups that cannot reach each other. All
// nodes outside the given groups form one more group. The partition replaces an
// earlier one and does not change the cuts. Envelopes in flight still arrive.
func (n *Network) Partition(groups ...[]netip.AddrPort) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.topology.group = make(map[netip.AddrPort]int)
	for i, group := range groups {
		for _, address := range group {
			n.topology.group[address] = i + 1
		}
	}
}

// Travel draws what would happen to an envelope that is sent now from one node to another: its travel
// time, or ok = false if the link loses it, or a cut or the partition stops it. Simulated services use
// it for messages of their own.
func (n *Network) Travel(from, to netip.AddrPort, rng *rand.Rand) (delay time.Duration, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	d := direction{from, to}
	link := n.topology.link(d)
	if n.topology.isBlocked(d) || draw(link.Loss, rng) {
		return 0, false
	}
	return link.drawDelay(rng), true
}

// Heal removes the partition and all cuts.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.topology.group = nil
	clear(n.topology.cuts)
}

// Hold delays envelopes from one node to another until Release, like a router
// that pauses. The zero address stands for any node. Held envelopes count
// against the sender's QueueEnvelopes.
func (n *Network) Hold(from, to netip.AddrPort) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.topology.holds[direction{from, to}] = struct{}{}
}

// Release removes the Hold with the same two addresses. Envelopes that no other
// Hold matches arrive at their original time. If that has passed, they arrive
// at the next Advance, in the order of sending.
func (n *Network) Release(from, to netip.AddrPort) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.topology.holds, direction{from, to})
	kept := n.held[:0]
	for _, e := range n.held {
		if n.topology.isHeld(e.packet.direction) {
			kept = append(kept, e)
			continue
		}
		e.due = max(e.due, n.now)
		n.arrivals.push(e)
	}
	clear(n.held[len(kept):])
	n.held = kept
}
