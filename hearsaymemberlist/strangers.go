package hearsaymemberlist

import (
	"net/netip"
	"sync"

	"github.com/hashicorp/memberlist"
	"github.com/hearsay-gossip/hearsay"
)

// strangers are the admitted nodes with hearsay that the original has heard of lately, in the mode Both. This node's
// hearsay may still have to meet them. The type is safe for concurrent use.
type strangers struct {
	mu      sync.Mutex
	peers   map[string]member       // by ID
	joins   int                     // the calls of Join that run
	namedBy map[string]*exchange    // by ID, while a Join runs
	senders map[netip.AddrPort]bool // of datagrams, while a Join runs
	hasMet  bool                    // the meeting of an exchange is over, while a Join runs
}

// exchange is the part of a Join with one address. Each can lead to another cluster, and so needs its own meeting.
type exchange struct {
	isMet bool
}

// meeting is a Join of hearsay with some strangers of one cluster.
type meeting struct {
	peers    []member
	exchange *exchange // nil if no Join of this node has named them
}

// maxMet is the number of strangers in a meeting. Any one of them leads to its whole cluster.
const maxMet = 3

// maxSenders limits the senders that a Join remembers. A further one counts from its next datagram.
const maxSenders = 1024

func newStrangers() strangers {
	return strangers{
		peers:   map[string]member{},
		namedBy: map[string]*exchange{},
		senders: map[netip.AddrPort]bool{},
	}
}

func (s *strangers) add(peer member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.peers[peer.id] = peer
}

func (s *strangers) beginJoin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.joins++
}

func (s *strangers) endJoin() (wasLast bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.joins--
	if s.joins == 0 {
		clear(s.namedBy)
		clear(s.senders)
		s.hasMet = false
	}
	return s.joins == 0
}

// isJoining reports whether a call of Join runs.
func (s *strangers) isJoining() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.joins > 0
}

// awaitsFirstMeeting reports whether a call of Join runs that has had no meeting yet.
func (s *strangers) awaitsFirstMeeting() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.joins > 0 && !s.hasMet
}

// noteExchange notes the nodes that the other side of a Join has named.
func (s *strangers) noteExchange(peers []*memberlist.Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.joins == 0 {
		return
	}
	e := &exchange{}
	for _, peer := range peers {
		s.namedBy[idOf(peer.Name, addressOf(peer))] = e
	}
}

// noteSender notes a datagram. One from the other side of a Join can overtake that side's answer on the stream.
func (s *strangers) noteSender(from netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.joins > 0 && len(s.senders) < maxSenders {
		s.senders[from] = true
	}
}

func (s *strangers) hasSent(address netip.AddrPort) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.senders[address]
}

// plan forgets the strangers that need no meeting. If meetings are due, it returns one for each exchange.
func (s *strangers) plan(node *hearsay.Node, isDue bool) map[*exchange]*meeting {
	view := node.View()
	s.mu.Lock()
	defer s.mu.Unlock()
	meetings := map[*exchange]*meeting{}
	isJoining := s.joins > 0
	for id, peer := range s.peers {
		known, isKnown := view.Get(id)
		named := s.namedBy[id]
		planned := meetings[named]
		// The other node of a Join can be in the view before its state and its members are.
		mayBeIncomplete := isJoining && planned == nil && (named == nil || !named.isMet)
		switch {
		case isPresent(known) && !mayBeIncomplete:
			delete(s.peers, id)
		case isKnown && !isDue && !isJoining: // hearsay looks for its dead by itself
			delete(s.peers, id)
		case !isDue:
		case planned == nil || len(planned.peers) < maxMet:
			if planned == nil {
				planned = &meeting{exchange: named}
				meetings[named] = planned
			}
			planned.peers = append(planned.peers, peer)
		}
	}
	return meetings
}

// remove forgets the strangers of a meeting that is over.
func (s *strangers) remove(held *meeting) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, peer := range held.peers {
		delete(s.peers, peer.id)
	}
	if held.exchange != nil {
		held.exchange.isMet = true
		s.hasMet = s.joins > 0
	}
}
