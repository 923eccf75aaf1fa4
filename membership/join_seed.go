package membership

import "net/netip"

// seed is an address that the node contacts to join.
type seed struct {
	address  netip.AddrPort
	origin   seedOrigin
	identity seedIdentity
	progress seedProgress
	// network is the index in Config.Endpoints of the network for the next Join. The
	// seed's address does not identify its network, so the node tries one after
	// another.
	network int
	// key is the key of the node that answered last, or 0.
	key uint64
	// sequence is the sequence of the last Join. attempts counts the Joins since the
	// last answer. They were sent from firstAt to lastAt, and the next one is due at
	// dueAt.
	sequence               uint32
	attempts               int
	firstAt, lastAt, dueAt Instant
	// isAnonymous: the last Join hid the node's record.
	isAnonymous bool
	// isReported: SeedUnresponsive was emitted, or is not wanted.
	isReported bool
}

// seedOrigin is how the node has learned of a seed.
type seedOrigin uint8

const (
	seedConfigured seedOrigin = iota
	// seedDiscovered: a member has answered a probe there or ran there before a restart, or the node received
	// an envelope from there while it had not joined.
	seedDiscovered
	// seedRequested: the seed belongs to a JoinRequest.
	seedRequested
)

// seedIdentity is who runs at a seed's address. An answer of another node always leads back to seedOther.
type seedIdentity uint8

const (
	seedOther seedIdentity = iota
	// seedEchoes: the last Join came back to this node. Either the address is this node's own, or the network
	// returned the packet. Without an answer until the next Join is due, seedSelfEchoes follows.
	seedEchoes
	// seedSelfEchoes: the address counts as this node's own, and a Join has come back from it.
	seedSelfEchoes
	// seedSelf: the address is one of this node's endpoints.
	seedSelf
)

// seedProgress is what has become of the last Join to a seed.
type seedProgress uint8

const (
	seedUnasked seedProgress = iota
	seedAsked
	seedAnswered
)

// configuredIdentity returns the identity of a seed before any Join.
func configuredIdentity(isOwnAddress bool) seedIdentity {
	if isOwnAddress {
		return seedSelf
	}
	return seedOther
}

func (s *seed) isSelf() bool { return s.identity == seedSelf || s.identity == seedSelfEchoes }
func (s *seed) echoes() bool { return s.identity == seedEchoes || s.identity == seedSelfEchoes }

// noteEcho notes that the last Join has come back to this node.
func (s *seed) noteEcho() {
	if s.isSelf() {
		s.attempts = 0 // it is not silent
	}
	switch {
	case s.progress == seedAnswered:
	case s.isSelf():
		s.identity = seedSelfEchoes
	default:
		s.identity = seedEchoes
	}
}

// noteAnswer notes that the node with a key has answered a Join.
func (s *seed) noteAnswer(key uint64) {
	s.key, s.identity, s.progress, s.attempts = key, seedOther, seedAnswered, 0
}
