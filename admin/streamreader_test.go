package admin

import (
	"errors"
	"io"
	"iter"
	"net/http"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func lastError[T any](lines iter.Seq2[T, error]) (last error) {
	for _, err := range lines {
		last = err
	}
	return last
}

func TestStreamThatEndsWithinALineIsDisconnected(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		for _, isAborted := range []bool{true, false} { // a proxy may end the answer in good order
			c := piped(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				_, _ = io.WriteString(w, `{"ke`)
				_ = http.NewResponseController(w).Flush()
				if isAborted {
					panic(http.ErrAbortHandler)
				}
			}))
			ctx := t.Context()
			_, ofImport := c.ImportKV(ctx, strings.NewReader(""), 0, clusterstate.ImportOptions{})
			for name, err := range map[string]error{
				"events":        lastError(c.Events(ctx)),
				"key changes":   lastError(c.KVChanges(ctx, "")),
				"export":        lastError(c.ExportKV(ctx)),
				"backup":        lastError(c.BackupKV(ctx)),
				"messages":      lastError(c.Subscribe(ctx, "t")),
				"entries":       lastError(fieldClient{c}.Entries(ctx, typedstate.Query{})),
				"field changes": lastError(fieldClient{c}.Changes(ctx, typedstate.Query{})),
				"import":        ofImport,
			} {
				if !errors.Is(err, ErrDisconnected) {
					t.Errorf("%s, aborted %v: %v", name, isAborted, err)
				}
			}
		}
	})
}
