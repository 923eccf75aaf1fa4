package nodecore

import (
	"context"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/membership"
)

// A start has several waits that protect other members: the view waits to be found by an older cluster, and the quorum lets
// earlier leases run out. A lone member skips them. A member is lone if all of this holds:
//   - Its settings describe a cluster of one: it has no seeds, and its quorum expects one candidate.
//   - It has a state file, which has never listed another member.
//   - No other node has contacted it in a short time of listening.
//
// The listening is for a member of a larger cluster that has lost its disk, which looks like a first start. The others
// therefore look for it more often than it listens (SeekSeedsOften). Connections between hosts can take longer than that, so a
// member that needs them is not lone at its first start.

// listeningTenths is that time, in tenths of a probe interval. It outlasts the fifth of an interval at which members
// seek such a seed.
const listeningTenths = 3

// TryLoneStart listens for other nodes, and reports whether the member is lone. Its view then becomes current. The quorum
// calls it if the settings describe a cluster of one. isFirstStart says that it has no group on its disk. TryLoneStart waits,
// so the loop must not call it.
func (m *Machine) TryLoneStart(isFirstStart bool) bool {
	err := nodeapi.Sleep(context.Background(), m.scheduler, m.ProbeInterval()*listeningTenths/10)
	if err != nil {
		return false
	}
	_ = m.driver.Do(context.Background(), func(membership.Instant) error { // a node that has ended is not lone
		remembersNobody := m.cfg.File != nil && len(m.keeper.lastPeers) == 0 && len(m.keeper.expected) <= 1
		isMerging := len(m.joining.merges) > 0 // the program has called Join instead of setting seeds
		mayBeSought := isFirstStart && !private.Of(m.Coordinator).IsFoundQuickly()
		if remembersNobody && !isMerging && !mayBeSought {
			m.isLone.Store(private.Of(m.Coordinator).EndFoundingIfAlone())
		}
		return nil
	})
	return m.IsLone()
}

// IsLone reports whether TryLoneStart has succeeded, and no member has joined since. Any goroutine may call it.
func (m *Machine) IsLone() bool { return m.isLone.Load() }

// stepLone notes the first other member.
func (m *Machine) stepLone() {
	if m.IsLone() && peersIn(m.Coordinator.View()) > 0 {
		m.isLone.Store(false)
	}
}

// SeekSeedsOften says that a member could take itself for lone after the loss of its disk. From then on, the node keeps contacting
// its absent seeds, and the live ones with the given IDs. It keeps the slice. Any goroutine may call it.
func (m *Machine) SeekSeedsOften(ids []string) { m.hints.loneStarters.Store(&ids) }
