package main

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/admin"
)

func TestExportLastsAsLongAsTheAgentSends(t *testing.T) {
	for _, c := range []struct {
		pause      time.Duration
		flags      []string
		isComplete bool
	}{
		{5 * time.Second, nil, true},
		{time.Minute, nil, false},
		{5 * time.Second, []string{"-timeout", "12s"}, false},
	} {
		inBubble(t, func(t *testing.T, h host) {
			const lines = 10
			listener, err := h.ListenLocal(t.Context(), anyPort)
			if err != nil {
				t.Fatal(err)
			}
			slow := func(w http.ResponseWriter, r *http.Request) {
				for range lines {
					fmt.Fprintln(w, `{"key":"k","value":"v"}`)
					_ = http.NewResponseController(w).Flush()
					select {
					case <-time.After(c.pause):
					case <-r.Context().Done():
					}
				}
			}
			server := http.Server{Handler: http.HandlerFunc(slow)}
			defer server.Close()
			go func() { _ = server.Serve(listener) }()
			for _, command := range [][]string{{"kv", "export"}, {"field", "list", "F.f", "-json"}} {
				code, out, errs := h.invoke(t, slices.Concat(command, c.flags, []string{"-admin", admin.Address(listener)})...)
				if (code == 0) != c.isComplete || (strings.Count(out, "\n") == lines) != c.isComplete {
					t.Errorf("%v, %+v: exit code %d: %s%s", command, c, code, out, errs)
				}
			}
		})
	}
}
