package admin

import (
	"net/http"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/state"
)

// get returns the endpoint for a function that returns a JSON document.
func get(read func(h *handler, r *http.Request) (any, error), parameters ...string) endpoint {
	return endpoint{parameters: parameters, serve: func(h *handler, w http.ResponseWriter, r *http.Request) error {
		document, err := read(h, r)
		if err != nil {
			return err
		}
		h.write(w, http.StatusOK, document)
		return nil
	}}
}

func (h *handler) serveStatus(w http.ResponseWriter, r *http.Request) error {
	if query := r.URL.Query(); query.Has("member") {
		if id := query.Get("member"); !h.isKnown(id) {
			return unknownMember(id)
		}
	}
	h.setWriteDeadline(w)
	h.status.ServeHTTP(w, r)
	return nil
}

// isKnown reports whether the node's view contains a member.
func (h *handler) isKnown(id string) bool {
	_, known := h.node.View().Get(id)
	return known
}

func (h *handler) serveMetrics(w http.ResponseWriter, r *http.Request) error {
	h.setWriteDeadline(w)
	h.metrics.ServeHTTP(w, r)
	return nil
}

// Metadata is the metadata that a member publishes, with its health.
type Metadata struct {
	ID      string            `json:"id"`
	Roles   []string          `json:"roles"`
	Labels  map[string]string `json:"labels"`
	Version string            `json:"version"`
	Health  hearsay.Health    `json:"health"`
}

// metadataList is the answer of /v1/metadata for all members.
type metadataList struct {
	Members []Metadata `json:"members"`
}

func (h *handler) metadata(r *http.Request) (any, error) {
	view, query := h.node.View(), r.URL.Query()
	if query.Has("member") {
		m, known := view.Get(query.Get("member"))
		if !known {
			return nil, unknownMember(query.Get("member"))
		}
		return h.metadataOf(m), nil
	}
	list := metadataList{Members: []Metadata{}}
	for m := range view.Members() {
		list.Members = append(list.Members, h.metadataOf(m))
	}
	for m := range view.Gone() {
		list.Members = append(list.Members, h.metadataOf(m))
	}
	return list, nil
}

// metadataOf returns the metadata of a member. Empty lists are not nil, so that
// JSON has no null.
func (h *handler) metadataOf(m hearsay.Member) Metadata {
	all := Metadata{ID: m.ID, Roles: []string{}, Labels: map[string]string{}, Health: m.Health}
	if m.ID == h.node.ID() { // the view shows a change only a moment later
		all.Health = hearsay.Health(h.node.Metadata().Own().Health)
	}
	published, ok := h.node.Metadata().Of(m.ID)
	if !ok {
		return all
	}
	if published.Roles != nil {
		all.Roles = published.Roles
	}
	if published.Labels != nil {
		all.Labels = published.Labels
	}
	all.Version = published.Version
	return all
}

// memberState is the answer of /v1/state.
type memberState struct {
	ID    string                 `json:"id"`
	Types []hearsay.EncodedState `json:"types"`
}

func (h *handler) state(r *http.Request) (any, error) {
	id := r.URL.Query().Get("member")
	if !h.isKnown(id) {
		return nil, unknownMember(id)
	}
	types, err := askLoop(r.Context(), h, func() ([]hearsay.EncodedState, error) { return h.node.StateOf(id) })
	for i, t := range types {
		if t.TypeID == placementType {
			types[i].Message = withoutAnnexes(t.Message)
		}
	}
	return memberState{ID: id, Types: append([]hearsay.EncodedState{}, types...)}, err
}

// placementType identifies the member state of placements.
var placementType = state.TypeID(hearsayv1.NewPlacementStateReplica().TypeName())

// withoutAnnexes returns the state of placements without what package sharded adds to it. That has the secret with which
// a node proves that it may pass on requests.
func withoutAnnexes(encoded []byte) []byte {
	var published hearsayv1.PlacementState
	if published.Unmarshal(encoded) != nil {
		return []byte{}
	}
	for _, p := range published.Placements {
		if p != nil {
			p.Annex = nil
		}
	}
	return published.AppendTo([]byte{})
}
