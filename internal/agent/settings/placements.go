package settings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/config"
)

// Placements has the placements in which the agent takes part.
type Placements struct {
	All []Placement
}

// Placement has the fields of a placement.Config. Role is that of its filter, or empty.
type Placement struct {
	Name, Role             string
	Shards, Copies, Weight int
	// OwnersOnly opens the placement without the quorum.
	OwnersOnly bool
}

// placementSettings are the agent's settings for placements. The limits are those of package placement.
func placementSettings(a *Agent) []config.Setting {
	return []config.Setting{config.Records("agent.placements", &a.Placements.All, config.RecordForm[Placement]{
		Fields: func(p *Placement) []config.Setting {
			return []config.Setting{
				config.Text("name", 0, 64, &p.Name, "Name of the placement. Optional if the cluster has only one.").WithDefault("none"),
				config.Number("shards", "", 1, 1<<20, 0, &p.Shards, "The number of shards, such as 4096 for up to 50 members.").WithDefault("").Required(),
				config.Number("copies", "", 1, 16, 1, &p.Copies, "The number of replicas of each shard."),
				config.Number("weight", "", 1, 1000, 100, &p.Weight, "This member's share of the shards, relative to the other members' weights."),
				config.Text("role", 0, 59, &p.Role, "Restricts ownership to members with this role.").WithDefault("none"),
				config.Boolean("owners_only", &p.OwnersOnly, "Declares that the service asks only for owners. The placement then has no leases, and needs no quorum."),
			}
		},
		Short: placementFields,
		Check: func(p *Placement, earlier []Placement) error {
			if slices.ContainsFunc(earlier, func(other Placement) bool { return other.Name == p.Name }) {
				return fmt.Errorf("an earlier placement has the name %q: give another one", p.Name)
			}
			return nil
		},
	}, "Placements in which the agent owns shards and holds leases on behalf of its service. Every field except `weight` "+
		"must be the same on all members. Flag: `-placement`.")}
}

// placementFields reads an entry like name=jobs,shards=64.
func placementFields(entry string) (map[string]string, error) {
	values := map[string]string{}
	for pair := range strings.SplitSeq(entry, ",") {
		name, value, isPair := strings.Cut(pair, "=")
		name = strings.TrimSpace(name)
		if !isPair {
			return nil, fmt.Errorf("%q is not FIELD=VALUE: write the entry like name=jobs,shards=64", notation.Abridge(pair))
		}
		if _, isSet := values[name]; isSet {
			return nil, fmt.Errorf("%s is set twice: keep one", notation.Abridge(name))
		}
		values[name] = strings.TrimSpace(value)
	}
	return values, nil
}
