package admin

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestImportWritesNothingOfAnUploadThatBreaks(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		const line = `{"key":"a","value":"1"}` + "\n"
		k := keepers(t, Config{}, "a")[0]
		send := func(input io.Reader) error {
			_, err := k.client.ImportKV(t.Context(), input, 0, clusterstate.ImportOptions{})
			return err
		}
		for _, contentType := range []string{"", "text/plain", "application/x-www-form-urlencoded", "multipart/form-data", "application/json"} {
			if code := codeOf(t, request(t, k.handler, http.MethodPost, "/v1/kv/import", contentType, line)); code != CodeContentType {
				t.Errorf("%q gets %s", contentType, code)
			}
		}
		for _, query := range []string{"dry_run=yes", "wait=-1", "timeout=0"} {
			if code := codeOf(t, request(t, k.handler, http.MethodPost, "/v1/kv/import?"+query, typeBytes, line)); code != CodeBadRequest {
				t.Errorf("%s gets %s", query, code)
			}
		}
		input, upload := io.Pipe()
		first := make(chan error)
		go func() { first <- send(input) }()
		_, _ = io.WriteString(upload, line)
		synctest.Wait()
		if refusal, ok := errors.AsType[*Error](send(strings.NewReader(line))); !ok || refusal.Code != CodeBusy {
			t.Errorf("a second import gets %v", refusal)
		}
		if upload.CloseWithError(errors.New("the disk fails")); <-first == nil {
			t.Error("the broken upload succeeds")
		}
		synctest.Wait()
		k.requireList("")
		must(t, send(strings.NewReader(line)))
		k.requireList("", "a=1")
	})
}

// After its last value, the export of a large state takes a while to find that there are no other types.
func TestExportMayEndLongAfterItsLastLine(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		k := keepers(t, Config{}, "a")[0]
		slow := kvLines(func(_ *handler, _ *http.Request, out stream) {
			out.writeLine(counterEntry("n", 1))
			<-time.After(2 * DefaultRequestTimeout)
		})
		h := newHandler(k.node, Config{ClusterState: k.store})
		server := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _ = slow.serve(h, w, r) })
		for _, err := range piped(t, server).ExportKV(t.Context()) {
			must(t, err)
		}
	})
}
