package admin

import (
	"context"
	"encoding/json"
	"iter"
	"net/http"
)

func (h *handler) writeBackup(_ *http.Request, out stream) {
	_ = h.ClusterState.WriteBackup(out) // only the client can fail
}

// BackupKV returns an iterator over the lines of [clusterstate.Store.WriteBackup]. An error ends the loop, and means that
// the backup is incomplete.
func (c *Client) BackupKV(ctx context.Context) iter.Seq2[json.RawMessage, error] {
	return readLines[json.RawMessage](ctx, c, "/v1/kv/backup", nil)
}
