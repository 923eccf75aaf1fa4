package placement

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
	"github.com/hearsay-gossip/hearsay/state"
)

// Inspect returns the current table of every placement in the cluster, by name. It is meant for tools, and works
// from the settings that members publish, so the node needs no placement of its own. If members disagree, the one
// with the lowest ID wins. While the view is stale, the tables match [Shards.LastGoodTable].
//
// While the cluster has two quorums by mistake, a placement that both have has the members of the node's own quorum, or else of
// the older one.
//
// Inspect omits placements that have a filter other than Role, use another version of the algorithm, or are too
// large to compute safely. The error matches hearsay.ErrClosed if the node has stopped.
func Inspect(node *hearsay.Node) (map[string]*Table, error) {
	view, _ := routingView(node, func(stale *hearsay.View) bool { return takesOverByEntries(stale, node) })
	states, err := statesIn(view, node)
	if err != nil {
		return nil, err
	}
	tables := map[string]*Table{}
	work := int64(0)
	for m := range view.Members() {
		if states[m.ID] == nil {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(states[m.ID].Placements)) {
			config, ok := configOf(name, states[m.ID].Placements[name])
			if tables[name] != nil || !ok {
				continue
			}
			// The settings come from other members, so estimate the work before doing it. See maxInspectWork.
			cost := int64(config.Shards+1024) * int64(max(view.Len(), 16*config.Copies))
			if work+cost > maxInspectWork {
				continue
			}
			work += cost
			tables[name] = tableIn(view, node, config, func(m hearsay.Member) *hearsayv1.PlacementState { return states[m.ID] })
		}
	}
	return tables, nil
}

// takesOverByEntries is Shards.takesOver for Inspect, which has no lease. The node's session counts if all placements have a quorum.
func takesOverByEntries(stale *hearsay.View, node *hearsay.Node) bool {
	states, _ := statesIn(stale.LastGood(), node) // Inspect reports the end of the node
	hasSession := false
	for id, state := range states {
		for _, p := range state.Placements {
			if !usesQuorum(p) {
				return winsTie(stale)
			}
			if id == node.ID() && p.Session == sessionWorking {
				hasSession = true
			}
		}
	}
	return hasSession
}

// statesIn returns what the members of a view have published. Each placement has the entries of only one group.
func statesIn(view *hearsay.View, node *hearsay.Node) (map[string]*hearsayv1.PlacementState, error) {
	states := map[string]*hearsayv1.PlacementState{}
	lineages := map[string]unlinked.Lineage{}
	for m := range view.Members() {
		types, err := node.StateOf(m.ID)
		if err != nil {
			return nil, fmt.Errorf("placement: %w", errortext.Cause(err))
		}
		for _, t := range types {
			lineages[m.ID] = cmp.Or(lineages[m.ID], unlinked.LineageIn(t.TypeID, t.Message))
		}
		i := slices.IndexFunc(types, func(t hearsay.EncodedState) bool { return t.TypeID == stateType })
		published := &hearsayv1.PlacementState{}
		if i < 0 || published.Unmarshal(types[i].Message) != nil {
			continue // also if a newer version has written it
		}
		states[m.ID] = published
	}
	keepOneGroup(states, lineages, lineages[view.Self])
	return states, nil
}

// readAll returns the members that may own shards, sorted by compareMembers. Unlike readChanges, it reads every member,
// and does not check to which quorum a member belongs. So it works on the partial Shards of tableIn.
func (s *Shards) readAll(view *hearsay.View, stateOf stateOf) (members []Member) {
	for m := range view.Members() {
		if published, ready, isOpen := s.parseEntry(stateOf(m).GetPlacements()[s.config.Name]); isOpen {
			if member, mayOwn := s.memberOf(m, published, ready); mayOwn {
				members = append(members, member)
			}
		}
	}
	slices.SortFunc(members, compareMembers)
	return members
}

// maxInspectWork limits the pairs of a shard and a member that Inspect compares. It allows 200,000
// shards with 300 members, and takes up to half a second.
const maxInspectWork = 1 << 26

// stateType identifies the replicated state of placements.
var stateType = state.TypeID(hearsayv1.NewPlacementStateReplica().TypeName())

// configOf returns the configuration of a placement whose settings a member has published. It
// returns false if this program cannot compute the owners.
func configOf(name string, p *hearsayv1.PlacementSettings) (c Config, ok bool) {
	c = Config{Name: name, Shards: int(p.Shards), Copies: int(p.Copies)}
	role, isRole := strings.CutPrefix(p.Filter, roleFilter)
	if isRole {
		c.Filter = Role(role)
	}
	isInRange := checkShards(c.Shards) == nil && checkCopies(c.Copies) == nil
	isFilterKnown := isRole || p.Filter == ""
	return c, p.Rule == ruleVersion && isInRange && isFilterKnown
}
