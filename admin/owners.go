package admin

import (
	"context"
	"net/http"
	"net/url"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
)

// Ownership tells which members are responsible for a key.
type Ownership struct {
	// Name and Epoch are those of the Placement.
	Name  string `json:"name"`
	Epoch string `json:"epoch"`
	// Shard is the shard of the key, and Shards the number of all shards.
	Shard  int `json:"shard"`
	Shards int `json:"shards"`
	// Owners lists the owners, primary first. It is empty if no member is eligible to own shards.
	Owners []hearsay.Member `json:"owners"`
	// Holds reports whether the node holds the key. It is false for a placement that has no quorum, or is not in Config.Placements.
	Holds bool `json:"holds"`
	// Fence is the fencing token. ValidSeconds is the length of the lease, measured from before the request was sent: no
	// other member holds the key during that time. Both are 0 unless Holds is true. See placement.Shards.Promise.
	Fence        uint64  `json:"fence"`
	ValidSeconds float64 `json:"valid_seconds"`
	// Freshness is stale if the owners may have changed without the node's knowledge. Holds is reliable in any case.
	Freshness hearsay.Freshness `json:"freshness,omitzero"`
}

func (h *handler) owners(r *http.Request) (any, error) {
	query := r.URL.Query()
	if !query.Has("key") {
		return nil, newError(CodeBadRequest, "key is missing: give ?key=KEY, which may be empty")
	}
	if _, err := h.knownView(r.Context()); err != nil {
		return nil, err
	}
	name := query.Get("placement")
	table, err := h.table(r.Context(), name)
	if err != nil {
		return nil, err
	}
	o := Ownership{
		Name: name, Epoch: epochOf(table), Shard: table.ShardOf([]byte(query.Get("key"))), Shards: table.Shards(), Owners: []hearsay.Member{},
	}
	view := h.node.View()
	o.Freshness = view.Freshness
	for _, id := range table.OwnersOf(o.Shard) {
		m, _ := view.LastGood().Get(id)
		m.ID = id // the view can be newer than the table
		o.Owners = append(o.Owners, m)
	}
	isFirstOwner := len(o.Owners) > 0 && o.Owners[0].ID == h.node.ID()
	if own := h.Placements[name]; isFirstOwner && h.asksForLeases(own) {
		fence, valid := own.Promise(o.Shard)
		o.Holds, o.Fence, o.ValidSeconds = fence != 0, fence, valid.Seconds()
	}
	return o, nil
}

// asksForLeases reports whether a request for owners also asks a placement, which may be nil, for a lease. Without a quorum, that
// raises a finding. The agent raises its own instead, unless its settings say that the service needs only owners.
func (h *handler) asksForLeases(own *placement.Shards) bool {
	if own == nil {
		return false
	}
	return own.HasLeases() || h.Agent == nil
}

// Owners returns the owners of a key in a placement, and whether the node holds it.
// While the node's view is pending, it has CodePending.
func (c *Client) Owners(ctx context.Context, placement string, key []byte) (Ownership, error) {
	var o Ownership
	err := c.get(ctx, "/v1/owners", url.Values{"placement": {placement}, "key": {string(key)}}, &o)
	return o, err
}
