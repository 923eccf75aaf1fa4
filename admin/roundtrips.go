package admin

import (
	"context"
	"net/http"
	"time"
)

// RoundTrip is the result of hearsay.Node.RoundTrip for a member.
type RoundTrip struct {
	ID string `json:"id"`
	// Time is in nanoseconds in JSON.
	Time time.Duration `json:"round_trip"`
}

// roundTripList is the answer of /v1/round-trips.
type roundTripList struct {
	Members []RoundTrip `json:"members"`
}

func (h *handler) roundTrips(*http.Request) (any, error) {
	list := roundTripList{Members: []RoundTrip{}}
	for _, m := range h.node.Nearest(h.node.View().Len(), nil) {
		if d, ok := h.node.RoundTrip(m.ID); ok {
			list.Members = append(list.Members, RoundTrip{m.ID, d})
		}
	}
	return list, nil
}

// RoundTrips returns the round trips from the node to the live members, the nearest first. It leaves out unknown ones.
func (c *Client) RoundTrips(ctx context.Context) ([]RoundTrip, error) {
	var list roundTripList
	err := c.get(ctx, "/v1/round-trips", nil, &list)
	return list.Members, err
}
