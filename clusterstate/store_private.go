package clusterstate

import (
	"context"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/inside"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

// This file has what other packages of this module need from a Store beyond its public methods: the admin API's access, the
// agent's memory limit, and hooks for clusterstatetest and lawtest. They call private.Of(store), which returns an
// inside.Store.

// privatePart is embedded in Store, where private.Of finds it.
type privatePart = private.Part[inside.Store]

// privateOptions is embedded in Config.
type privateOptions = private.Part[inside.Options]

// insideStore implements inside.Store.
type insideStore struct{ typedStore }

func privatePartOf(s *Store) privatePart {
	return private.New[inside.Store](insideStore{typedStore{s}})
}

// Fingerprint implements inside.Store.
func (s insideStore) Fingerprint() (fingerprint uint64, isOpen bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ledger.Fingerprint(), s.closedErr == nil
}

// WaitUntilKept implements inside.Store.
func (s insideStore) WaitUntilKept(ctx context.Context, members int) error {
	return s.waitUntilKept(ctx, members)
}

// PreferMemory implements inside.Store.
func (s insideStore) PreferMemory(bytes int, onTooLarge func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.preferredLimit = &preferredLimit{bytes, onTooLarge}
	s.applyPreferredLimit()
}

// preferredLimit is a request to lower Config.Memory. It waits until the store is loaded, because the limit must not fall
// below the size of the existing state.
type preferredLimit struct {
	// bytes is the new limit.
	bytes int
	// onTooLarge is called in a new goroutine if the state does not fit. The old limit then stays.
	onTooLarge func()
}

// fits reports whether a state of the given bytes fits. It has a margin because concurrent writes take a full state
// slightly above its limit.
func (p *preferredLimit) fits(memory int) bool { return memory <= p.bytes+p.bytes/64 }

// applyPreferredLimit decides a waiting request if the store is loaded. The caller holds s.mu.
func (s *Store) applyPreferredLimit() {
	preferred := s.preferredLimit
	if preferred == nil || !s.ledger.IsLoaded {
		return
	}
	s.preferredLimit = nil
	if !preferred.fits(s.ledger.LastingMemory()) {
		s.node.Go(preferred.onTooLarge)
		return
	}
	s.config.Memory = preferred.bytes
	s.ledger.SetLimit(preferred.bytes)
}

// detached returns a store without a node, which reads and writes l. Its closedErr is set so that it replicates nothing,
// while its closingErr is nil so that it accepts writes.
func detached(l *ledger.Ledger, now func() time.Time) *Store {
	s := &Store{node: clockNode{now: now}, runtime: &nodeapi.Runtime{Host: nodeapi.NoHost}, ledger: l, closedErr: errClosed}
	s.privatePart = privatePartOf(s)
	l.IsLoaded = true
	s.isLoaded.Store(true)
	return s
}

// clockNode is the node of a detached store. It has only the methods that reads and writes call.
type clockNode struct {
	// AnyNode is nil, so any other method panics.
	hearsay.AnyNode
	// now is the test's clock.
	now func() time.Time
}

// Now implements hearsay.AnyNode.
func (n clockNode) Now() time.Time { return n.now() }

// Err implements hearsay.AnyNode.
func (clockNode) Err() error { return nil }
