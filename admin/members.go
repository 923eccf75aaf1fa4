package admin

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
)

// Member is a member with the metadata that it publishes. It embeds a [hearsay.Member].
//
//	type Member struct {
//		Member
//		Roles      []string
//		Labels     map[string]string
//		AppVersion string
//	}
type Member = members.Member

// Filter selects the members that meet all its fields. The zero value selects all members. Status and Health are the
// types of package hearsay.
//
//	type Filter struct {
//		Role      []string // the member has all these roles
//		Label     []string // it has all these labels: NAME=VALUE, or NAME for any value
//		Service   []string // it has all these services
//		Zone      []string // it is in one of these zones
//		Status    []Status // it has one of these statuses
//		Health    []Health // it has one of these healths
//		Available bool     // hearsay.Member.Available is true
//	}
type Filter = members.Filter

// memberList is the answer of /v1/members. It has all fields of the JSON of a hearsay.View.
type memberList struct {
	Version     uint64               `json:"version"`
	Hash        hash                 `json:"hash"`
	Self        string               `json:"self"`
	ObservedAt  time.Time            `json:"observed_at"`
	Freshness   hearsay.Freshness    `json:"freshness,omitzero"`
	Members     []Member             `json:"members"`
	Gone        []Member             `json:"gone,omitempty"`
	Quarantines []hearsay.Quarantine `json:"quarantines,omitempty"`
}

func (h *handler) members(r *http.Request) (any, error) {
	filter, err := members.ParseQuery(r.URL.Query())
	if err != nil {
		return nil, newError(CodeBadRequest, "invalid filter: %v", err)
	}
	view := h.node.View()
	listed := view
	if !filter.IsDiagnostic() {
		if view, err = h.knownView(r.Context()); err != nil {
			return nil, err
		}
		listed = view.LastGood()
	}
	return memberList{
		Version: view.Version, Hash: hash(view.Hash), Self: view.Self, ObservedAt: view.ObservedAt, Quarantines: view.Quarantines,
		Freshness: view.Freshness, Members: members.Select(h.node, listed.Members(), filter), Gone: members.Select(h.node, listed.Gone(), filter),
	}, nil
}

// FindMembers returns the members that match a filter, with their metadata: the live ones, and then those that are gone.
//
// While the node's view is pending, the error has CodePending. While it is stale, the members are those of View.LastGood.
// Neither applies to an empty filter, or to one whose statuses do not include up.
func (c *Client) FindMembers(ctx context.Context, filter Filter) ([]Member, error) {
	if err := filter.Check(); err != nil {
		return nil, newError(CodeBadRequest, "invalid filter: %v", err)
	}
	var list memberList
	err := c.get(ctx, "/v1/members", filter.Query(), &list)
	return slices.Concat(list.Members, list.Gone), err
}
