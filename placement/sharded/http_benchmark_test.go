package sharded_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// BenchmarkForwarding forwards the HTTP requests of one or more clients between two real nodes on loopback, over each encrypted
// transport. The handler stores nothing, and the clients need no connection. cpu-ns/op is the CPU time of both members.
func BenchmarkForwarding(b *testing.B) {
	testenv.Kernel(b)
	for _, network := range []string{"tcp", "udp", "quic"} {
		b.Run(network, func(b *testing.B) {
			forwarder := startForwarder(b, encryptedTransport(b, network))
			for _, load := range []struct{ size, clients int }{{1000, 1}, {1000, 4}, {1000, 32}, {sharded.MaxBytes, 1}} {
				body, name := make([]byte, load.size), fmt.Sprintf("bytes=%d,clients=%d", load.size, load.clients)
				b.Run("request/"+name, func(b *testing.B) { measureForwarding(b, load.clients, forwarder, http.MethodPut, body, 0) })
				b.Run("response/"+name, func(b *testing.B) { measureForwarding(b, load.clients, forwarder, http.MethodGet, nil, load.size) })
			}
		})
	}
}

func measureForwarding(b *testing.B, clients int, forwarder http.Handler, method string, body []byte, responseBytes int) {
	b.ReportAllocs()
	before := rusage.CPU()
	var running sync.WaitGroup
	for client := range clients {
		running.Go(func() {
			for i := client; i < b.N; i += clients {
				if w := forward(b, forwarder, method, body, responseBytes); w.Code != http.StatusOK || w.bytes != responseBytes {
					b.Errorf("status %d with %d bytes", w.Code, w.bytes)
					return
				}
			}
		})
	}
	running.Wait()
	b.ReportMetric(float64(rusage.CPU()-before)/float64(b.N), "cpu-ns/op")
}

func forward(b *testing.B, forwarder http.Handler, method string, body []byte, responseBytes int) *countingWriter {
	r, err := http.NewRequestWithContext(b.Context(), method, fmt.Sprint("http://shop.test/bytes/", responseBytes), bytes.NewReader(body))
	mustSucceed(b, err)
	r.Header = http.Header{"Accept": {"*/*"}, "Authorization": {"Bearer 0123456789"}, "User-Agent": {"benchmark"}}
	w := &countingWriter{ResponseRecorder: httptest.NewRecorder()}
	forwarder.ServeHTTP(w, r)
	return w
}

// countingWriter keeps only the size of a body.
type countingWriter struct {
	*httptest.ResponseRecorder
	bytes int
}

func (w *countingWriter) Write(b []byte) (int, error) {
	w.bytes += len(b)
	return len(b), nil
}

func encryptedTransport(b *testing.B, network string) func(id string) transport.Opener {
	loopback, key, dir := netip.MustParseAddrPort("127.0.0.1:0"), udp.NewKey(), b.TempDir()
	authority, err := devca.New("test", devca.Options{})
	mustSucceed(b, err)
	mustSucceed(b, authority.Write(dir, false))
	return func(id string) transport.Opener {
		pair, err := authority.Issue(id, devca.Options{})
		mustSucceed(b, err)
		mustSucceed(b, pair.Write(dir, true))
		switch network {
		case "tcp":
			return tcp.Config{Listen: loopback, CertFile: pair.CertFile(dir), KeyFile: pair.KeyFile(dir), CAFile: authority.Pair.CertFile(dir)}
		case "quic":
			return quic.Config{Listen: loopback, CertFile: pair.CertFile(dir), KeyFile: pair.KeyFile(dir), CAFile: authority.Pair.CertFile(dir)}
		}
		keys, err := udp.NewKeyring(key)
		mustSucceed(b, err)
		return udp.Config{Listen: loopback, Keys: keys}
	}
}

// noData is a Store without keys.
type noData struct{}

func (noData) Save(string) ([]byte, error) { return nil, nil }
func (noData) Load(string, []byte) error   { return nil }

// startForwarder starts two members, and returns the routes of the one that does not hold the only shard.
func startForwarder(b *testing.B, open func(id string) transport.Opener) http.Handler {
	zeros := make([]byte, sharded.MaxBytes)
	answer := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		var size int
		_, _ = fmt.Sscan(r.PathValue("size"), &size)
		_, _ = w.Write(zeros[:size])
	})
	var seeds []string
	var routes http.Handler
	for _, id := range []string{"holder", "forwarder"} {
		mux := http.NewServeMux()
		config := hearsay.Config{NodeID: id, Cluster: "test", Seeds: seeds, Transport: open(id)}
		node, err := hearsay.Start(b.Context(), config)
		mustSucceed(b, err)
		b.Cleanup(func() { _ = node.Close() })
		seeds = append(seeds, node.LocalAddr().String())
		group, err := quorum.Start(node, quorum.Config{Expect: 2, Ephemeral: true})
		mustSucceed(b, err)
		isHolder := placement.Filter{Name: "holder", Accept: func(m placement.Candidate) bool { return m.ID == "holder" }}
		shards := placement.Config{Shards: 1, Copies: 1, Quorum: group, Filter: isHolder}
		service, err := sharded.Start(node, sharded.Config{Placement: shards}, noData{})
		mustSucceed(b, err)
		mux.Handle("/bytes/{size}", service.Handler(func(*http.Request) string { return "a" }, answer))
		routes = service.Routes(mux)
	}
	testenv.Eventually(b, "a forwarded request", func() bool { return forward(b, routes, http.MethodPut, nil, 0).Code == http.StatusOK })
	return routes
}

func mustSucceed(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
