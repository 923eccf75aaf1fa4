package clusterstate

import (
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

// detached returns a store for tests of handles. It has ended, so it passes nothing on, but it refuses no write.
func detached(l *ledger.Ledger, now func() time.Time) *Store {
	s := &Store{node: clockNode{now: now}, ledger: l, ended: errClosed}
	s.privatePart = privatePartOf(s)
	l.IsLoaded = true
	s.isLoaded.Store(true)
	return s
}

// clockNode has all that reads and writes need of a node.
type clockNode struct {
	hearsay.AnyNode
	now func() time.Time
}

// Now implements hearsay.AnyNode.
func (n clockNode) Now() time.Time { return n.now() }

// Err implements hearsay.AnyNode.
func (clockNode) Err() error { return nil }
