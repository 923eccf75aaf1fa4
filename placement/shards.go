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
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
)

// ErrOpen means that the node already has a placement with this name.
var ErrOpen = errors.New("placement: a placement with this name is open on the node")

// Shards is a running placement. All methods are safe for concurrent use.
//
// It reports no owners before the node has joined, after Close, or after the node has stopped.
type Shards struct {
	privatePart
	node    hearsay.AnyNode
	runtime hearsay.Runtime
	self    string
	replica *hearsayv1.PlacementStateReplica
	stateOf stateOf
	config  Config
	own     settings
	lease   lease
	// quorum is nil at StageGossip. Otherwise it is the lease, or a part of it.
	quorum *quorumLease
	// stop ends the functions that follow the node.
	stop context.CancelFunc

	current atomic.Pointer[snapshot]
	// awaitsSession: the current table may still lack this member, because it has had no session with its quorum yet.
	awaitsSession atomic.Bool
	// hasEntered: a table has taken this member into account, after its join and with its session.
	hasEntered atomic.Bool
	// sharesCopies: the table has the greatest Config.Copies of all members, so they agree on the owners during a change.
	sharesCopies bool
	// custody is nil until the gossip lease has begun.
	custody atomic.Pointer[custody]

	// updating is locked during Update, and protects inputs.
	updating sync.Mutex
	inputs   inputs

	// mu protects the fields below. No function of the user runs under it.
	mu       sync.Mutex
	isClosed bool
	handover *handover // nil without Config.Handover
	// isUnpublished: the claims have a new fencing token since the last call of publish.
	isUnpublished bool
	reviewer      *reviewer // nil until the gossip lease has begun
	// isReviewDue: a review is due because the service has released shards.
	isReviewDue bool
	guard       *guard
	reported    reported
	overlaps    overlaps
	// isSharded: package sharded runs the placement. advert and wake belong to it, see package inside.
	isSharded bool
	advert    []byte
	wake      func()
	vacancy   *vacancy  // nil while the placement has owners
	overload  *overload // nil while this member has about its share
}

// snapshot is a table that is or was current.
type snapshot struct {
	*Table
	// isLast reports whether the placement is closed.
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
	if n, ok := node.(inside.WithAdvert); ok { // from package sharded
		return start(n.AnyNode, config, n.Advert)
	}
	return start(node, config, nil)
}

func start(node hearsay.AnyNode, config Config, advert []byte) (*Shards, error) {
	replica, err := hearsay.Attach(node, hearsayv1.NewPlacementStateReplica())
	if replica == nil { // all placements of a node share the first one
		return nil, fmt.Errorf("placement: %w", errortext.Cause(err))
	}
	ctx, stop := context.WithCancel(context.Background())
	s, err := newShards(node, replica, config, advert, stop)
	if err != nil {
		stop()
		return nil, err
	}
	node.Go(func() {
		defer s.Close() // the node has ended
		for range node.Views(ctx) {
			s.update(false)
		}
	})
	return s, nil
}

// newShards opens a placement that changes only with Update.
func newShards(node hearsay.AnyNode, replica *hearsayv1.PlacementStateReplica, config Config, advert []byte, stop context.CancelFunc) (*Shards, error) {
	config, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	s := &Shards{node: node, self: node.ID(), replica: replica, config: config, advert: advert, wake: func() {}, own: settings{
		rule: ruleVersion, shards: uint32(config.Shards), copies: uint32(config.Copies), weight: uint32(config.Weight), filter: config.Filter.Name,
	}}
	s.privatePart = private.New[inside.Attacher](s.attach)
	s.runtime = hearsay.RuntimeOf(node)
	s.stateOf = func(m hearsay.Member) *hearsayv1.PlacementState { return replica.Shared(m.ID, uint64(m.Generation)) }
	s.awaitsSession.Store(config.Quorum != nil)
	s.sharesCopies = advert != nil && config.stage() == StageQuorum
	s.inputs.copies = config.Copies
	s.guard = newGuard(config.stage())
	s.inputs.opened = map[string]settings{}
	s.current.Store(&snapshot{replaced: make(chan struct{})})
	s.setMembers(nil, s.config.Copies)
	if err := s.open(); err != nil {
		return nil, err
	}
	remove := s.joinLifecycle()
	s.stop = func() {
		remove()
		stop()
	}
	s.Update()
	if config.Quorum != nil {
		s.lease.begin()
	}
	return s, nil
}

// open opens the lease, and publishes the placement unless the node is an observer.
func (s *Shards) open() (err error) {
	if s.node.Observer() {
		if s.config.Quorum != nil {
			return errors.New("placement: Quorum is set on an observer, which holds no shards: leave it unset")
		}
		s.lease = gossipLease{s}
		return nil
	}
	if s.config.Handover > 0 {
		s.handover = newHandover(s.config.Shards)
	}
	if s.replica.Own().Placements[s.config.Name] != nil {
		return fmt.Errorf("%w: %q", ErrOpen, s.config.Name)
	}
	if s.lease, err = s.openLease(); err != nil {
		return err
	}
	if err := s.publish(); err != nil {
		s.lease.close()
		return fmt.Errorf("placement: %w", errortext.Cause(err))
	}
	return nil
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
	s.lease.close()
	s.stop()
	s.node.Report(s.library(), hearsay.Report{})
	// An error means that the node has ended or is an observer. It has no settings then.
	_ = s.replica.RemovePlacementsEntry(s.config.Name)
}

// Update reads the view and the state of the node, and computes the owners again if an input
// has changed. A placement of Start does that by itself, a moment after each change.
func (s *Shards) Update() { s.update(true) }

// update follows the changes since its last call. Unless isForced is true, it skips the work for which it finds no reason.
func (s *Shards) update(isForced bool) {
	s.updating.Lock()
	defer s.updating.Unlock()
	found := s.read()
	if len(found.changed) == 0 && !isForced {
		return // another type of state has changed
	}
	s.mu.Lock()
	if !s.isClosed && found.hasNewMembers {
		s.setMembers(s.inputs.members, s.inputs.copies)
	}
	if s.inputs.hasSession && s.inputs.hasJoined {
		s.hasEntered.Store(true)
	}
	if s.inputs.hasSession && s.awaitsSession.Swap(false) {
		s.replace(s.Table()) // wakes WaitSettled
	}
	s.reviewRivals(found)
	hadContact := s.reviewer != nil && s.reviewer.wasInContact
	s.review()
	if s.isUnpublished {
		_ = s.publish() // fails only after the end of the node
	}
	s.report()
	if isForced || found.isRelevant || s.reviewer != nil && s.reviewer.wasInContact != hadContact {
		s.wake()
	}
	s.mu.Unlock()
	for _, m := range found.mismatches {
		s.reportMismatch(m)
	}
}

// setMembers publishes the table for some members.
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
	close(s.current.Swap(next).replaced)
	s.wake()
}
