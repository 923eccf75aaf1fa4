package memory

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
)

// Network carries envelopes between the transports that are open on it. It has
// no goroutine and no clock: envelopes arrive during Advance only. Its methods
// are safe for concurrent use. They are deterministic if they are called in a
// fixed order.
type Network struct {
	config NetworkConfig
	names  []string // Info.Networks of all nodes

	// advancing is held during a whole Advance, so that concurrent calls do not
	// mix their arrivals. It is locked before mu.
	advancing sync.Mutex

	mu       sync.Mutex
	now      time.Duration
	sequence uint64
	arrivals arrivals
	held     []entry
	pool     pool
	topology topology
	nodes    map[netip.AddrPort]*Transport
	opened   map[netip.AddrPort]uint64 // how often each address was opened
	assigned uint32                    // number of addresses assigned so far
	tap      func(from, to netip.AddrPort, payload []byte)
	stats    NetworkStats
}

// NetworkStats are the counters of a network. Sent + Duplicated + Injected
// equals Lost + Blocked + Unanswered + Delivered + the envelopes in flight.
type NetworkStats struct {
	// Sent counts the envelopes that Send accepted.
	Sent uint64
	// Duplicated counts the additional copies that links made.
	Duplicated uint64
	// Injected counts the calls of Inject.
	Injected uint64
	// Lost counts the envelopes that links lost.
	Lost uint64
	// Blocked counts the envelopes that a cut or a partition stopped.
	Blocked uint64
	// Unanswered counts the envelopes that arrived at an address without a
	// node.
	Unanswered uint64
	// Delivered counts the envelopes that reached a node. The node may have
	// dropped them.
	Delivered uint64
}

// NewNetwork returns an empty network at time 0, or the problems of config.
func NewNetwork(config NetworkConfig) (*Network, error) {
	if err := config.Validate(); err != nil {
		return nil, fmt.Errorf("memory: %w", err)
	}
	config = config.withDefaults()
	return &Network{
		config:   config,
		names:    []string{config.Name},
		topology: newTopology(config.Link),
		pool:     newPool(),
		nodes:    make(map[netip.AddrPort]*Transport),
		opened:   make(map[netip.AddrPort]uint64),
	}, nil
}

// Advance sets the network's time to now, a duration since the start, and
// delivers all envelopes and notices that are due. It returns their number.
// Envelopes are delivered in the order of their arrival times, or in the order
// of sending if the times are equal. Advance decodes the envelopes on the
// caller's goroutine. If now is in the past, the network's time does not
// change.
//
// Envelopes that are sent during Advance arrive at the next call at the
// earliest. Otherwise nodes that answer at once, on a network without latency,
// would keep Advance from returning.
func (n *Network) Advance(now time.Duration) int {
	n.advancing.Lock()
	defer n.advancing.Unlock()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.now = max(n.now, now)
	arrived, end := 0, n.sequence
	for len(n.arrivals) > 0 && n.arrivals[0].due <= n.now && n.arrivals[0].sequence < end {
		n.deliver(n.arrivals.pop().packet)
		arrived++
	}
	if arrived > 0 {
		n.pool.spare.Age()
	}
	return arrived
}

// deliver passes p to the node at its address. It releases the lock while the
// node decodes.
func (n *Network) deliver(p *packet) {
	if p.origin != nil && p.notice == transport.NoticeNone {
		p.origin.inFlight--
	}
	node := n.nodes[p.to]
	switch {
	case p.notice != transport.NoticeNone:
		// Only the transport that sent the envelope receives the notice, and
		// not a later transport at the same address.
		if node == nil || node != p.origin {
			break
		}
		n.unlocked(func() { node.notify(p) })
	case node == nil:
		n.stats.Unanswered++
		if n.config.ReportUnreachable {
			n.sendNotice(p, transport.NoticeUnreachable, "")
		}
	case n.config.VerifyIdentities && p.expectedID != "" && p.expectedID != node.local.NodeID:
		n.stats.Delivered++
		n.sendNotice(p, transport.NoticeWrongIdentity, node.local.NodeID)
	default:
		n.stats.Delivered++
		n.unlocked(func() { node.receive(p) })
	}
	n.pool.put(p)
}

func (n *Network) unlocked(work func()) {
	n.mu.Unlock()
	defer n.mu.Lock()
	work()
}

