package membership

import "github.com/hearsay-gossip/hearsay/internal/records"

// maxSuccessors is how many successors a node sends updates to in turn: the next member
// on the ring, and two more in case that one is unreachable or has the update.
const maxSuccessors = 3

// successors are the live members that follow this node on the ring of all keys. Members
// that share no network with this node are left out, and those that may not exist.
//
// Random peers alone leave out a fraction e⁻ᵏ of all members after k sends by each
// node. To reach the last of n members takes ln n sends and luck. By then nearly every
// member has the update, also the one before a member that was left out. So one send of
// each gossip round goes to a successor, and dissemination ends with the first round.
// (Karp et al. 2000 end it by pull requests, which cost a round trip, and traffic in
// quiet times.)
//
// Probes have the same problem: if each of n members probes a random one per period, a
// fraction e⁻ᵏ is not probed for k periods. A member that its predecessor probes in
// every second period waits two periods at most.
type successors struct {
	keys []uint64
	// isKnown: keys matches the live members. isDoubtful: it was made after doubtAt.
	isKnown, isDoubtful bool
	// turn counts the updates that were sent to successors.
	turn int
	// isProbeTurn: the last regular probe went to a successor.
	isProbeTurn bool
}

// successorKeys returns the keys of this node's successors, the next one first.
func (c *broadcaster) successorKeys() []uint64 {
	s := &c.successors
	if c.keepsToPartners() {
		s.isKnown, s.keys = false, s.keys[:0]
		for _, e := range c.partnerList() {
			s.keys = addSuccessor(s.keys, c.key, e.Key())
		}
	} else if isDoubtful := c.now >= c.doubtAt; !s.isKnown || isDoubtful != s.isDoubtful {
		s.isKnown, s.isDoubtful = true, isDoubtful
		s.keys = s.keys[:0]
		for _, e := range c.table.Peers() {
			isNear := len(s.keys) < maxSuccessors || e.Key()-c.key < s.keys[maxSuccessors-1]-c.key
			if isNear && c.isDirect(e) && !c.mayBeInvented(e) {
				s.keys = addSuccessor(s.keys, c.key, e.Key())
			}
		}
	}
	return s.keys
}

// noteExists notes that this node has heard a member for the first time. Until then, the member was
// left out if successors are in doubt.
func (c *broadcaster) noteExists(e *records.Entry) {
	c.placePartner(e)
	if s := &c.successors; s.isKnown && s.isDoubtful && c.isDirect(e) {
		s.keys = addSuccessor(s.keys, c.key, e.Key())
	}
}

// nextSuccessor returns one of this node's successors, in turn, or nil.
func (c *broadcaster) nextSuccessor() *records.Entry {
	keys := c.successorKeys()
	if len(keys) == 0 {
		return nil
	}
	key := keys[c.successors.turn%len(keys)]
	c.successors.turn++
	return c.member(key)
}

// successorToProbe returns the next successor that is not accused, or nil. Confirmers
// probe accused members.
func (c *broadcaster) successorToProbe() *records.Entry {
	for _, key := range c.successorKeys() {
		if e := c.member(key); e != nil && !e.Accused() && !c.quarantine.has(e) {
			return e
		}
	}
	return nil
}

// addSuccessor adds a candidate to the keys that follow a key on the ring. dst is
// in order, the next key first, and keeps at most maxSuccessors keys.
func addSuccessor(dst []uint64, key, candidate uint64) []uint64 {
	// Unsigned subtraction wraps around the ring.
	away, at := candidate-key, len(dst)
	for at > 0 && away < dst[at-1]-key {
		at--
	}
	if at == maxSuccessors {
		return dst
	}
	if len(dst) < maxSuccessors {
		dst = append(dst, 0)
	}
	copy(dst[at+1:], dst[at:])
	dst[at] = candidate
	return dst
}
