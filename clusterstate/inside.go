package clusterstate

import (
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/inside"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
)

// privatePart is the part of a Store that other packages of this module use.
type privatePart = private.Part[inside.Store]

// insideStore implements inside.Store.
type insideStore struct{ typedStore }

func privatePartOf(s *Store) privatePart {
	return private.New[inside.Store](insideStore{typedStore{s}})
}

// Fingerprint implements inside.Store.
func (s insideStore) Fingerprint() (fingerprint uint64, isOpen bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ledger.Fingerprint(), s.ended == nil
}
