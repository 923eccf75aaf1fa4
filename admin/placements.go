package admin

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/hearsay-gossip/hearsay/placement"
)

// Placement has the owners of the shards of one placement; see package placement.
type Placement struct {
	Name string `json:"name"`
	// Epoch has 16 hexadecimal digits.
	Epoch string `json:"epoch"`
	// Owners has the node IDs of the owners of each shard, the first owner first.
	Owners [][]string `json:"owners"`
}

// placementList is the answer of /v1/placements.
type placementList struct {
	Placements []Placement `json:"placements"`
}

func (h *handler) placements(r *http.Request) (any, error) {
	tables, err := askLoop(r.Context(), h, func() (map[string]*placement.Table, error) { return placement.Inspect(h.node) })
	if err != nil {
		return nil, err
	}
	list := placementList{Placements: []Placement{}}
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		p := Placement{Name: name, Epoch: fmt.Sprintf("%016x", tables[name].Epoch())}
		for shard := range tables[name].Shards() {
			p.Owners = append(p.Owners, tables[name].OwnersOf(shard))
		}
		list.Placements = append(list.Placements, p)
	}
	return list, nil
}

// Placements returns the owners of the shards of all placements in the cluster; see
// placement.Inspect.
func (c *Client) Placements(ctx context.Context) ([]Placement, error) {
	var list placementList
	err := c.get(ctx, "/v1/placements", nil, &list)
	return list.Placements, err
}
