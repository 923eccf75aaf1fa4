package sharded

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/replicacalls"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// binding ties the data of a member to its identity, so that a mistake in a deployment cannot destroy data. The identity is
// the lineage of its quorum (the ID that a Raft group keeps over its recoveries) and, for a Map, the type of its values.
// Nothing of another identity reads or overwrites the data. What states no identity, such as a Store without a type, is accepted.
//
//   - A message of another identity is refused (admit).
//   - A member with data does not move to another group when its own stops responding (hasDataOfGroup).
//   - A DurableStore of another type does not open (restoreType).
//   - A DurableStore of another group is foreign. Its replicas would count as stale and be overwritten, so the member stays
//     out of the service until an operator decides (follow).
//   - Each group keeps serving, because package placement gives it its own table. Within a group, a member stays out if its
//     type conflicts with the type that is in use (compareTypes), also while the members with that type are down
//     (wouldOutdate).
type binding struct {
	s *Service
	// valueType is the type of the values in this process. It is empty unless the service is a Map.
	valueType valueType
	// wrongType is nil unless valueType conflicts with the type that is in use.
	wrongType atomic.Pointer[hearsay.Finding]
	// groupLineage is the lineage of the member's group at the last check, or 0. Requests read it here, because they must
	// not wait for the quorum's mutex.
	groupLineage atomic.Uint64

	// mu protects the fields below.
	mu sync.Mutex
	// lineage identifies the quorum to which the DurableStore belongs. It is 0 until the member has had a lease from one.
	lineage    uint64
	storedType valueType
	// predatesQuorum is true if the Store had data before it joined that quorum.
	predatesQuorum bool
	// inherited has the shards of that earlier data.
	inherited shardSet
	// refusal is a lasting reason why the member stays out of the service, or nil.
	refusal *hearsay.Finding
	// mismatch is set while the member stays out because others have another number of shards.
	mismatch *hearsay.Finding
}

// admit returns a refusal for a message of another identity. lineage is what the message states, or 0. typeConflict says
// how the sender's type conflicts with this member's, or is empty.
func (b *binding) admit(lineage uint64, typeConflict string) error {
	own := b.groupLineage.Load()
	if lineage != 0 && own != 0 && lineage != own {
		return refusef("%s is in the quorum %016x, but the sender is in %016x: run hearsay doctor", b.s.node.ID(), own, lineage)
	}
	if typeConflict != "" {
		return refusef("%s refuses the type of the sender's values, which has %s: %s", b.s.node.ID(), typeConflict, typeRemedy)
	}
	return nil
}

const typeRemedy = "give each map its own Placement.Name and Store; if it is the same map, give the field its earlier type, and use a new number for the new type"

// compareTypes keeps the member out while its type conflicts with the established one.
func (b *binding) compareTypes(top *topology) {
	found := b.findWrongType(top)
	b.wrongType.Store(found)
	if found != nil || !top.isInContact {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.storedType = cmp.Or(b.valueType, b.storedType) // only now, so that a mistake leaves no mark on a Store with data
}

// findWrongType returns a finding if the members disagree about the type, and this member's type must give way.
func (b *binding) findWrongType(top *topology) *hearsay.Finding {
	if !slices.ContainsFunc(top.others, func(m *member) bool { return m.typeConflict != "" }) {
		return nil
	}
	census := typeCensus{}
	census.add(top.self, b.valueType, b.s.stake())
	for _, m := range top.others {
		census.add(m.ID, valueType(m.advert.ValueType), m.advert.Stake)
	}
	winner := census.winnerOver(b.valueType)
	if winner == nil {
		return nil
	}
	problem := fmt.Sprintf("the map %q has values of another type on %s, with %s",
		b.s.config.Placement.Name, membersOr(winner.members, ""), b.valueType.conflict(winner.valueType))
	return &hearsay.Finding{Kind: kindMismatch, Problem: problem, Remedy: typeRemedy}
}

// typeProblem returns a final refusal if the program must not use the map.
func (b *binding) typeProblem() error {
	f := b.wrongType.Load()
	if f == nil {
		return nil
	}
	return &refusal{text: f.Problem + ": " + f.Remedy, isFinal: true}
}

// restoreType compares the type that the Store records, once its keys are read. No other function of the service runs yet.
func (b *binding) restoreType() error {
	if b.s.usedShards().IsEmpty() {
		b.storedType = b.valueType
	}
	conflict := b.valueType.conflict(b.storedType)
	if conflict != "" {
		return fmt.Errorf("sharded: the Store has values of another type, with %s: %s", conflict, typeRemedy)
	}
	return nil
}

// typeOnDisk returns the InSyncSet.StoredType of this leaseholder.
func (b *binding) typeOnDisk() uint64 {
	if b.s.disk == nil {
		return 0
	}
	return b.valueType.hash()
}

// wouldOutdate reports whether this member, by beginning a shard without its data, would make the disks of another type stale.
func (b *binding) wouldOutdate(set *shardedv1.InSyncSet) bool {
	return b.s.config.Cache && set.StoredType != 0 && set.StoredType != b.valueType.hash()
}

// noteKeysRestored runs once the Store has been read. If that has data but no quorum, it was written without one.
func (b *binding) noteKeysRestored() {
	if b.lineage == 0 {
		b.predatesQuorum = !b.s.usedShards().IsEmpty()
	}
}

// follow binds the Store to the group from which the member has a lease, or finds that it belongs to another one.
func (b *binding) follow(top *topology) {
	s, group := b.s, b.s.group
	lineage := group.Charter().Lineage // read first, so that the lease checked below cannot be from an earlier group
	b.groupLineage.Store(lineage)
	// A Store in memory needs no binding. Remaining is the time left of the member's lease.
	if s.disk == nil || group.Remaining() == 0 {
		return
	}
	if lineage == 0 || lineage == b.note().Lineage {
		return
	}
	used := s.usedShards()
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.lineage == lineage: // an operator has just adopted the Store
	case b.lineage == 0 && top.isBarred: // if the rollout is undone, release 0.6 without a quorum would refuse a bound Store
	case b.lineage == 0 && !used.IsEmpty() && top.mayHaveOldMembers(): // likewise, for the data that they still use
	case b.lineage == 0 || used.IsEmpty():
		b.lineage = lineage
		if !used.IsEmpty() {
			b.predatesQuorum = true
			b.inherited = used
		}
	default:
		b.setForeign(fmt.Sprintf("the Store belongs to the quorum %016x, but the member is in %016x", b.lineage, lineage),
			"start the member with its own Store or an empty one; only if all files of the old quorum are lost, back up the Store, and run: "+
				"hearsay replicas adopt "+replicacalls.Operands(s.config.Placement.Name))
	}
}

