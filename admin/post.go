package admin

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/operate/stopping"
)

// post returns the endpoint for a function with a JSON body. Each call is
// logged with the name of the change, unless change is empty.
func post[B any](change string, call func(h *handler, ctx context.Context, body *B) (any, error)) endpoint {
	return postUpTo(MaxBodyBytes, change, call)
}

// postUpTo is post with another limit for the body.
func postUpTo[B any](maxBytes int64, change string, call func(h *handler, ctx context.Context, body *B) (any, error)) endpoint {
	return endpoint{serve: func(h *handler, w http.ResponseWriter, r *http.Request) error {
		var body B
		endTurn, err := h.receive(w, r, maxBytes, &body)
		if err != nil {
			return err
		}
		defer endTurn()
		answer, err := call(h, r.Context(), &body)
		if change != "" {
			h.logChange(change, &body, err)
		}
		if err != nil {
			return err
		}
		h.write(w, http.StatusOK, answer)
		return nil
	}}
}

// logChange logs a requested change and its result.
func (h *handler) logChange(change string, body any, err error) {
	request, _ := json.Marshal(body) // the body was decoded from JSON
	log := h.Logger.With("node", h.node.ID(), "change", change, "request", string(request))
	if err != nil {
		log.Warn("admin request failed", "error", err)
		return
	}
	log.Info("admin request completed")
}

// empty is a request or an answer without fields.
type empty struct{}

// memberRequest is the body of requests about one member.
type memberRequest struct {
	ID string `json:"id"`
}

func (h *handler) forget(ctx context.Context, body *memberRequest) (any, error) {
	if body.ID == "" {
		return nil, newError(CodeBadRequest, "id is missing: give the node ID of the dead member")
	}
	return h.runOnLoop(ctx, func() error { return h.node.Forget(body.ID) })
}

// convergeRequest is the body of /v1/converge.
type convergeRequest struct {
	// ApartFromQuarantines lets each member hide those that it has quarantined.
	ApartFromQuarantines bool `json:"apart_from_quarantines,omitempty"`
}

// convergeAnswer is the answer of /v1/converge.
type convergeAnswer struct {
	Version uint64 `json:"version"`
	Hash    hash   `json:"hash"`
	Members int    `json:"members"`
	// ApartFromQuarantines is true if a member does so.
	ApartFromQuarantines bool `json:"apart_from_quarantines,omitempty"`
}

// converge waits until the node has joined and all live members have the same
// view, or until the client disconnects.
func (h *handler) converge(ctx context.Context, body *convergeRequest) (any, error) {
	release, err := h.acquireCommand(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	if err := h.node.WaitJoined(ctx); err != nil {
		return nil, err
	}
	var view hearsay.Converged
	var isPartial bool
	if body.ApartFromQuarantines {
		view, isPartial, err = h.machine().WaitConvergedApartFromQuarantines(ctx)
	} else {
		view, err = h.node.WaitConverged(ctx)
	}
	if err != nil {
		return nil, err
	}
	return convergeAnswer{view.Version, hash(view.Hash), view.Members, isPartial}, nil
}

// joinRequest is the body of /v1/join.
type joinRequest struct {
	Addresses []string `json:"addresses"`
}

// join merges the clusters of other nodes, or ends when the client disconnects.
func (h *handler) join(ctx context.Context, body *joinRequest) (any, error) {
	release, err := h.acquireCommand(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	return empty{}, h.node.Join(ctx, body.Addresses...)
}

// leaveRequest is the body of /v1/leave, and the answer of /v1/leave-timeout.
type leaveRequest struct {
	Timeout duration `json:"timeout,omitempty"`
}

// leave drains the node, and lets it leave. It continues if the client
// disconnects, because a node that ended without the announcement would be
// suspected. It does not count for MaxStreams, so that other requests cannot prevent it.
func (h *handler) leave(_ context.Context, body *leaveRequest) (any, error) {
	timeout := time.Duration(body.Timeout)
	if timeout == 0 {
		timeout = h.LeaveTimeout
	}
	if timeout < 0 || timeout > bounds.MaxLeaveTimeout {
		return nil, newError(CodeBadRequest, "timeout is %v: give a duration above 0 and up to %v", timeout, bounds.MaxLeaveTimeout)
	}
	err := stopping.Request(h.node, timeout)
	if errors.Is(err, clusterstate.ErrUnconfirmed) {
		return nil, newError(CodeUnconfirmed, "the node has stopped, and its last writes may be lost: %s", messageOf(err))
	}
	return empty{}, err
}

// leaveTimeout answers with the timeout that the node asks for, so that a client knows how long to wait for the leave.
func (h *handler) leaveTimeout(*http.Request) (any, error) {
	return leaveRequest{duration(stopping.OwnTimeout(h.node))}, nil
}
