package nodecore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/address"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/membership"
)

// joining is the progress of the node's first join, and of later merges with other clusters.
type joining struct {
	hasBegun, hasJoined bool
	// seeds are the latest addresses of the seeds. While isStartingAlone, the coordinator has none.
	seeds           Seeds
	isStartingAlone bool
	merges          []*merge
}

// Seeds is what a node knows of its seeds.
type Seeds struct {
	// Addresses are those of the seeds that have resolved.
	Addresses []netip.AddrPort
	// AreUnknown says that the node has seeds, and none has resolved. The node then does not start alone.
	AreUnknown bool
}

// merge is an open call of Join. done is closed when the clusters are merged.
type merge struct {
	request *membership.JoinRequest
	done    chan struct{}
}

// SetSeeds is UpdateSeeds for seeds that are known.
func (m *Machine) SetSeeds(now membership.Instant, addresses []netip.AddrPort) error {
	return m.UpdateSeeds(now, Seeds{Addresses: addresses})
}

// UpdateSeeds replaces the seeds. The first call begins to join, through them and the members in the state file. Only a node
// that knows no address at all, and lacks seeds, waits for a further call: a new node that it answered would found a cluster with it.
func (m *Machine) UpdateSeeds(now membership.Instant, seeds Seeds) error {
	j, c := &m.joining, m.Coordinator
	j.seeds = seeds
	if m.Addresses != nil {
		m.Addresses.SetSeeds(seeds.Addresses)
	}
	switch {
	case j.isStartingAlone: // StartCluster passes them on when it is done
	case seeds.AreUnknown:
		private.Of(c).AwaitSeeds(now)
	default:
		c.SetSeeds(now, seeds.Addresses)
	}
	awaitsAddress := seeds.AreUnknown && len(m.keeper.lastPeers) == 0
	if j.hasBegun || awaitsAddress {
		return nil
	}
	return m.beginJoin(now)
}

// beginJoin contacts the seeds, and the members in the state file.
func (m *Machine) beginJoin(now membership.Instant) error {
	j, c := &m.joining, m.Coordinator
	j.hasBegun = true
	c.RememberDead(now, m.keeper.file.deadAt(m.driver.Now()))
	if peers := m.keeper.lastPeers; len(peers) > 0 {
		c.Rejoin(now, peers)
	}
	return c.Join(now)
}

// Import replaces the first call of SetSeeds: the node starts as a member that has joined long ago.
func (m *Machine) Import(now membership.Instant, seeds []netip.AddrPort, cluster *membership.Snapshot) error {
	m.joining.hasBegun = true
	err := errors.Join(m.SetSeeds(now, seeds), m.Coordinator.Import(now, cluster))
	m.stepJoining()
	return err
}

// stepJoining wakes the callers of WaitJoined and Join whose wait is over.
func (m *Machine) stepJoining() {
	j := &m.joining
	if !j.hasJoined && m.Coordinator.Joined() && m.isInView() {
		j.hasJoined, m.keeper.isDue = true, true
		close(m.joined)
		if last := m.keeper.lastPeers; len(last) > 0 && !m.keeper.wasLast && m.Coordinator.View().Len() <= 1 && !m.cfg.Observer {
			m.driver.Log(slog.LevelWarn, "no saved member responds, so this node has started a cluster alone; "+
				"if the others run, merge the clusters: "+diagnosis.JoinCommand(last[0]), "last_members", address.Sample(last),
				"finding", diagnosis.Alone)
		}
	}
	for _, open := range j.merges {
		if open.request.Done() {
			closeOnce(open.done)
		}
	}
}

// isInView reports whether the view shows that the node has joined.
func (m *Machine) isInView() bool {
	view := m.Coordinator.View()
	if m.cfg.Observer {
		return view.Len() > 0
	}
	self, ok := view.Get(m.cfg.ID)
	return ok && self.Status != membership.StatusJoining
}

// Joined returns a channel that is closed when the node has joined.
func (m *Machine) Joined() <-chan struct{} { return m.joined }

// HasJoined reports whether the node has joined.
func (m *Machine) HasJoined() bool { return Receives(m.joined) }

// Join is hearsay.Node.Join for resolved addresses.
func (m *Machine) Join(ctx context.Context, addresses []netip.AddrPort) error {
	j, open := &m.joining, &merge{done: make(chan struct{})}
	if err := m.driver.Do(context.Background(), func(now membership.Instant) error {
		if !j.hasBegun { // the names of the seeds are still unknown
			if err := m.SetSeeds(now, addresses); err != nil {
				return err
			}
		}
		open.request = m.Coordinator.RequestJoin(now, addresses)
		j.merges = append(j.merges, open)
		return nil
	}); err != nil {
		return err
	}
	err := m.driver.WaitSignal(ctx, open.done)
	hasAnswer, isAlone := false, false
	ended := m.driver.Do(context.Background(), func(now membership.Instant) error {
		hasAnswer = open.request.Answered()
		// An answer of another node would have made this one join first.
		isAlone = err == nil && !m.cfg.Observer && !m.Coordinator.Joined()
		if err == nil && open.request.IsOwn() {
			m.Coordinator.AcceptView(now)
		}
		j.merges = slices.DeleteFunc(j.merges, func(other *merge) bool { return other == open })
		m.Coordinator.EndJoin(now, open.request)
		return nil
	})
	switch {
	case isAlone && ended == nil:
		return m.StartCluster(ctx)
	case err == nil:
		return nil
	case ended != nil:
		return ended
	case hasAnswer:
		return fmt.Errorf("hearsay: join: the clusters are not merged yet: %w", errortext.Cause(err))
	}
	return fmt.Errorf("hearsay: join: no node answers at %v: %w", addresses, errortext.Cause(err))
}

// StartCluster makes a node that has not joined start a cluster although it has seeds. When it has
// joined, it contacts them again, so that it finds their cluster if there is one.
func (m *Machine) StartCluster(ctx context.Context) error {
	j, c := &m.joining, m.Coordinator
	err := m.driver.Do(context.Background(), func(now membership.Instant) error {
		j.isStartingAlone = true
		c.SetSeeds(now, nil)
		if !j.hasBegun { // the names of the seeds are still unknown
			return m.beginJoin(now)
		}
		// Without seeds, the end of a request makes the node a cluster.
		c.EndJoin(now, c.RequestJoin(now, nil))
		return nil
	})
	if err == nil {
		err = m.WaitJoined(ctx)
	}
	return errors.Join(err, m.driver.Do(context.Background(), func(now membership.Instant) error {
		j.isStartingAlone = false
		return m.UpdateSeeds(now, j.seeds)
	}))
}
