package checks

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
)

func TestHTTPSCheckHasServerNameCAAndHeaders(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		server := &httptest.Server{Listener: testnode.Listener(t), Config: &http.Server{ErrorLog: log.New(io.Discard, "", 0)}}
		server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.TLS.ServerName != "example.com" || r.Host != "shop" || r.Header.Get("Authorization") != "secret" {
				http.Error(w, fmt.Sprint(r.Header), http.StatusForbidden)
			}
		})
		server.StartTLS() // with a certificate for example.com
		defer server.Close()
		r, ca := start(t), filepath.Join(t.TempDir(), "ca.pem")
		r.must(os.WriteFile(ca, []byte("no certificate"), 0o600))
		if _, err := Prepare([]settings.Check{{HTTP: server.URL, CAFile: ca}}, func(int) settings.Origin { return settings.Origin{} }); err == nil {
			t.Error("a CA file without a certificate is accepted")
		}
		r.must(os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
		for _, test := range []struct{ name, ca, host, want string }{
			{"example.com", ca, "shop", "HTTP 200 OK"},
			{"example.com", ca, "other", "HTTP 403 Forbidden"},
			{"other.test", ca, "shop", "set tls_server_name or ca_file"},
			{"example.com", "", "shop", "set tls_server_name or ca_file"},
		} {
			headers := map[string]string{"host": test.host, "Authorization": "secret"}
			r.Replace([]Check{repeated(settings.Check{HTTP: server.URL, TLSServerName: test.name, CAFile: test.ca, Headers: headers})})
			time.Sleep(time.Second / 2)
			if got := fmt.Sprint(r.Checks(), r.node.Stats().Libraries); !strings.Contains(got, test.want) || strings.Contains(got, "secret") {
				t.Errorf("%v: %s", test, got)
			}
		}
	})
}

func TestTooManyRequestsAreAWarningOnlyIfAskedFor(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var status atomic.Int32
		status.Store(http.StatusTooManyRequests)
		_, address := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(status.Load())) })
		r := start(t, repeated(settings.Check{HTTP: "http://" + address}))
		r.after(time.Minute, unhealthy)
		r.Replace([]Check{repeated(settings.Check{HTTP: "http://" + address, Warnings: true})})
		r.after(time.Minute, hearsay.HealthDegraded)
		status.Store(http.StatusInternalServerError)
		r.after(time.Second, hearsay.HealthDegraded)
		r.after(time.Second, unhealthy)
	})
}
