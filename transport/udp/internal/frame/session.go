package frame

import (
	"container/list"
	"crypto/cipher"
	"slices"
	"time"
)

// peerSession is the state that a receiver keeps for one session of a sender.
type peerSession struct {
	id      sessionID
	seen    replayWindow
	ciphers []keyCipher // one, or two while the cluster changes its key
	// idleSweeps counts the sweeps since the last datagram, up to maxIdleSweeps.
	idleSweeps uint8
}

// keyCipher is the cipher of a session under a key that has opened one of its datagrams.
type keyCipher struct {
	key  *Key
	aead cipher.AEAD // nil while the session is idle
}

// cipher returns the cipher under key, or nil if that key has opened no datagram of the session.
func (s *peerSession) cipher(key *Key) *keyCipher {
	for i := range s.ciphers {
		if s.ciphers[i].key == key {
			return &s.ciphers[i]
		}
	}
	return nil
}

// addCipher stores the cipher under key. It removes the ciphers of keys that have
// left the ring.
func (s *peerSession) addCipher(key *Key, aead cipher.AEAD, ring *Ring) {
	s.ciphers = slices.DeleteFunc(s.ciphers, func(c keyCipher) bool { return !ring.contains(c.key) })
	s.ciphers = append(s.ciphers, keyCipher{key, aead})
}

// peerSessions holds a bounded number of sessions. A new one replaces the least
// recently used one. Only a sender that has a key can add a session. peerSessions
// is not safe for concurrent use.
type peerSessions struct {
	bound int
	byID  map[sessionID]*list.Element
	byUse list.List // of *peerSession, the most recently used first
}

func newPeerSessions(bound int) *peerSessions {
	return &peerSessions{bound: bound, byID: make(map[sessionID]*list.Element)}
}

// get returns a session and marks it as used, or returns nil. The datagram that
// names the session is not authenticated yet, so an attacker can keep a recorded
// session in memory. The bound limits the effect.
func (p *peerSessions) get(id sessionID) *peerSession {
	element := p.byID[id]
	if element == nil {
		return nil
	}
	p.byUse.MoveToFront(element)
	s := element.Value.(*peerSession)
	s.idleSweeps = 0
	return s
}

// add adds a session that get does not find.
func (p *peerSessions) add(id sessionID) *peerSession {
	if p.byUse.Len() >= p.bound {
		oldest := p.byUse.Remove(p.byUse.Back()).(*peerSession)
		delete(p.byID, oldest.id)
	}
	s := &peerSession{id: id}
	p.byID[id] = p.byUse.PushFront(s)
	return s
}

const (
	// sweepInterval is the least time between two sweeps.
	sweepInterval = time.Second / 2
	// maxIdleSweeps is the number of sweeps without a datagram at which a session loses its ciphers.
	maxIdleSweeps = 2
)

// sweep releases the ciphers of idle sessions. A cipher is most of a session's memory, and takes only
// microseconds to derive again, while most members of a large cluster send a datagram every few minutes. The replay window stays.
func (p *peerSessions) sweep() {
	for element := p.byUse.Front(); element != nil; element = element.Next() {
		s := element.Value.(*peerSession)
		if s.idleSweeps == maxIdleSweeps {
			return // all further sessions have been idle for longer
		}
		s.idleSweeps++
		if s.idleSweeps == maxIdleSweeps {
			for i := range s.ciphers {
				s.ciphers[i].aead = nil
			}
		}
	}
}
