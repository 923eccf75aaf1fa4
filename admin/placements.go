package admin

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
)

// Placement has the owners of the shards of one placement; see package placement.
type Placement struct {
	Name string `json:"name"`
	// Epoch has 16 hexadecimal digits.
	Epoch string `json:"epoch"`
	// Owners has the node IDs of the owners of each shard, primary first.
	Owners [][]string `json:"owners"`
	// Freshness is stale if the owners may have changed without the node's knowledge.
	Freshness hearsay.Freshness `json:"freshness,omitzero"`
}

// placementList is the answer of /v1/placements.
type placementList struct {
	Placements []Placement `json:"placements"`
}

// tables returns the owners of all placements of the cluster. For its own ones, the node's settings count.
func (h *handler) tables(ctx context.Context) (map[string]*placement.Table, error) {
	tables, err := askLoop(ctx, h, func() (map[string]*placement.Table, error) { return placement.Inspect(h.node) })
	if err != nil {
		return nil, err
	}
	for name, own := range h.Placements {
		tables[name] = own.LastGoodTable()
	}
	return tables, nil
}

// table returns the owners of one placement. It computes them only if the node has not opened the placement.
func (h *handler) table(ctx context.Context, name string) (*placement.Table, error) {
	if own := h.Placements[name]; own != nil {
		return own.LastGoodTable(), h.node.Err()
	}
	tables, err := h.tables(ctx)
	if err == nil && tables[name] == nil {
		err = newError(CodeUnknownPlacement, "unknown placement %q: this node knows %q; give one of them as ?placement=NAME, or start the agent with -placement",
			name, slices.Sorted(maps.Keys(tables)))
	}
	return tables[name], err
}

func epochOf(table *placement.Table) string { return fmt.Sprintf("%016x", table.Epoch()) }

func (h *handler) placements(r *http.Request) (any, error) {
	view, err := h.knownView(r.Context())
	if err != nil {
		return nil, err
	}
	tables, err := h.tables(r.Context())
	if err != nil {
		return nil, err
	}
	list := placementList{Placements: []Placement{}}
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		p := Placement{Name: name, Epoch: epochOf(tables[name]), Freshness: view.Freshness}
		for shard := range tables[name].Shards() {
			p.Owners = append(p.Owners, tables[name].OwnersOf(shard))
		}
		list.Placements = append(list.Placements, p)
	}
	return list, nil
}

// Placements returns the owners of the shards of all placements in the cluster; see
// placement.Inspect. While the node's view is pending, the error has CodePending.
func (c *Client) Placements(ctx context.Context) ([]Placement, error) {
	var list placementList
	err := c.get(ctx, "/v1/placements", nil, &list)
	return list.Placements, err
}
