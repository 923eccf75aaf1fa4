package sharded

import (
	"errors"
	"fmt"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// binding ties a DurableStore to one quorum. In another one its replicas would count as stale, and be overwritten. So the member
// stays out of the service there, until an operator decides.
type binding struct {
	s *Service

	mu sync.Mutex
	// lineage identifies the quorum over its recoveries. It is 0 until the member has had a lease.
	lineage uint64
	// hasPast: the Store had data before. inherited has the shards of that data, unless an operator has allowed to overwrite it.
	hasPast   bool
	inherited shardSet
	// refusal is why the member stays out, or nil.
	refusal *hearsay.Finding
	// adoptMethod is the name of the method that ends a refusal of kindForeign.
	adoptMethod string
}

// follow binds the Store to the group from which the member has a lease, or finds that it belongs to another one.
func (b *binding) follow() {
	s := b.s
	if s.disk == nil || s.quorum == nil {
		return
	}
	lineage := s.quorum.Charter().Lineage // first, so that the lease is not that of an earlier group
	if s.quorum.Remaining() == 0 || lineage == 0 || lineage == b.note().Lineage {
		return
	}
	used := s.usedShards()
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.lineage == lineage:
	case b.lineage == 0 || used.isEmpty():
		if b.lineage = lineage; !used.isEmpty() {
			b.hasPast, b.inherited = true, used
		}
	default:
		b.setForeign(fmt.Sprintf("the Store belongs to the quorum %016x, but the member is in %016x", b.lineage, lineage))
	}
}

// usedShards returns the shards that have entries.
func (s *Service) usedShards() shardSet {
	used := newShardSet(len(s.all))
	for _, sh := range s.all {
		sh.mu.Lock()
		if len(sh.byKey) > 0 {
			used.add(sh.number)
		}
		sh.mu.Unlock()
	}
	return used
}

// checkOrigin handles the news that a shard began empty in this quorum. So its holders have never seen what the Store had before.
func (b *binding) checkOrigin(shard int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.inherited.has(shard) && b.refusal == nil {
		b.setForeign(fmt.Sprintf("the Store has data from before the quorum, and shard %d has begun without it", shard))
		b.s.wake()
	}
}

func (b *binding) setForeign(problem string) {
	b.refusal = &hearsay.Finding{Kind: kindForeign, Problem: problem, Remedy: "start the member with its own Store or an empty one; " +
		"to use this Store for the shards that have not begun, and overwrite the others, run: " + callCommand(b.adoptMethod)}
}

// refuse keeps the member out of the service, and returns the reason as an error.
func (b *binding) refuse(f hearsay.Finding) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refusal = &f
	b.s.wake()
	return errors.New(f.Problem)
}

func (b *binding) finding() *hearsay.Finding {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.refusal
}

// note returns the fields of a MemberNote that belong to the binding.
func (b *binding) note() shardedv1.MemberNote {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.lineage == 0 {
		return shardedv1.MemberNote{Format: noteFormat, Placement: b.s.config.Placement.Name, HasPast: b.hasPast}
	}
	note := shardedv1.MemberNote{Format: noteFormat, Lineage: b.lineage, Placement: b.s.config.Placement.Name, HasPast: b.hasPast, Inherited: b.inherited}
	if b.s.config.keepsSets() {
		note.Format = quorumNoteFormat
	}
	return note
}

// restore reads those fields. No other function of the service runs yet.
func (b *binding) restore(note *shardedv1.MemberNote) error {
	switch s := b.s; {
	case s.quorum == nil && note.Format == quorumNoteFormat:
		return errors.New("sharded: the Store was last used with a quorum, which knows whether it is current: set Placement.Quorum; " +
			"to give up the quorum, first run all members with Placement.KeepGossipLease")
	case s.quorum == nil || note.Lineage == 0 && !s.isMap: // the Store of a Map has its name from the first start on
		return nil
	case note.Placement != s.config.Placement.Name:
		return fmt.Errorf("sharded: the Store belongs to the placement %.64q, not to %q: give each service its own Store", note.Placement, s.config.Placement.Name)
	case int(note.Shards) != len(s.all):
		return fmt.Errorf("sharded: the Store has %d shards, but Placement.Shards is %d: %s", note.Shards, len(s.all), shardsRemedy(int(note.Shards)))
	}
	b.lineage, b.hasPast, b.inherited = note.Lineage, note.HasPast, note.Inherited
	return nil
}

// handleAdopt adds the method with which an operator binds a foreign Store to the present quorum. It returns 1 if it has.
func (b *binding) handleAdopt() error {
	name, err := b.s.calls.handleCommand("adopt", func() int64 {
		lineage := b.s.quorum.Charter().Lineage
		b.mu.Lock()
		defer b.mu.Unlock()
		if b.refusal == nil || b.refusal.Kind != kindForeign || lineage == 0 {
			return 0
		}
		b.lineage, b.hasPast, b.inherited, b.refusal = lineage, true, nil, nil
		b.s.wake()
		return 1
	})
	b.mu.Lock()
	defer b.mu.Unlock()
	b.adoptMethod = name
	return err
}

// errUnbound is the state of a member just after its first start.
var errUnbound = errors.New("the member has not joined the quorum yet")

// storeProblem returns why this member can be in no in-sync set, or nil.
func (s *Service) storeProblem() error {
	if f := s.binding.finding(); f != nil {
		return errors.New(f.Problem + ": " + f.Remedy)
	}
	if err := s.disk.problem(); err != nil {
		return err
	}
	if s.quorum == nil || s.disk != nil && !s.disk.isBoundTo(s.quorum.Charter().Lineage) {
		return errUnbound
	}
	return nil
}
