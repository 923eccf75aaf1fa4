package admin

import (
	"context"

	"github.com/hearsay-gossip/hearsay/internal/node/reportcalls"
)

// reports collects what libraries have reported on other members, such as the last run of a job.
func (h *handler) reports(ctx context.Context, body *reportcalls.Question) (any, error) {
	if len(body.Prefixes) == 0 {
		return nil, newError(CodeBadRequest, `prefixes is missing: give the beginnings of the names of libraries, such as ["job/"]`)
	}
	if _, err := h.knownView(ctx); err != nil {
		return nil, err
	}
	release, err := h.acquireCommand(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	return reportcalls.Ask(ctx, h.node, *body)
}
