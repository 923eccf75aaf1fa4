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
				text("name", 0, 64, at(&p.Name), "The name of the placement. A cluster with only one needs none.").withDefault("none"),
				number("shards", "", 1, 1<<20, 0, at(&p.Shards), "The number of shards, such as 4096 for up to 50 members.").withDefault("").required(),
				number("copies", "", 1, 16, 1, at(&p.Copies), "The number of owners of each shard."),
				number("weight", "", 1, 1000, 100, at(&p.Weight), "The share of this member, relative to the weights of the others."),
				text("role", 0, 59, at(&p.Role), "Only members with this role own shards. Without it, all members that take part do.").withDefault("none"),
			}
		},
		short: placementFields,
		check: func(p *settings.Placement, earlier []settings.Placement) error {
			if slices.ContainsFunc(earlier, func(other settings.Placement) bool { return other.Name == p.Name }) {
				return fmt.Errorf("an earlier placement has the name %q: give another one", p.Name)
			}
			return nil
		},
	}, "The placements in which the agent owns and holds keys for its service. All fields but weight must be equal on all members.")}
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