// hasDataOfGroup reports whether the member had entries of its present group at the last check.
func (b *binding) hasDataOfGroup() bool {
	if b.s.disk != nil && b.note().Lineage != b.groupLineage.Load() {
		return false
	}
	return b.s.activity.total.entries > 0
}

func (s *Service) usedShards() shardSet {
	used := newShardSet(len(s.all))
	for _, sh := range s.all {
		sh.mu.Lock()
		if sh.Len() > 0 {
			used.Add(sh.number)
		}
		sh.mu.Unlock()
	}
	return used
}

// checkOrigin handles the news that a shard began empty in this quorum. If the Store has earlier data of that shard, no
// leaseholder has seen it, and replication would erase it. So the Store becomes foreign.
func (b *binding) checkOrigin(shard int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.inherited.Has(shard) && b.refusal == nil {
		b.setForeign(fmt.Sprintf("the Store has data from before the quorum, and shard %d has begun without it", shard),
			"move the Store aside, and start the member with an empty one; to serve its data instead, stop all members, and move "+
				"the Stores that have begun without it and each quorum.db aside")
		b.s.wake()
	}
}

// isInherited reports whether the Store had data of a shard before it joined its quorum.
func (b *binding) isInherited(shard int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.inherited.Has(shard)
}

// setForeign keeps the member out because of its Store. The caller holds mu.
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

// finding returns why the member stays out of the service, or nil.
func (b *binding) finding() *hearsay.Finding {
	b.mu.Lock()
	defer b.mu.Unlock()
	return cmp.Or(b.refusal, b.wrongType.Load(), b.mismatch)
}

// compareShards keeps an empty member out while the service runs with another number of shards. It would own shards whose
// locks it never gets.
func (b *binding) compareShards(top *topology) {
	var found *hearsay.Finding
	differs := func(m *member) bool { return m.Shards != len(b.s.all) && !shardSet(m.advert.Copies).IsEmpty() }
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
		return sh.Len() > 0 || sh.epoch != epoch{}
	})
}

// note returns the fields of a MemberNote that belong to the binding.
func (b *binding) note() shardedv1.MemberNote {
	b.mu.Lock()
	defer b.mu.Unlock()
	note := shardedv1.MemberNote{
		Format:    noteFormat,
		Placement: b.s.config.Placement.Name,
		HasPast:   b.predatesQuorum,
		ValueType: []byte(b.storedType),
	}
	if b.lineage == 0 {
		return note
	}
	note.Lineage = b.lineage
	note.Inherited = b.inherited
	note.Format = quorumNoteFormat
	return note
}

// restore undoes note, during the start. It fails if the Store belongs to another service.
func (b *binding) restore(note *shardedv1.MemberNote) error {
	switch s := b.s; {
	case note.Lineage == 0 && !s.isMap: // only the Store of a Map is tied to its service before it joins a quorum
		return nil
	case note.Placement != s.config.Placement.Name:
		return fmt.Errorf("sharded: the Store belongs to the placement %.64q, not to %q: give each service its own Store",
			note.Placement, s.config.Placement.Name)
	case int(note.Shards) != len(s.all):
		return fmt.Errorf("sharded: the Store has %d shards, but Placement.Shards is %d: %s",
			note.Shards, len(s.all), shardsRemedy(int(note.Shards)))
	}
	b.lineage = note.Lineage
	b.predatesQuorum = note.HasPast
	b.inherited = note.Inherited
	b.storedType = valueType(note.ValueType)
	return nil
}

// tryAdopt binds a foreign Store to the present quorum, at the command of an operator. It reports whether it has done so.
func (b *binding) tryAdopt() bool {
	lineage, used := b.s.group.Charter().Lineage, b.s.usedShards()
	b.mu.Lock()
	defer b.mu.Unlock()
	isForeign := b.refusal != nil && b.refusal.Kind == kindForeign
	if !isForeign || lineage == 0 || lineage == b.lineage {
		return false
	}
	b.lineage = lineage
	b.predatesQuorum = true
	b.inherited = used
	b.refusal = nil
	b.s.wake()
	return true
}

// errUnbound is the result of storeProblem for a healthy Store that belongs to no quorum yet, as just after its first start.
var errUnbound = errors.New("the member has not joined the quorum yet")

// storeProblem returns why this member can be in no in-sync set, or nil.
func (s *Service) storeProblem() error {
	if f := s.binding.finding(); f != nil {
		return errors.New(f.Problem + ": " + f.Remedy)
	}
	if err := s.disk.problem(); err != nil {
		return err
	}
	if s.disk != nil && !s.disk.isBoundTo(s.group.Charter().Lineage) {
		return errUnbound
	}
	return nil
}
