package admin

import (
	"context"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
)

// healthRequest is the body of /v1/health. Without a service, it is about the member.
type healthRequest struct {
	Health  *hearsay.Health `json:"health"`
	Service *string         `json:"service,omitempty"`
}

func (h *handler) setHealth(ctx context.Context, body *healthRequest) (any, error) {
	switch {
	case body.Health == nil:
		return nil, newError(CodeBadRequest, "health is missing: give unreported, healthy, degraded or unhealthy")
	case body.Service != nil && *body.Service == "": // as a variable that is not set leaves it
		return nil, newError(CodeBadRequest, "service is empty: give its name, or omit it for the whole member")
	case body.Service != nil:
		return h.runOnLoop(ctx, func() error { return h.setServiceHealth(*body.Service, *body.Health) })
	case h.Agent != nil:
		return h.runOnLoop(ctx, func() error { return h.Agent.SetHealth(*body.Health) })
	}
	return h.runOnLoop(ctx, func() error { return h.machine().OverrideHealth(*body.Health) })
}

// setServiceHealth refuses an unknown service, because a mistyped drain or its end would seem to have worked.
func (h *handler) setServiceHealth(service string, health hearsay.Health) error {
	names, err := h.machine().ServiceNames()
	if err != nil {
		return err
	}
	if !slices.Contains(names, service) {
		return newError(CodeRefused, "the node has no service %.64q: give one of [%s]", service, diagnosis.List(names))
	}
	if h.Agent != nil {
		return h.Agent.SetServiceHealth(service, health)
	}
	return h.machine().SetOperatorHealth(service, health)
}

func (h *handler) machine() *nodecore.Machine {
	return nodecore.Of(h.node)
}

// SetHealth reports the health of the node's application. HealthUnhealthy drains the node: it stays a member, and other
// services should not use it. Neither Node.SetHealth nor an agent's checks end the drain, and afterwards their health
// applies again. Without a drain, HealthHealthy and HealthUnreported replace the last value of Node.SetHealth.
func (c *Client) SetHealth(ctx context.Context, reported hearsay.Health) error {
	return c.post(ctx, "/v1/health", healthRequest{Health: &reported}, nil)
}

// SetServiceHealth is SetHealth for one service of the node.
func (c *Client) SetServiceHealth(ctx context.Context, service string, reported hearsay.Health) error {
	return c.post(ctx, "/v1/health", healthRequest{&reported, &service}, nil)
}
