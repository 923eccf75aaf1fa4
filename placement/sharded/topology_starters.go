package sharded

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
)

// starters has the members of the cluster that have not opened the service, by ID. A silent one may never do so. A loading one
// is about to, with data on disk, so a leaseholder that lacks data waits for it. Only Service.newTopology uses it.
type starters map[string]inside.Stage

// note records how far another member has come with starting the service.
func (s starters) note(id string, stage inside.Stage) {
	if stage == inside.Silent || stage == inside.Loading {
		s[id] = stage
	} else {
		delete(s, id)
	}
}

// at returns the sorted IDs of the members at a stage.
func (s starters) at(stage inside.Stage) (ids []string) {
	for id, theirs := range s {
		if theirs == stage {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}
