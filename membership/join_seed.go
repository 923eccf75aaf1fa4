package membership

import (
	"net/netip"
	"slices"
	"time"
)

// This file has the bookkeeping for seeds, the addresses to which a node sends Join messages. join_seedcontact.go sends them.
//
// All nodes usually have the same list of seeds, so a seed may be the node itself, perhaps under an address that it does not know as
// its own. The node notices that when its Join "loops back": it receives its own message.

// seed is one address, and the state of the Joins to it.
type seed struct {
	// address is unique within a seedList.
	address netip.AddrPort
	// origin is how the node has learned the address.
	origin seedOrigin
	// identity says whether the address leads to this node itself.
	identity seedIdentity
	// isAnswered is true if the last Join was answered.
	isAnswered bool
	// network is the index in Config.Endpoints of the transport that Joins use. An address does not say which transport listens
	// there, so each unanswered Join moves on to the next.
	network int
	// key is the hash of the ID of the node that was last seen at the address, or 0.
	key uint64
	// sequence is the sequence number of the Joins, by which their answer is recognized. It is 0 before the first Join.
	sequence uint32
	// attempts counts the Joins since the last answer.
	attempts int
	// firstAt is when the first of these attempts was sent.
	firstAt Instant
	// lastAt is when the last Join was sent.
	lastAt Instant
	// dueAt is when the next Join is due. It is Never for an address of a JoinRequest that needs no further Join.
	dueAt Instant
	// hidRecord is true if the last Join omitted this node's record, because another process might be using its ID.
	hidRecord bool
	// skipsWarning suppresses the event SeedUnresponsive, which is emitted only once, and only for configured seeds.
	skipsWarning bool
}

// seedOrigin is how the node has learned of a seed.
type seedOrigin uint8

const (
	// seedConfigured is an address from Coordinator.SetSeeds.
	seedConfigured seedOrigin = iota
	// seedDiscovered is an address from which a member has sent a message, or at which one ran before this node restarted. Such
	// addresses let the node find the cluster when the configured seeds are gone.
	seedDiscovered
	// seedRequested is an address of a JoinRequest.
	seedRequested
)

// seedIdentity says whether a seed is this node itself. An answer from another node always resets it to seedOther.
type seedIdentity uint8

const (
	// seedOther means that nothing suggests that the seed is this node.
	seedOther seedIdentity = iota
	// seedLoopedBack means that the last Join has looped back. That is no proof yet: the network may have reflected a copy.
	seedLoopedBack
	// seedSelfByLoop means that a Join has looped back, and that no other node answered before the next Join was due.
	seedSelfByLoop
	// seedSelf means that the address is one of this node's endpoints.
	seedSelf
)

// configuredIdentity returns the identity of a seed before any Join.
func configuredIdentity(isOwnAddress bool) seedIdentity {
	if isOwnAddress {
		return seedSelf
	}
	return seedOther
}

// isSelf reports whether the seed counts as this node itself.
func (s *seed) isSelf() bool { return s.identity == seedSelf || s.identity == seedSelfByLoop }

// isRemembered reports whether the seed comes from seedList.remember, and no node has been seen there since.
func (s *seed) isRemembered() bool { return s.origin == seedDiscovered && s.key == 0 }

// loopsBack reports whether a Join has looped back since the last answer of another node.
func (s *seed) loopsBack() bool { return s.identity == seedLoopedBack || s.identity == seedSelfByLoop }

// noteLoopBack notes that this node has received its own last Join to the seed.
func (s *seed) noteLoopBack() {
	if s.isSelf() {
		s.attempts = 0 // the expected outcome, so the seed must not count as unresponsive
	}
	switch {
	case s.isAnswered:
		// Another node has answered the same Join, so this was only a copy.
	case s.isSelf():
		s.identity = seedSelfByLoop
	default:
		s.identity = seedLoopedBack
	}
}

// noteAnswer notes that the node with the key has answered a Join.
func (s *seed) noteAnswer(key uint64) {
	s.key = key
	s.identity = seedOther
	s.isAnswered = true
	s.attempts = 0
}

const maxDiscovered = 8

// seedList is the seeds of the node, or of one JoinRequest.
type seedList struct {
	// list has the seeds that set was given, in their order, and then the discovered seeds, oldest first.
	list []seed
	// nextDiscoveryAt is the earliest time at which discover adds another seed. It limits the Joins
	// that an attacker can direct to other hosts with forged source addresses.
	nextDiscoveryAt Instant
}

