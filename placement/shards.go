package placement

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
)

// This file starts and closes a placement, and has its main loop. After each change of the view or of member state,
// Shards.update reads the entries that members have published (inputs.go), computes a new table of owners (table.go), and
// lets the lease acquire or give up shards (lease.go).

// ErrOpen means that the node already has a placement with this name.
var ErrOpen = errors.New("placement: a placement with this name is open on the node")

// Shards is a running placement. All methods are safe for concurrent use.
//
// It reports no owners before the node has joined, after Close, or after the node has stopped.
type Shards struct {
	privatePart
	// node is the real or simulated node on which the placement runs.
	node hearsay.AnyNode
	// runtime gives access to the node's probe interval and lifecycle.
	runtime hearsay.Runtime
	host    nodeapi.Host
	self    string
	// replica is the member state in which each member publishes one entry for each of its placements. See settings.go.
	replica *hearsayv1.PlacementStateReplica
	// stateOf looks up a member in replica.
	stateOf stateOf
	// config is the configuration, with its defaults filled in.
	config Config
	// isSharded is true if package sharded has started the placement. See inside.go.
	isSharded bool
	// own has the values of config that this member publishes.
	own settings
	// lease decides which shards this member holds. It is nil without Config.Quorum. open sets it once.
	lease *lease
	// stop ends the main loop, and removes the placement from the node's readiness, Drain and Leave. After Start, mu protects it.
	stop context.CancelFunc

	// current has the latest table. Lookups load it without a lock, and replace stores it under mu.
	current atomic.Pointer[snapshot]
	// awaitsSession is true while the table may lack this member because it has had no session with its quorum yet. The
	// lease sets it at the start, and update clears it for good.
	awaitsSession atomic.Bool
	// hasEntered is true once a table has been computed after this member has joined the cluster and, if it needs one,
	// got its session. Until then, the member does not know which shards it will own.
	hasEntered atomic.Bool
	// withoutQuorum is the finding "lease_without_quorum", or nil while the program has asked for no lease that it cannot get.
	withoutQuorum atomic.Pointer[hearsay.Finding]

	// updating serializes calls of update and of Filter.Accept. Lock it before mu.
	updating sync.Mutex
	// inputs has what update has read of the members. updating protects it.
	inputs inputs

	// mu protects the fields below. No function of the user runs under it.
	mu       sync.Mutex
	isClosed bool
	// handover tracks the shards whose data this member has. It is nil without Config.Handover, and on an observer.
	handover *handover
	// isUnpublished is true if this member's entry has changed since the last call of publish.
	isUnpublished bool
	// reported has the inputs of the last report to the node.
	reported reported
	// advert has the opaque bytes that package sharded publishes in this member's entry. It is nil without that
	// package.
	advert []byte
	// wake tells package sharded that something has changed. Without that package, it does nothing.
	wake func()
	// overload describes how the latest table overloads this member, or is nil while it owns about its share.
	overload *hearsay.Finding
	// ownerless and overloaded time these two problems.
	ownerless, overloaded lasting
}

// snapshot is a table that is or was current.
type snapshot struct {
	*Table
	// isLast is true for the final snapshot, which Close stores. Its table has no owners.
	isLast bool
	// replaced is closed when there is a newer snapshot.
	replaced chan struct{}
}

