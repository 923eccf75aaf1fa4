package admin

import (
	"net/http"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestKVChangesOfANodeThatKnowsNoFreshness(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		client := served(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("freshness") {
				write(w, http.StatusBadRequest, newError(CodeBadRequest, "the parameter is unknown or repeated"))
				return
			}
			_, _ = w.Write([]byte(`{"complete":true}` + "\n"))
		}))
		for change, err := range client.KVChanges(t.Context(), "") {
			if change.Complete {
				return
			}
			t.Log(err)
		}
		t.Error("the stream has not begun")
	})
}
