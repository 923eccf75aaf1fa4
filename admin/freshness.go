package admin

import (
	"context"
	"net/http"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
)

// freshnessHeader is in each answer of a node whose view is not current.
const freshnessHeader = "Hearsay-Freshness"

// markFreshness sets or removes the header of an answer that begins now.
func (h *handler) markFreshness(w http.ResponseWriter) {
	if freshness := h.node.View().Freshness; freshness != hearsay.FreshnessCurrent {
		w.Header().Set(freshnessHeader, freshness.String())
	} else {
		w.Header().Del(freshnessHeader)
	}
}

// knownView returns the view, or an error while it is pending.
func (h *handler) knownView(ctx context.Context) (*hearsay.View, error) {
	if view := h.node.View(); view.Freshness != hearsay.FreshnessPending {
		return view, nil
	}
	if err := h.node.Err(); err != nil {
		return nil, err
	}
	return nil, newError(CodePending, "the node does not know its cluster yet: %s", h.whyNotYet(ctx))
}

// awaitKnownView waits while the view is pending.
func (h *handler) awaitKnownView(ctx context.Context) (*hearsay.View, error) {
	for view := range h.node.Views(ctx) {
		if view.Freshness != hearsay.FreshnessPending {
			return view, nil
		}
	}
	if err := h.node.Err(); err != nil {
		return nil, err
	}
	view, err := h.knownView(context.WithoutCancel(ctx))
	if err != nil {
		return nil, newError(CodeTimeout, "%v", err)
	}
	return view, nil
}

// whyNotYet returns the reason and the remedy for a request that has come too early.
func (h *handler) whyNotYet(ctx context.Context) string {
	findings, _ := askLoop(ctx, h, h.node.Findings) // the request fails anyway
	for _, f := range findings {
		if f.Kind == diagnosis.ViewNotCurrent {
			return f.String()
		}
	}
	return "try again; if this lasts, hearsay doctor names the cause"
}

// reportFreshness passes the freshness in a header or a line to OnFreshness.
func (c *Client) reportFreshness(text string) {
	if c.OnFreshness == nil {
		return
	}
	freshness := hearsay.FreshnessCurrent
	if text != "" && freshness.UnmarshalText([]byte(text)) != nil {
		freshness = hearsay.FreshnessStale // a later version has another way of not being current
	}
	c.OnFreshness(freshness)
}
