package admin

import (
	"context"
	"encoding/json"
	"io"
	"iter"
	"net/http"
)

func (h *handler) writeBackup(_ *http.Request, out stream) {
	_ = h.ClusterState.WriteBackup(streamWriter{out}) // only the client can fail
}

// streamWriter is a stream as an io.Writer.
type streamWriter struct{ stream }

// Write implements io.Writer.
func (w streamWriter) Write(part []byte) (int, error) {
	if !w.write(part) {
		return 0, io.ErrClosedPipe
	}
	return len(part), nil
}

// BackupKV returns an iterator over the lines of [clusterstate.Store.WriteBackup]. An error ends the loop, and means that
// the backup is incomplete.
func (c *Client) BackupKV(ctx context.Context) iter.Seq2[json.RawMessage, error] {
	return readLines[json.RawMessage](ctx, c, "/v1/kv/backup", nil)
}
