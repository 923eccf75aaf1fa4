package admin

import (
	"context"

	"github.com/hearsay-gossip/hearsay/internal/operate/httpserver"
)

// places limits the number of long requests of one kind. It contains a token for each of them.
type places chan struct{}

// take takes a place until release is called, or reports false. Meanwhile, the request does not count for the server's
// limit of connections, so long requests cannot keep short ones out.
func (p places) take(ctx context.Context) (release func(), ok bool) {
	select {
	case p <- struct{}{}:
		countAgain := httpserver.Exempt(ctx)
		return func() { countAgain(); <-p }, true
	default:
		return nil, false
	}
}

// acquireStream takes a place for a request that reads a stream. ctx is that of the request.
func (h *handler) acquireStream(ctx context.Context) (release func(), err error) {
	if release, ok := h.streams.take(ctx); ok {
		return release, nil
	}
	return nil, newError(CodeBusy, "%d clients are already reading streams: try again later, or raise the agent's -max-streams", cap(h.streams))
}

// acquireCommand takes a place for a request that waits for other members. ctx is that of the request.
func (h *handler) acquireCommand(ctx context.Context) (release func(), err error) {
	if release, ok := h.commands.take(ctx); ok {
		return release, nil
	}
	return nil, newError(CodeBusy, "%d requests are already waiting: try again later, or raise the agent's -max-streams", cap(h.commands))
}
