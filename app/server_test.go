package app

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
)

// clientOf returns a client in the test's network that speaks only one major version of HTTP.
func clientOf(t *testing.T, version int) *http.Client {
	transport := &http.Transport{DialContext: testnode.Network(t).DialContext, Protocols: new(http.Protocols)}
	transport.Protocols.SetHTTP1(version == 1)
	transport.Protocols.SetUnencryptedHTTP2(version == 2)
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

// requestDuringStop stops a member while its handler runs, and returns what the client gets.
func requestDuringStop(t *testing.T, version int, handler http.HandlerFunc) (body []byte, err error) {
	stop := launch(t, "", func(*App) (http.Handler, error) { return handler, nil })
	stopped := make(chan error)
	time.AfterFunc(time.Second, func() { stopped <- stop() })
	defer func() { must(t, <-stopped) }()
	response, err := clientOf(t, version).Post("http://127.0.0.1:8080/", "text/plain", nil)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	return io.ReadAll(response.Body)
}

// exportSlowly sends a first row, and returns when its context ends, as handlers usually do.
func exportSlowly(w http.ResponseWriter, r *http.Request) {
	fmt.Fprintln(w, "first row")
	_ = http.NewResponseController(w).Flush()
	<-r.Context().Done()
}

func TestStopConfirmsNoRequestThatItCancels(t *testing.T) {
	for name, handler := range map[string]http.HandlerFunc{
		"write":  func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"export": exportSlowly,
	} {
		for _, version := range []int{1, 2} {
			t.Run(fmt.Sprint(name, " over HTTP ", version), func(t *testing.T) {
				inEmptyDirectory(t, func(t *testing.T) {
					began := time.Now()
					if body, err := requestDuringStop(t, version, handler); err == nil || time.Since(began) < time.Second {
						t.Errorf("after %v, the client gets %q and %v", time.Since(began), body, err)
					}
				})
			})
		}
	}
}

func TestStopFinishesARequestOverHTTP2(t *testing.T) {
	inEmptyDirectory(t, func(t *testing.T) {
		body, err := requestDuringStop(t, 2, func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(5 * time.Second)
			fmt.Fprint(w, r.Proto, " ", r.Context().Err())
		})
		must(t, err)
		want(t, string(body), "HTTP/2.0 <nil>")
	})
}

// Proxies such as nginx speak HTTP/1.0, where only a reset tells a partial body from a whole one.
func TestAbortedBodyOfHTTP10IsAnError(t *testing.T) {
	testenv.Kernel(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	s := newServer(nil, listener, http.HandlerFunc(exportSlowly), slog.New(slog.DiscardHandler))
	go s.serve(func() {})
	conn, err := net.Dial("tcp", listener.Addr().String())
	must(t, err)
	defer conn.Close()
	fmt.Fprint(conn, "GET / HTTP/1.0\r\n\r\n")
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	must(t, err)
	must(t, s.close())
	if body, err := io.ReadAll(response.Body); err == nil {
		t.Errorf("the body %q looks whole", body)
	}
}
