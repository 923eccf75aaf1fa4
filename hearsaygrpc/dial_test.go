package hearsaygrpc_test

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/hearsaygrpc"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
)

var plaintext = grpc.WithTransportCredentials(insecure.NewCredentials())

// request sends one request through a new client.
func request(t *testing.T, target string, options ...grpc.DialOption) error {
	t.Helper()
	connection, err := grpc.NewClient(target, options...)
	if err != nil {
		t.Fatal(err)
	}
	defer connection.Close()
	_, err = (&client{health: grpc_health_v1.NewHealthClient(connection)}).check(testenv.Context(t), "key")
	return err
}

func TestUnknownServiceIsNamed(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		_, observer := startPlaced(t, placement.Config{Shards: 8})
		for _, shards := range []*placement.Shards{nil, observer.shards} {
			options := hearsaygrpc.DialOptions(observer.Node, shards, plaintext, inMemory(observer.network))
			if err := request(t, "hearsay:///helth", options...); err == nil || !strings.Contains(err.Error(), `"helth": the members offer ["health"]`) {
				t.Errorf("got %v", err)
			}
			if err := request(t, "hearsay:///health", options...); err != nil {
				t.Error(err)
			}
		}
	})
}

// Go reads the variable once in a process, and exempts loopback addresses. So the test runs in a process of its own,
// and reaches its server by the address 0.0.0.0.
func TestProxyIsAvoidedOrNamed(t *testing.T) {
	testenv.Long(t)
	const variable = "HEARSAY_TEST_PROXY"
	if os.Getenv(variable) == "" {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), variable+"=1", "NO_PROXY=", "no_proxy=")
		if output, err := child.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, output)
		}
		return
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	serve(t, listener)
	address, node := listener.Addr().String(), startNode(t, new(memnet.Network), 0, hearsay.Config{})
	tunnels := make(chan struct{}, 16)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		tunnels <- struct{}{}
		server, err := net.Dial("tcp", address)
		client, _, hijackErr := http.NewResponseController(w).Hijack()
		if err == nil && hijackErr == nil {
			_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
			go io.Copy(server, client)
			go io.Copy(client, server)
		}
	}))
	defer proxy.Close()
	t.Setenv("HTTPS_PROXY", proxy.URL)
	remote := func() grpc.DialOption {
		r := manual.NewBuilderWithScheme("remote")
		r.InitialState(resolver.State{Addresses: []resolver.Address{{Addr: strings.Replace(address, "127.0.0.1", "0.0.0.0", 1)}}})
		return grpc.WithResolvers(r)
	}
	if err := request(t, "remote:///health", hearsaygrpc.DialOptions(node, nil, remote(), plaintext)...); err != nil || len(tunnels) > 0 {
		t.Errorf("with DialOptions: %d tunnels, %v", len(tunnels), err)
	}
	err = request(t, "remote:///health", remote(), grpc.WithDefaultServiceConfig(byOwner), plaintext)
	if err == nil || !strings.Contains(err.Error(), "HTTPS_PROXY") || len(tunnels) == 0 {
		t.Errorf("without them: %d tunnels, %v", len(tunnels), err)
	}
}

func TestAuthorityIsTheNameInTheCertificate(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		handler := grpc.NewServer()
		grpc_health_v1.RegisterHealthServer(handler, health{})
		network := new(memnet.Network)
		server := &httptest.Server{Listener: listen(t, network), Config: &http.Server{Handler: handler}} // with a certificate for example.com
		server.EnableHTTP2 = true
		server.StartTLS()
		defer server.Close()
		node := startNode(t, network, 0, hearsay.Config{Services: map[string]string{"health": server.Listener.Addr().String()}})
		tls := grpc.WithTransportCredentials(credentials.NewTLS(server.Client().Transport.(*http.Transport).TLSClientConfig))
		if err := request(t, "hearsay:///health", hearsaygrpc.DialOptions(node, nil, inMemory(network), tls)...); err == nil || !strings.Contains(err.Error(), "not health") {
			t.Errorf("without an authority: %v", err)
		}
		if err := request(t, "hearsay:///health", hearsaygrpc.DialOptions(node, nil, inMemory(network), tls, grpc.WithAuthority("example.com"))...); err != nil {
			t.Error(err)
		}
	})
}
