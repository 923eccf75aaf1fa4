package httpserver

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// localGrace is the time that a client has for its first or next request before a new connection can replace its
// own. So a burst of clients waits in the queue of the listener, and disconnects no command.
const localGrace = 250 * time.Millisecond

// ServeLocal is Serve for the admin API and the web UI, on a Unix socket or a loopback address. To prevent DNS rebinding, a request
// over TCP must name this host in its Host header.
func ServeLocal(ctx context.Context, listener net.Listener, handler http.Handler, log *slog.Logger) error {
	if _, isTCP := listener.Addr().(*net.TCPAddr); isTCP {
		handler = requireLocalHost(handler)
	}
	return Serve(ctx, listener, handler, localGrace, log)
}

// requireLocalHost refuses requests whose Host header is not this host, with an admin.Error that has CodeBadHost.
func requireLocalHost(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isLocalHost(r.Host) {
			handler.ServeHTTP(w, r)
			return
		}
		WriteJSON(w, http.StatusMisdirectedRequest, map[string]string{
			"code":  "bad_host",
			"error": fmt.Sprintf("the request is for the host %q: use 127.0.0.1, [::1] or localhost", r.Host),
		})
	})
}

func isLocalHost(header string) bool {
	host, _, err := net.SplitHostPort(header)
	if err != nil {
		host = strings.Trim(header, "[]") // there is no port
	}
	if host == "localhost" {
		return true
	}
	address, err := netip.ParseAddr(host)
	return err == nil && address.Unmap().IsLoopback()
}

// WriteJSON responds with a document, which must be encodable.
func WriteJSON(w http.ResponseWriter, status int, document any) {
	body, err := json.MarshalIndent(document, "", "  ")
	if err != nil {
		panic("BUG: the answer cannot be encoded: " + err.Error())
	}
	body = append(body, '\n')
	header := w.Header()
	header.Set("Content-Type", "application/json")
	header.Set("Content-Length", strconv.Itoa(len(body)))
	header.Set("Cache-Control", "no-store")
	header.Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_, _ = w.Write(body)
}
