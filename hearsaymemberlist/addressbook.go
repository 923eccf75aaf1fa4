package hearsaymemberlist

import (
	"cmp"
	"crypto/sha256"
	"iter"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hearsay-gossip/hearsay"
)

// addressBook has what admission needs to know about each datagram. It is safe for concurrent use.
type addressBook struct {
	mu           sync.Mutex
	known        map[digest]bool // the members of hearsay's view, live or gone
	uses         map[netip.AddrPort]*addressUse
	barredUntil  deadlines // the nodes of a refused Join
	invitedUntil deadlines // those of an admitted one
}

// addressUse counts the members that have an address.
type addressUse struct {
	running   int
	dead      int       // only those with the bridge
	changedAt time.Time // the last change of one of them
	openUntil time.Time // until then, the address is not abandoned
}

// deadlines has the end of a time for some addresses.
type deadlines map[netip.AddrPort]time.Time

// start starts the time for the addresses of nodes, and removes those whose time is over.
func (d deadlines) start(nodes []*memberlist.Node, length time.Duration) {
	now := time.Now()
	maps.DeleteFunc(d, func(_ netip.AddrPort, end time.Time) bool { return now.After(end) })
	for _, n := range nodes {
		d[addressOf(n)] = now.Add(length)
	}
}

// digest stands for a node ID where nothing is encrypted.
type digest [8]byte

func digestOf(id string) digest {
	sum := sha256.Sum256([]byte(id))
	return digest(sum[:])
}

func newAddressBook() addressBook {
	return addressBook{known: map[digest]bool{}, uses: map[netip.AddrPort]*addressUse{}, barredUntil: deadlines{}, invitedUntil: deadlines{}}
}

// follow keeps the book up to date. The roster cannot do that, because a delegate may block it.
func (b *addressBook) follow(views iter.Seq[*hearsay.View]) {
	var last *hearsay.View
	for view := range views {
		for before, after := range view.Changes(last) {
			b.update(before, after)
		}
		last = view
	}
}

// update handles the change of one member.
func (b *addressBook) update(before, after hearsay.Member) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.count(after, +1)
	b.count(before, -1)
	if after.Status == hearsay.StatusUnknown {
		delete(b.known, digestOf(after.ID))
	} else {
		b.known[digestOf(after.ID)] = true
	}
}

// count adds a member to the uses of its addresses, or subtracts it.
func (b *addressBook) count(m hearsay.Member, step int) {
	_, hasBridge := m.Service(serviceName)
	for _, endpoint := range m.Endpoints {
		use := cmp.Or(b.uses[endpoint.Address], &addressUse{})
		use.changedAt = time.Now()
		switch {
		case m.Status.Live() || m.Returning:
			use.running += step
		case m.Status == hearsay.StatusDead && hasBridge:
			use.dead += step
		}
		if use.running == 0 && use.dead == 0 {
			delete(b.uses, endpoint.Address)
		} else {
			b.uses[endpoint.Address] = use
		}
	}
}

// knows reports whether a node is a member or has been one.
func (b *addressBook) knows(node digest) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.known[node]
}

// has reports whether a running or dead member has an address.
func (b *addressBook) has(address netip.AddrPort) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.uses[address] != nil
}

// abandonedFor reports whether an address is abandoned, and for how long: only dead members have it, and it is not open.
func (b *addressBook) abandonedFor(address netip.AddrPort) (time.Duration, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	use := b.uses[address]
	if use == nil || use.running > 0 || time.Now().Before(use.openUntil) {
		return 0, false
	}
	return time.Since(use.changedAt), true
}

// open keeps the address of a dead member from counting as abandoned, for at least some time.
func (b *addressBook) open(address netip.AddrPort, length time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	use := b.uses[address]
	if use == nil || use.running > 0 {
		return
	}
	if until := time.Now().Add(length); until.After(use.openUntil) {
		use.openUntil = until
	}
}

// invite notes for some time that an admitted Join has named nodes.
func (b *addressBook) invite(nodes []*memberlist.Node, length time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.invitedUntil.start(nodes, length)
}

func (b *addressBook) isInvited(address netip.AddrPort) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Now().Before(b.invitedUntil[address])
}

// bar bars the addresses of nodes for some time.
func (b *addressBook) bar(nodes []*memberlist.Node, length time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.barredUntil.start(nodes, length)
}

// unbar ends the bar on an address, whose node has been admitted after all.
func (b *addressBook) unbar(address netip.AddrPort) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.barredUntil, address)
}

// isBarred reports whether an address is barred. That of a running member never is: hearsay would declare it dead.
func (b *addressBook) isBarred(address netip.AddrPort) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if use := b.uses[address]; use != nil && use.running > 0 {
		return false
	}
	return time.Now().Before(b.barredUntil[address])
}
