package admin

import (
	"context"
	"net/http"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// agent is what "hearsay agent" adds to its node. Changes go through it, because it combines them with its checks and
// its configuration, and can save them.
type agent interface {
	SetMetadata(change MetadataChange) error
	UpdateServices(changes map[string]*string) error
	SetHealth(health hearsay.Health) error
	SetServiceHealth(service string, health hearsay.Health) error
	Checks() []Check
	Renew(check string, isFailing bool, output string) error
	RenewWithWarning(check, output string) error
	Reload() (Reloaded, error)
}

// Check is a health check of an agent.
type Check struct {
	Name string `json:"name"`
	// Kind is "http", "tcp", "program" or "ttl".
	Kind string `json:"kind"`
	// State is "pending" until the first result, then "passing", "warning" or "failing". Since is when that state began.
	State string    `json:"state"`
	Since time.Time `json:"since"`
	// Output is the beginning of the last output or error: one line of printable text, at most 512 bytes.
	Output string `json:"output"`
	// Services are those that the check covers, or nil if it covers the member.
	Services []string `json:"services,omitempty"`
}

// checkList is the answer of /v1/checks.
type checkList struct {
	Checks []Check `json:"checks"`
}

func (h *handler) checks(*http.Request) (any, error) {
	if h.Agent == nil {
		return checkList{[]Check{}}, nil
	}
	return checkList{h.Agent.Checks()}, nil
}

// Checks returns the health checks of an agent. Other nodes have none.
func (c *Client) Checks(ctx context.Context) ([]Check, error) {
	var list checkList
	err := c.get(ctx, "/v1/checks", nil, &list)
	return list.Checks, err
}

// renewRequest is the body of /v1/renew.
type renewRequest struct {
	Check   string `json:"check"`
	Failing bool   `json:"failing,omitempty"`
	Warning bool   `json:"warning,omitempty"`
	Output  string `json:"output,omitempty"`
}

func (h *handler) renew(ctx context.Context, body *renewRequest) (any, error) {
	switch {
	case body.Check == "":
		return nil, newError(CodeBadRequest, "check is missing: give the name of a check with a time to live")
	case body.Failing && body.Warning:
		return nil, newError(CodeBadRequest, "both failing and warning are set: give one of them")
	case h.Agent == nil:
		return nil, newError(CodeRefused, "the node is not an agent and has no checks: use /v1/health")
	case body.Warning:
		return h.runOnLoop(ctx, func() error { return h.Agent.RenewWithWarning(body.Check, body.Output) })
	}
	return h.runOnLoop(ctx, func() error { return h.Agent.Renew(body.Check, body.Failing, body.Output) })
}

// Renew marks a TTL check as passing for another TTL, or fails it immediately.
func (c *Client) Renew(ctx context.Context, check string, isFailing bool, output string) error {
	return c.post(ctx, "/v1/renew", renewRequest{Check: check, Failing: isFailing, Output: output}, nil)
}

// RenewWithWarning marks a TTL check as warning for another TTL. What it covers is then degraded, but available.
func (c *Client) RenewWithWarning(ctx context.Context, check, output string) error {
	return c.post(ctx, "/v1/renew", renewRequest{Check: check, Warning: true, Output: output}, nil)
}

// Reloaded is the result of a reload. It lists settings by name, such as "labels".
type Reloaded struct {
	// Changed are the settings whose new values the agent has applied, or whose files it has read with a new content.
	Changed []string `json:"changed"`
	// NeedRestart are the changed settings that only take effect after a restart.
	NeedRestart []string `json:"need_restart"`
	// Warnings are about settings that are discarded or have no effect.
	Warnings []string `json:"warnings,omitempty"`
}

func (h *handler) reload(ctx context.Context, _ *empty) (any, error) {
	if h.Agent == nil {
		return nil, newError(CodeRefused, "the node is not an agent and cannot reload its configuration: restart its program")
	}
	return askLoop(ctx, h, h.Agent.Reload)
}

// Reload makes an agent read its configuration again, as SIGHUP does. If that is invalid, nothing changes, and the
// error has CodeRefused. It also fails, after it has applied the settings, if it cannot load its keys or certificates.
func (c *Client) Reload(ctx context.Context) (Reloaded, error) {
	var result Reloaded
	err := c.post(ctx, "/v1/reload", empty{}, &result)
	return result, err
}
