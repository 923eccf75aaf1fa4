package placement

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Limits of the inputs. The comments of Config repeat them.
const (
	maxShards = 1 << 20
	maxCopies = 16
	maxWeight = 1000
)

// Member is a member that may own shards.
type Member struct {
	// ID is the node ID, unique in the table.
	ID string
	// Zone is the member's location. A shard's replicas go to different zones where possible.
	Zone string
	// Weight is the share of the member, relative to the weights of the others: up to
	// 1,000. A member with weight 0 owns only the shards that it hands over.
	Weight int
	// Ready has the shards whose data the member has. It is empty for a member without
	// handover, which is always ready.
	Ready ReadySet
}

// Table has the owners of all shards for one set of inputs. It is immutable.
type Table struct {
	// epoch is the hash of the inputs, from epochOf.
	epoch uint64
	// copies is the replication factor. Shards have fewer owners if there are too few members.
	copies int
	// members has the members, sorted by compareMembers.
	members []Member
	// assigned has the owners that assign has computed for each shard, as indexes of members. They apply once all
	// handovers are complete.
	assigned [][]int32
	// owners has the IDs that lookups return for each shard: assigned, adjusted by servingOrder for where the data is.
	owners [][]string
}

// NewTable computes the owners of shards. The result depends on nothing but the arguments,
// so it can also answer questions like "how would the load change with one more member?"
// The order of the members does not matter. Without members, no shard has an owner.
//
// The error names each invalid argument.
func NewTable(shards, copies int, members []Member) (*Table, error) {
	members = slices.SortedFunc(slices.Values(members), compareMembers)
	problems := []error{checkShards(shards), checkCopies(copies)}
	isKnown := map[string]bool{}
	for _, m := range members {
		if m.Weight != 0 {
			if err := checkWeight(m.Weight); err != nil {
				problems = append(problems, fmt.Errorf("%q: %w", m.ID, err))
			}
		}
		if isKnown[m.ID] {
			problems = append(problems, fmt.Errorf("%q is listed twice: remove one", m.ID))
		}
		isKnown[m.ID] = true
	}
	if err := errors.Join(problems...); err != nil {
		return nil, fmt.Errorf("placement: %w", err)
	}
	return newTable(shards, copies, members, nil), nil
}

func checkShards(shards int) error { return checkRange("Shards", shards, maxShards) }
func checkCopies(copies int) error { return checkRange("Copies", copies, maxCopies) }
func checkWeight(weight int) error { return checkRange("Weight", weight, maxWeight) }

func checkRange(field string, value, most int) error {
	if value < 1 || value > most {
		return fmt.Errorf("%s is %d: use 1 to %d", field, value, most)
	}
	return nil
}

// compareMembers sorts the members with a weight before the members with weight 0, and each part by ID.
func compareMembers(a, b Member) int {
	if (a.Weight == 0) != (b.Weight == 0) {
		return cmp.Compare(b.Weight, a.Weight)
	}
	return strings.Compare(a.ID, b.ID)
}

// newTable is NewTable for valid arguments. The members must be sorted. It reuses the work
// for a previous table with the same number of shards, which may be nil.
func newTable(shards, copies int, members []Member, previous *Table) *Table {
	t := &Table{epoch: epochOf(shards, copies, members), copies: copies, members: members}
	hasEqualShare := func(a, b Member) bool { return a.ID == b.ID && a.Zone == b.Zone && a.Weight == b.Weight }
	if previous != nil && previous.copies == copies && slices.EqualFunc(members, previous.members, hasEqualShare) {
		t.assigned = previous.assigned // only the ready sets have changed
	} else {
		weighted := slices.IndexFunc(members, func(m Member) bool { return m.Weight == 0 })
		if weighted < 0 {
			weighted = len(members)
		}
		t.assigned = assign(members[:weighted], shards, copies)
	}
	t.owners = servingOrder(members, t.assigned)
	return t
}

// epochOf returns the epoch of some inputs: the first 8 bytes of a SHA-256, little endian.
func epochOf(shards, copies int, members []Member) uint64 {
	number := func(b []byte, n int) []byte { return binary.LittleEndian.AppendUint32(b, uint32(n)) }
	text := func(b []byte, s string) []byte { return append(number(b, len(s)), s...) }
	inputs := number(number(number(nil, ruleVersion), shards), copies)
	for _, m := range members {
		inputs = text(number(text(text(inputs, m.ID), m.Zone), m.Weight), string(m.Ready))
	}
	return wire.Key(string(inputs))
}

// Epoch returns a hash of the inputs of the table. Equal epochs mean equal owners. It is
// never 0.
func (t *Table) Epoch() uint64 { return t.epoch }

// Members returns the members that may own shards, sorted by ID, except that members with weight 0 come last.
// Callers must not change the slice.
func (t *Table) Members() []Member { return t.members }

// Shards returns the number of shards.
func (t *Table) Shards() int { return len(t.owners) }

// ShardOf returns the shard of a key, from 0 to Shards-1.
func (t *Table) ShardOf(key []byte) int { return ShardOf(key, len(t.owners)) }

// OwnersOf returns the owners of a shard, which must be less than Shards. See Owners.
func (t *Table) OwnersOf(shard int) []string { return t.owners[shard] }

// Owner returns the ID of the first owner of a key, or "" if there is none. It does not
// allocate.
func (t *Table) Owner(key []byte) string {
	if owners := t.Owners(key); len(owners) > 0 {
		return owners[0]
	}
	return ""
}

// Owners returns the IDs of a key's owners, starting with the first owner. There are fewer than the replication
// factor if there are too few members, and one more during a handover. Do not modify the slice.
func (t *Table) Owners(key []byte) []string { return t.owners[t.ShardOf(key)] }

// firstOwnedBy overwrites owned with the shards whose first owner is the member id.
func (t *Table) firstOwnedBy(id string, owned locks.Bitmap) {
	clear(owned)
	for shard, owners := range t.owners {
		if isFirstOwner(id, owners) {
			owned.Add(shard)
		}
	}
}

func isFirstOwner(id string, owners []string) bool { return len(owners) > 0 && owners[0] == id }
