package sharded

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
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
	// hasPast: the Store had data before. inherited has the shards of that data.
	hasPast   bool
	inherited shardSet
	// refusal is why the member stays out, or nil. mismatch is such a reason that ends by itself.
	refusal, mismatch *hearsay.Finding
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
		b.setForeign(fmt.Sprintf("the Store belongs to the quorum %016x, but the member is in %016x", b.lineage, lineage),
			"start the member with its own Store or an empty one; only if all files of the old quorum are lost, back up the Store, and run: "+callCommand(b.adoptMethod))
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
		b.setForeign(fmt.Sprintf("the Store has data from before the quorum, and shard %d has begun without it", shard),
			"move the Store aside, and start the member with an empty one; to serve its data instead, stop all members, and move "+
				"the Stores that have begun without it and each quorum.db aside")
		b.s.wake()
	}
}

func (b *binding) setForeign(problem, remedy string) {
	b.refusal = &hearsay.Finding{Kind: kindForeign, Problem: problem, Remedy: remedy}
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
	return cmp.Or(b.refusal, b.mismatch)
}

// compareShards keeps a member without replicas out while another one has some, with another number of shards. It would own
// shards whose locks it never gets.
func (b *binding) compareShards(top *topology) {
	var found *hearsay.Finding
	differs := func(m *member) bool { return m.Shards != len(b.s.all) && !shardSet(m.advert.Copies).isEmpty() }
	if at := slices.IndexFunc(top.others, differs); at >= 0 && b.s.hasNothing() {
		found = new(b.s.otherShards(top.others[at].Shards))
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mismatch = found
}

// hasNothing reports whether the member has no entry, and is in no in-sync set.
func (s *Service) hasNothing() bool {
	return !slices.ContainsFunc(s.all, func(sh *shard) bool {
		sh.mu.Lock()
		defer sh.mu.Unlock()
		return len(sh.byKey) > 0 || sh.epoch != epoch{}
	})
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
	name, err := b.s.calls.handleCommand("adopt", func() (int64, error) {
		lineage, used := b.s.quorum.Charter().Lineage, b.s.usedShards()
		b.mu.Lock()
		defer b.mu.Unlock()
		if b.refusal == nil || b.refusal.Kind != kindForeign || lineage == 0 || lineage == b.lineage {
			return 0, nil
		}
		b.lineage, b.hasPast, b.inherited, b.refusal = lineage, true, used, nil
		b.s.wake()
		return 1, nil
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