// sendNotice sends a notice about p back to its sender. identity is the ID of
// the node that answered, if any.
func (n *Network) sendNotice(p *packet, notice transport.Notice, identity string) {
	if p.origin == nil {
		return
	}
	back := direction{from: p.to, to: p.from}
	link := n.topology.link(back)
	if n.topology.isBlocked(back) || draw(link.Loss, p.origin.rng) {
		return
	}
	reply := n.pool.get()
	reply.direction, reply.origin = back, p.origin
	reply.notice, reply.identity = notice, identity
	n.schedule(reply, link, p.origin.rng)
}

// send schedules p, which t has filled, or drops it as the link demands. The
// lock is held.
func (n *Network) send(t *Transport, p *packet) {
	n.stats.Sent++
	if n.tap != nil {
		n.tap(p.from, p.to, p.bytes)
	}
	link := n.topology.link(p.direction)
	switch {
	case n.topology.isBlocked(p.direction):
		n.stats.Blocked++
		n.pool.put(p)
		return
	case draw(link.Loss, t.rng):
		n.stats.Lost++
		n.pool.put(p)
		return
	}
	if draw(link.Duplicate, t.rng) {
		n.stats.Duplicated++
		duplicate := n.pool.get()
		bytes := append(duplicate.bytes[:0], p.bytes...)
		*duplicate = *p
		duplicate.bytes = bytes
		t.inFlight++
		n.schedule(duplicate, link, t.rng)
	}
	t.inFlight++
	n.schedule(p, link, t.rng)
}

// schedule adds p to the arrivals, or holds it.
func (n *Network) schedule(p *packet, link Link, rng *rand.Rand) {
	e := entry{due: n.now + link.drawDelay(rng), sequence: n.sequence, packet: p}
	n.sequence++
	if n.topology.isHeld(p.direction) {
		n.held = append(n.held, e)
		return
	}
	n.arrivals.push(e)
}

// draw reports true with the given probability. It takes no random number if
// the probability is 0.
func draw(probability float64, rng *rand.Rand) bool {
	return probability > 0 && rng.Float64() < probability
}

// Next returns the time at which the next envelope or notice arrives, and
// whether there is one. The time may be in the past.
func (n *Network) Next() (due time.Duration, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.arrivals) == 0 {
		return 0, false
	}
	return n.arrivals[0].due, true
}

// Now returns the network's time.
func (n *Network) Now() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.now
}

// Stats returns the counters.
func (n *Network) Stats() NetworkStats {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.stats
}

// Tap makes the network call observe with each envelope that Send accepts,
// before a link can lose it. Tests use it to inspect envelopes and to copy them
// for Inject. payload is valid during the call only. observe must not call the
// network or Send. Tap(nil) removes the callback.
func (n *Network) Tap(observe func(from, to netip.AddrPort, payload []byte)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.tap = observe
}

// Inject sends any bytes from any address, like an attacker that forges or
// replays datagrams. They arrive after delay; links, cuts and holds do not
// affect them. payload belongs to the caller again when Inject returns.
func (n *Network) Inject(from, to netip.AddrPort, cluster string, version uint8, payload []byte, delay time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stats.Injected++
	p := n.pool.get()
	p.direction = direction{from: from, to: to}
	p.cluster, p.version, p.bytes = cluster, version, append(p.bytes[:0], payload...)
	n.arrivals.push(entry{due: n.now + max(delay, 0), sequence: n.sequence, packet: p})
	n.sequence++
}

// attach opens t at address, or at the next free address if that is the zero
// value.
func (n *Network) attach(t *Transport, address netip.AddrPort) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if address.IsValid() {
		address = netip.AddrPortFrom(address.Addr().Unmap(), address.Port())
		if n.nodes[address] != nil {
			return fmt.Errorf("%w: %v: close the node that is open there, or choose another Address", ErrAddressInUse, address)
		}
	} else {
		address = n.assign()
	}
	t.address = address
	t.rng = rand.New(rand.NewPCG(n.config.Seed, randomStream(address, n.opened[address])))
	n.opened[address]++
	n.nodes[address] = t
	return nil
}

// assign returns the next address of 10.0.0.0/8 that is free.
func (n *Network) assign() netip.AddrPort {
	for {
		n.assigned++
		i := n.assigned
		address := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}), DefaultPort)
		if n.nodes[address] == nil {
			return address
		}
	}
}

// randomStream returns the number of the random stream for a transport at
// address. opened is the number of earlier transports at the address.
func randomStream(address netip.AddrPort, opened uint64) uint64 {
	hash := fnv.New64a()
	text, _ := address.MarshalBinary() // cannot fail
	hash.Write(text)
	return hash.Sum64() ^ opened*0x9e3779b97f4a7c15
}

func (n *Network) detach(t *Transport) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.nodes[t.address] == t {
		delete(n.nodes, t.address)
	}
}
