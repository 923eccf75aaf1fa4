package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/notation"
)

// placementSettings are the agent's settings for placements. The limits are those of package placement, which a program
// that reads a configuration need not link.
func placementSettings() []setting {
	return []setting{records("agent.placements", func(s *Settings) *[]settings.Placement { return &s.agent.Placements.All }, recordForm[settings.Placement]{
		fields: func(p *settings.Placement) []setting {
			return []setting{
				text("name", 0, 64, at(&p.Name), "Name of the placement. Optional if the cluster has only one.").withDefault("none"),
				number("shards", "", 1, 1<<20, 0, at(&p.Shards), "The number of shards, such as 4096 for up to 50 members.").withDefault("").required(),
				number("copies", "", 1, 16, 1, at(&p.Copies), "Replication factor: the number of owners per shard."),
				number("weight", "", 1, 1000, 100, at(&p.Weight), "This member's share of the shards, relative to the other members' weights."),
				text("role", 0, 59, at(&p.Role), "Restricts ownership to members with this role.").withDefault("none"),
			}
		},
		short: placementFields,
		check: func(p *settings.Placement, earlier []settings.Placement) error {
			if slices.ContainsFunc(earlier, func(other settings.Placement) bool { return other.Name == p.Name }) {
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
		if name = strings.TrimSpace(name); !isPair {
			return nil, fmt.Errorf("%q is not FIELD=VALUE: write the entry like name=jobs,shards=64", notation.Abridge(pair))
		}
		if _, isSet := values[name]; isSet {
			return nil, fmt.Errorf("%s is set twice: keep one", notation.Abridge(name))
		}
		values[name] = strings.TrimSpace(value)
	}
	return values, nil
}
