package sharded

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/data/layout"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// valueType describes the message type of a Map's values: its field numbers and their types, as layout.OutlineOf encodes
// them. Members publish it, so that two programs that use one map name for different types do not corrupt each other's data
// (store_binding.go). It is empty for other services, and for stores that record no type.
type valueType string

// maxTypeBytes limits the member state that a type takes. It is enough for the outermost 300 fields.
const maxTypeBytes = 1 << 10

func typeOf(message layout.Generated) valueType {
	outline := layout.OutlineOf(message)
	return valueType(outline[:min(len(outline), maxTypeBytes)])
}

// conflict describes a field that has another type in other, or returns "".
func (t valueType) conflict(other valueType) string {
	if t == other || t == "" || other == "" {
		return ""
	}
	c, ok := layout.CompareOutlines([]byte(t), []byte(other[:min(len(other), maxTypeBytes)]))
	if ok {
		return ""
	}
	return "field " + c.String()
}

// hash returns a fingerprint of the type for the quorum's records. It is 0 for the empty type.
func (t valueType) hash() uint64 {
	if t == "" {
		return 0
	}
	return wire.Key(string(t))
}

// stake returns how much this member would lose if its type had to give way: nothing, empty replicas, or data.
func (s *Service) stake() shardedv1.Stake {
	switch {
	case !s.isMap || s.activity.total.entries+s.activity.total.inSets == 0:
		return shardedv1.StakeNone
	case s.activity.total.entries == 0:
		return shardedv1.StakeReplicas
	}
	return shardedv1.StakeEntries
}

// typeUsers is the claim of one type to a map.
type typeUsers struct {
	valueType valueType
	// stake is the greatest stake of any member with that type.
	stake shardedv1.Stake
	// members has the IDs of the members with that type and that stake.
	members []string
}

// typeCensus decides which of some conflicting types keeps a map. All members decide alike once they have the same
// adverts. Only availability depends on that: binding.admit keeps the types apart in any case.
type typeCensus map[valueType]*typeUsers

func (c typeCensus) add(member string, t valueType, stake shardedv1.Stake) {
	switch users := c[t]; {
	case users == nil || stake > users.stake:
		c[t] = &typeUsers{t, stake, []string{member}}
	case stake == users.stake:
		users.members = append(users.members, member)
	}
}

// winnerOver returns the users of the type to which t must give way, or nil. Types rank by stake, and then by their number
// of members. A type is established unless it conflicts with an established type of higher rank.
func (c typeCensus) winnerOver(t valueType) *typeUsers {
	ranked := slices.SortedFunc(maps.Values(c), func(a, b *typeUsers) int {
		return cmp.Or(cmp.Compare(b.stake, a.stake), cmp.Compare(len(b.members), len(a.members)),
			cmp.Compare(a.valueType, b.valueType))
	})
	var established []*typeUsers
	for _, users := range ranked {
		at := slices.IndexFunc(established, func(e *typeUsers) bool { return e.valueType.conflict(users.valueType) != "" })
		if at < 0 {
			established = append(established, users)
		} else if users.valueType == t {
			return established[at]
		}
	}
	return nil
}
