package admin

import (
	"context"
	"io"
	"net/http"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
	"github.com/hearsay-gossip/hearsay/internal/operate/typedmaps"
)

// backupAnswer is a stream that begins with its first byte, so that an earlier error has an HTTP status.
type backupAnswer struct {
	stream
	hasBegun bool
}

// Write implements io.Writer.
func (a *backupAnswer) Write(part []byte) (int, error) {
	if !a.hasBegun {
		a.stream, a.hasBegun = a.h.beginStream(a.w, typeLines), true
	}
	return a.stream.Write(part)
}

func (h *handler) serveBackup(w http.ResponseWriter, r *http.Request) error {
	var request typedmaps.BackupRequest
	endTurn, err := h.receive(w, r, MaxBodyBytes, &request)
	if err != nil {
		return err
	}
	defer endTurn()
	if _, err := h.knownView(r.Context()); err != nil {
		return err
	}
	release, err := h.acquireStream(r.Context())
	if err != nil {
		return err
	}
	defer release()
	var state fieldstore.Gatherer
	if h.ClusterState != nil {
		state = private.Of(h.ClusterState)
	}
	answer := &backupAnswer{stream: stream{h, w}}
	err = h.maps.Backup(r.Context(), answer, request, state)
	if err != nil && answer.hasBegun {
		answer.flush()              // the last line has the cause
		panic(http.ErrAbortHandler) // so that a client that does not look at it fails too
	}
	answer.end()
	return mapError(err)
}

// Backup implements typedmaps.Node.
func (c privateClient) Backup(ctx context.Context, request typedmaps.BackupRequest) (io.ReadCloser, error) {
	answer, err := c.client.send(ctx, http.MethodPost, "/v1/backup", nil, request)
	if err != nil {
		return nil, err
	}
	return answer.Body, nil
}
