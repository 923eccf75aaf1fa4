package sharded

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/data/layout"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// valueType has the field types of a Map's message, as an outline of package layout. It is empty for other services, and for
// members and stores of release 0.4.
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

// hash is 0 for the empty type.
func (t valueType) hash() uint64 {
	if t == "" {
		return 0
	}
	return wire.Key(string(t))
}

// stake returns how much of its map this member has.
func (s *Service) stake() shardedv1.Stake {
	switch {
	case !s.isMap || s.hasNothing():
		return shardedv1.StakeNone
	case s.usedShards().isEmpty():
		return shardedv1.StakeReplicas
	}
	return shardedv1.StakeEntries
}

// typeUsers are those members with one type that have the greatest stake.
type typeUsers struct {
	valueType valueType
	stake     shardedv1.Stake
	members   []string
}

// typeCensus decides which of some conflicting types keeps a map. All members decide alike once they have the same adverts. Only
// availability depends on that: binding.admit keeps the types apart in any case.
type typeCensus map[valueType]*typeUsers

func (c typeCensus) add(member string, t valueType, stake shardedv1.Stake) {
	switch users := c[t]; {
	case users == nil || stake > users.stake:
		c[t] = &typeUsers{t, stake, []string{member}}
	case stake == users.stake:
		users.members = append(users.members, member)
	}
}

// winnerOver returns the users of the established type to which a type must give way, or nil.
func (c typeCensus) winnerOver(t valueType) *typeUsers {
	ranked := slices.SortedFunc(maps.Values(c), func(a, b *typeUsers) int {
		return cmp.Or(cmp.Compare(b.stake, a.stake), cmp.Compare(len(b.members), len(a.members)), cmp.Compare(a.valueType, b.valueType))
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
