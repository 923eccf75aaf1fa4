package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
)

func TestServeRefusesOtherHostsInTCPRequests(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a"})
		listener := testnode.Listener(t)
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- Serve(ctx, listener, Handler(node, Config{})) }()
		client := dialing(t, Address(listener), testnode.Network(t).DialContext)
		if view, err := client.Members(testenv.Context(t)); err != nil || view.Len() != 1 {
			t.Errorf("%v, %v", view, err)
		}
		address := listener.Addr().String()
		port := netip.MustParseAddrPort(address).Port()
		for host, want := range map[string]int{
			address: http.StatusOK, fmt.Sprintf("localhost:%d", port): http.StatusOK, "[::1]": http.StatusOK, "127.1.2.3": http.StatusOK,
			"evil.example": http.StatusMisdirectedRequest, fmt.Sprintf("evil.example:%d", port): http.StatusMisdirectedRequest,
			"192.0.2.1": http.StatusMisdirectedRequest, "localhost.evil.example": http.StatusMisdirectedRequest,
			"localhost Sec-Fetch-Site cross-site": http.StatusForbidden, "localhost Sec-Fetch-Site same-site": http.StatusForbidden,
			"localhost Origin http://localhost:3000": http.StatusForbidden, "localhost Origin null": http.StatusForbidden,
			"localhost Sec-Fetch-Site none": http.StatusOK,
		} {
			r, err := http.NewRequestWithContext(testenv.Context(t), http.MethodGet, "http://"+address+"/v1/members", nil)
			if err != nil {
				t.Fatal(err)
			}
			words := strings.Fields(host) // the host, and a header with its value
			if r.Host = words[0]; len(words) > 1 {
				r.Header.Set(words[1], words[2])
			}
			answer, err := client.http.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			_ = answer.Body.Close()
			if answer.StatusCode != want {
				t.Errorf("for the host %q: %s, want %d", host, answer.Status, want)
			}
		}
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		if _, err := client.Members(testenv.Context(t)); !errors.Is(err, ErrUnreachable) || !strings.Contains(err.Error(), Address(listener)) {
			t.Errorf("after the end: %v", err)
		}
	})
}

// listenerAt is a listener with any address.
type listenerAt struct {
	net.Listener
	address net.Addr
}

func (e listenerAt) Addr() net.Addr { return e.address }

func TestServeRefusesRemoteAddresses(t *testing.T) {
	for _, address := range []net.Addr{
		&net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1}, &net.TCPAddr{IP: net.IPv6zero, Port: 1}, &net.UDPAddr{},
	} {
		p := &pipes{closed: make(chan struct{})}
		if err := Serve(t.Context(), listenerAt{p, address}, http.NotFoundHandler()); !errors.Is(err, ErrNotLoopback) {
			t.Errorf("%v: %v", address, err)
		}
		<-p.closed
	}
}

func TestServeEndsWithItsListener(t *testing.T) {
	testenv.Kernel(t)
	listener, err := Listen(t.Context(), "unix://"+filepath.Join(t.TempDir(), "x.sock"))
	if err != nil {
		t.Fatal(err)
	}
	if err := listener.Close(); err != nil {
		t.Fatal(err)
	}
	if err := Serve(t.Context(), listener, http.NotFoundHandler()); !errors.Is(err, net.ErrClosed) {
		t.Errorf("%v", err)
	}
}

func TestClientReportsInvalidResponses(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		for name, handler := range map[string]http.HandlerFunc{
			"invalid error": func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "teapot", http.StatusTeapot) },
			"no JSON":       func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "hello") },
			"disconnects":   func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		} {
			client := served(t, handler)
			if _, err := client.Status(testenv.Context(t)); err == nil || !strings.HasPrefix(err.Error(), "admin: ") {
				t.Errorf("%s: a status: %v", name, err)
			}
			if _, err := first(client.Events(testenv.Context(t))); err == nil || !strings.HasPrefix(err.Error(), "admin: ") {
				t.Errorf("%s: events: %v", name, err)
			}
			if _, err := client.WaitConverged(testenv.Context(t)); err == nil {
				t.Errorf("%s: converge succeeds", name)
			}
		}
	})
}

func TestClientStopsWithItsContext(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		client := served(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
		reason := errors.New("enough")
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, reason)
		defer cancel()
		began := time.Now()
		for range 2 { // the context ends during the first request, and has ended before the second one
			if _, err := client.WaitConverged(ctx); !errors.Is(err, reason) || time.Since(began) != time.Second {
				t.Errorf("after %v: %v", time.Since(began), err)
			}
		}
		for range client.Events(ctx) {
			t.Error("there is an event or an error")
		}
	})
}

func TestClientConnectsThroughTheKernel(t *testing.T) {
	testenv.Kernel(t)
	handler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "hello") })
	for _, address := range []string{"unix://" + filepath.Join(t.TempDir(), "x.sock"), "tcp://127.0.0.1:0"} {
		listener, err := Listen(t.Context(), address)
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: handler} // Serve has timeouts
		go func() { _ = server.Serve(listener) }()
		if text, err := dialing(t, Address(listener), nil).Metrics(testenv.Context(t)); err != nil || string(text) != "hello" {
			t.Errorf("%s: %q, %v", address, text, err)
		}
		_ = server.Close()
	}
	none := dialing(t, "unix://"+filepath.Join(t.TempDir(), "none.sock"), nil)
	if err := none.Forget(testenv.Context(t), "x"); !errors.Is(err, ErrUnreachable) {
		t.Errorf("without a server: %v", err)
	}
	if _, err := NewClient("none.sock"); !errors.Is(err, ErrAddress) {
		t.Errorf("invalid address: %v", err)
	}
}

func TestDialGetsTheAddressOfTheNode(t *testing.T) {
	for address, want := range map[string]string{"unix:///run/x.sock": "unix /run/x.sock", "tcp://[::1]:9746": "tcp [::1]:9746"} {
		client := dialing(t, address, func(_ context.Context, network, address string) (net.Conn, error) {
			return nil, errors.New("no tunnel to " + network + " " + address)
		})
		if err := client.Forget(t.Context(), "x"); err == nil || !strings.HasSuffix(err.Error(), "no tunnel to "+want) {
			t.Errorf("%s: %v", address, err)
		}
	}
}
