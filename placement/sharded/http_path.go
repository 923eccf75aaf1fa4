package sharded

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// Path is the HTTP path for replication when Config.Scheme is "https" and the node's transport is unencrypted. Otherwise
// replication uses calls. The placement's name, if any, is appended to it.
const Path = "/hearsay/sharded/"

// syncTimeout limits a Sync over HTTP.
const syncTimeout = time.Minute

func (h *httpTransport) path() string { return Path + url.PathEscape(h.s.config.Placement.Name) }

// sendSync sends a Sync to Path, and returns the reply.
func (h *httpTransport) sendSync(ctx context.Context, to *member, message []byte) ([]byte, error) {
	ctx, cancel := h.s.node.WithTimeout(ctx, syncTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, h.path(), bytes.NewReader(message))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Accept-Encoding", "identity")
	a, _, err := h.requestProven(ctx, to, r, message, maxMessageBytes, &shardedv1.Forward{})
	if err != nil {
		return nil, refusef("%s: %v", h.path(), err)
	}
	if a.status != http.StatusOK {
		return nil, refusef("%d: %s", a.status, bytes.TrimSpace(a.body))
	}
	return a.body, nil
}

// ServeHTTP receives replicated data from other members, and rejects all other senders. Register it at Path.
func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Header[proofHeader] == nil {
		http.Error(w, forMembers, http.StatusForbidden)
		return
	}
	s.web.acceptAuthenticated(w, r, maxMessageBytes, nil, func(q *request) *bufferedResponse {
		a := newResponse()
		if q.forwardedOperation != nil { // a member has passed on the request of a client
			return errorResponse(http.StatusForbidden, forMembers).complete(r.Method)
		}
		a.body, q.problem = s.receive(r.Context(), q.body)
		a.header.Set("Content-Type", "application/x-protobuf")
		return a.complete(r.Method)
	})
}
