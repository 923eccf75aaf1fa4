package admin

import (
	"context"
	"log/slog"

	"github.com/hearsay-gossip/hearsay"
)

func (h *handler) diagnose(ctx context.Context, _ *empty) (any, error) {
	release, err := h.acquireCommand(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	return h.node.Diagnose(ctx)
}

// Diagnose makes the node ask all members what is wrong; see Node.Diagnose.
func (c *Client) Diagnose(ctx context.Context) (hearsay.Diagnosis, error) {
	var d hearsay.Diagnosis
	err := c.post(ctx, "/v1/diagnose", empty{}, &d)
	return d, err
}

// logLevelRequest is the body of /v1/log-level.
type logLevelRequest struct {
	Level *slog.Level `json:"level"`
}

func (h *handler) setLogLevel(_ context.Context, body *logLevelRequest) (any, error) {
	switch {
	case body.Level == nil:
		return nil, newError(CodeBadRequest, "level is missing: give debug, info, warn or error")
	case h.LogLevel == nil:
		return nil, newError(CodeBadRequest, "this program has a fixed log level: its admin API was set up without a level to change")
	}
	h.LogLevel.Set(*body.Level)
	return empty{}, nil
}

// SetLogLevel changes Config.LogLevel of the node's process.
func (c *Client) SetLogLevel(ctx context.Context, level slog.Level) error {
	return c.post(ctx, "/v1/log-level", logLevelRequest{&level}, nil)
}