// set replaces all seeds. It skips unusable and repeated addresses. An address that was in the list before keeps its state.
func (l *seedList) set(now Instant, addresses []netip.AddrPort, isSelf func(netip.AddrPort) bool) {
	old := l.list
	l.list = make([]seed, 0, min(len(addresses), maxSeeds))
	for _, address := range addresses {
		address = netip.AddrPortFrom(address.Addr().Unmap(), address.Port())
		usable := address.IsValid() && address.Port() != 0 && !address.Addr().IsUnspecified()
		if !usable || len(l.list) == maxSeeds || seedIndex(l.list, address) >= 0 {
			continue
		}
		if i := seedIndex(old, address); i >= 0 {
			l.list = append(l.list, old[i])
			l.list[len(l.list)-1].origin = seedConfigured
			continue
		}
		l.list = append(l.list, seed{address: address, identity: configuredIdentity(isSelf(address)), dueAt: now})
	}
}

// reviewOwn decides again which seeds are this node, after its endpoints have changed. Another node may now have its old address.
func (l *seedList) reviewOwn(isSelf func(netip.AddrPort) bool) {
	for i := range l.list {
		s := &l.list[i]
		staysOwn := s.loopsBack() && s.address.Addr().IsLoopback() // 127.0.0.1 cannot move to another host
		if !staysOwn {
			s.identity = configuredIdentity(isSelf(s.address))
		}
	}
}

// stagger makes the first Join to one seed due now, and to all others after delay. first, modulo the length, is the index of that
// seed. A node then usually needs only one connection, and a random first spreads the joining nodes over the seeds.
func (l *seedList) stagger(now Instant, first int, delay time.Duration) {
	for i := range l.list {
		if s := &l.list[(first+i)%len(l.list)]; s.attempts == 0 && !s.isAnswered {
			s.dueAt = now.Add(time.Duration(min(i, 1)) * delay)
		}
	}
}

// endStagger makes the first Join to every seed due now.
func (l *seedList) endStagger(now Instant) { l.stagger(now, 0, 0) }

// discover adds the address from which the node with the key has sent a message. It replaces an earlier discovered address of that
// node, or else, if there are too many, the oldest. Further calls are ignored for the length of pause.
func (l *seedList) discover(now Instant, key uint64, address netip.AddrPort, network int, pause time.Duration) {
	if now < l.nextDiscoveryAt || seedIndex(l.list, address) >= 0 {
		return
	}
	replaced, count := -1, 0
	for i := range l.list {
		if s := &l.list[i]; s.origin == seedDiscovered {
			count++
			if replaced < 0 || s.key == key {
				replaced = i
			}
		}
	}
	hasMoved := replaced >= 0 && l.list[replaced].key == key
	if hasMoved || count == maxDiscovered {
		l.list = slices.Delete(l.list, replaced, replaced+1)
	}
	l.nextDiscoveryAt = now.Add(pause)
	l.list = append(l.list, seed{key: key, address: address, network: network, dueAt: now, origin: seedDiscovered, skipsWarning: true})
}

// remember adds the addresses of an ended JoinRequest as discovered seeds, as far as there is room.
func (l *seedList) remember(now Instant, earlier []seed) {
	count := countFunc(l.list, func(s seed) bool { return s.origin == seedDiscovered })
	for _, s := range earlier {
		if count < maxDiscovered && !s.isSelf() && seedIndex(l.list, s.address) < 0 {
			l.list = append(l.list, seed{address: s.address, network: s.network, dueAt: now, origin: seedDiscovered, skipsWarning: true})
			count++
		}
	}
}

func (l *seedList) addresses() []netip.AddrPort {
	addresses := make([]netip.AddrPort, len(l.list))
	for i := range l.list {
		addresses[i] = l.list[i].address
	}
	return addresses
}

// seedIndex returns the index of the seed with the address, or -1.
func seedIndex(seeds []seed, address netip.AddrPort) int {
	return slices.IndexFunc(seeds, func(s seed) bool { return s.address == address })
}

// remoteCount returns the number of seeds that are not this node.
func (l *seedList) remoteCount() int {
	return countFunc(l.list, func(s seed) bool { return !s.isSelf() })
}