// Start starts a placement on a real or simulated node:
//
//	shards, err := placement.Start(node, placement.Config{Shards: 4096, Copies: 3})
//
// The node takes its share of the shards, unless it is an observer. The placement stays up to date until it is
// closed or the node stops.
//
// The error lists any invalid fields. It matches ErrOpen if the name is in use on this node, and hearsay.ErrClosed
// if the node has stopped.
func Start(node hearsay.AnyNode, config Config) (*Shards, error) {
	replica, err := hearsay.Attach(node, hearsayv1.NewPlacementStateReplica())
	// All placements of a node share one replica. If it is attached already, Attach returns it along with an error.
	if replica == nil {
		return nil, fmt.Errorf("placement: %w", errortext.Cause(err))
	}
	config, err = config.withDefaults()
	if err != nil {
		return nil, err
	}
	s := newShards(node, replica, config)
	if err := s.open(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	remove := s.joinLifecycle()
	s.stop = func() {
		remove()
		cancel()
	}
	s.update(always)
	if s.lease != nil {
		s.lease.guard.limitWaitForView()
		node.Go(func() { s.lease.watch(ctx) })
	}
	node.Go(func() {
		defer s.Close() // the node has ended
		for range node.Views(ctx) {
			s.update(ifChanged)
		}
	})
	return s, nil
}

// newShards returns a placement without owners, which has published nothing yet.
func newShards(node hearsay.AnyNode, replica *hearsayv1.PlacementStateReplica, config Config) *Shards {
	s := &Shards{node: node, self: node.ID(), replica: replica, config: config, wake: func() {}}
	s.advert = private.Of(&config.privateOptions).Advert
	s.isSharded = s.advert != nil
	s.own = settings{
		rule:   ruleVersion,
		shards: uint32(config.Shards),
		copies: uint32(config.Copies),
		weight: uint32(config.Weight),
		filter: config.Filter.Name,
	}
	s.privatePart = private.New[inside.Attacher](s.attach)
	s.runtime, s.host = hearsay.RuntimeOf(node), nodeapi.Of(node).Host
	s.stateOf = func(m hearsay.Member) *hearsayv1.PlacementState { return replica.Shared(m.ID, uint64(m.Generation)) }
	s.inputs.copies = config.Copies
	s.inputs.opened = map[string]settings{}
	s.current.Store(&snapshot{replaced: make(chan struct{})})
	s.setMembers(nil, s.config.Copies)
	return s
}

// open opens the lease if there is a quorum, and publishes this member's entry. An observer needs neither.
func (s *Shards) open() (err error) {
	if s.node.Observer() {
		if s.config.Quorum != nil {
			return errors.New("placement: Quorum is set on an observer, which holds no shards: leave it unset")
		}
		return nil
	}
	if s.config.Handover > 0 {
		s.handover = newHandover(s.config.Shards)
	}
	if s.replica.Own().Placements[s.config.Name] != nil {
		return fmt.Errorf("%w: %q", ErrOpen, s.config.Name)
	}
	if s.config.Quorum != nil {
		if s.lease, err = openLease(s); err != nil {
			return err
		}
	}
	if err := s.publish(); err != nil {
		s.closeLease()
		return fmt.Errorf("placement: %w", errortext.Cause(err))
	}
	return nil
}

func (s *Shards) closeLease() {
	if s.lease != nil {
		s.lease.locks.Close()
	}
}

// Close withdraws this node from the placement, after waiting for any Promise to expire. Other members take over its
// shards. Further calls do nothing.
//
// Close does not hand over data. To stop a node, use hearsay.Node.Leave, which does.
func (s *Shards) Close() {
	s.endPromises()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed {
		return
	}
	s.isClosed = true
	s.setMembers(nil, s.config.Copies) // so the node holds no shard
	s.closeLease()
	s.stop()
	s.node.Report(s.library(), hearsay.Report{})
	// An error means that the node has ended or is an observer. It has no settings then.
	_ = s.replica.RemovePlacementsEntry(s.config.Name)
}

// updateMode says when Shards.update reviews the lease and wakes package sharded.
type updateMode int

const (
	ifChanged updateMode = iota // only if a member has changed
	always
)

// update brings the table and the lease up to date with the view and the members' entries.
func (s *Shards) update(mode updateMode) {
	s.updating.Lock()
	defer s.updating.Unlock()
	found := s.readChanges()
	if len(found.changed) == 0 && !found.isViewNew && mode == ifChanged {
		return // the node has changed only in ways that do not concern placements
	}
	s.mu.Lock()
	if !s.isClosed && found.needsNewTable {
		s.setMembers(s.inputs.members, s.inputs.copies)
	}
	if s.inputs.hasSession && s.inputs.hasJoined {
		s.hasEntered.Store(true)
	}
	if s.inputs.hasSession && s.awaitsSession.Load() {
		s.awaitsSession.Store(false)
		s.replace(s.Table()) // wakes WaitSettled
	}
	if s.lease != nil && !s.isClosed {
		s.lease.guard.follow(found)
		s.lease.review()
	}
	s.report()
	if mode == always || found.isRelevant {
		s.wake()
	}
	s.mu.Unlock()
	for _, m := range found.mismatches {
		s.reportMismatch(m)
	}
}

// setMembers computes the table for members, and makes it the current one.
func (s *Shards) setMembers(members []Member, copies int) {
	table := newTable(s.config.Shards, copies, members, s.Table())
	if s.handover != nil && !s.isClosed {
		s.continueHandover(table)
	}
	s.replace(table)
}

// replace makes a table the current one, and wakes all that wait for the next.
func (s *Shards) replace(table *Table) {
	next := &snapshot{table, s.isClosed, make(chan struct{})}
	previous := s.current.Swap(next)
	close(previous.replaced)
	s.wake()
}
