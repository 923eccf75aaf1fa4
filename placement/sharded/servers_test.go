package sharded

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// lockedStore is a store for real nodes.
type lockedStore struct {
	mu   sync.Mutex
	data store
}

func (s *lockedStore) Save(key string) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.data.Save(key)
}

func (s *lockedStore) Load(key string, saved []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.data.Load(key, saved)
}

func (s *lockedStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.data.ServeHTTP(w, r)
}

func (s *lockedStore) text(key string) string {
	saved, _ := s.Save(key)
	return string(saved)
}

func (s *lockedStore) keys() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.data))
}

// servers is a cluster of real nodes with real HTTP servers, on sockets in memory. Its exported fields may be empty.
type servers struct {
	Cluster string
	Copies  int
	// TLS makes all HTTP use TLS with client certificates, and HTTP2 also that protocol.
	TLS, HTTP2 bool
	// Transport returns the transport of a node. The default is UDP without encryption.
	Transport func(id string, conn net.PacketConn) transport.Opener
	Change    func(*server, *Config)
	// Routes adds routes beside /keys/{key}, and Around is the middleware around all.
	Routes func(*server, *http.ServeMux)
	Around func(*server, http.Handler) http.Handler
	// OnDatagram is called for each datagram that a node sends.
	OnDatagram func(payload []byte)

	t     *testing.T
	all   []*server
	roots *x509.CertPool
	// certificates has those that were issued, by name.
	certificates map[string]tls.Certificate
	client       *http.Client
}

// server is a node of servers.
type server struct {
	*hearsay.Node
	group   *quorum.Group
	service *Service
	store   *lockedStore
	mux     *http.ServeMux
	web     *http.Server
	// address is that of the HTTP server.
	address netip.AddrPort
	// handled counts the runs of the handler for /keys/{key}.
	handled atomic.Int32
	// served counts the requests that the HTTP server has got.
	served atomic.Int32
}

// run starts some members in a bubble, and calls a test when they have settled.
func (c servers) run(t *testing.T, members int, test func(t *testing.T, c *servers)) {
	t.Helper()
	testenv.Virtual(t, func(t *testing.T) {
		c.begin(t)
		for i := range members {
			c.add(fmt.Sprint("n", i))
		}
		c.settle()
		test(t, &c)
	})
}

func (c *servers) begin(t *testing.T) {
	c.t, c.roots, c.certificates = t, x509.NewCertPool(), map[string]tls.Certificate{}
	t.Cleanup(func() { time.Sleep(time.Second) }) // a server lingers on a connection with an unread body
	c.client = c.newClient("client")
}

func (c *servers) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// tlsConfig returns the configuration of a client or server with a certificate that all others trust, or nil.
func (c *servers) tlsConfig(name string) *tls.Config {
	if !c.TLS {
		return nil
	}
	if c.certificates[name].Leaf == nil {
		public, private, err := ed25519.GenerateKey(nil)
		c.check(err)
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		}
		encoded, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		c.check(err)
		leaf, err := x509.ParseCertificate(encoded)
		c.check(err)
		c.certificates[name] = tls.Certificate{Certificate: [][]byte{encoded}, PrivateKey: private, Leaf: leaf}
		c.roots.AddCert(leaf)
	}
	return &tls.Config{
		Certificates: []tls.Certificate{c.certificates[name]}, RootCAs: c.roots, ClientCAs: c.roots, ClientAuth: tls.RequireAndVerifyClientCert,
		CurvePreferences: []tls.CurveID{tls.X25519},
	}
}

// newClient returns a client that neither unpacks answers nor follows redirects.
func (c *servers) newClient(name string) *http.Client {
	plain := &http.Transport{DialContext: testnode.Network(c.t).DialContext, TLSClientConfig: c.tlsConfig(name), ForceAttemptHTTP2: c.HTTP2}
	plain.DisableCompression = true
	c.t.Cleanup(plain.CloseIdleConnections)
	return &http.Client{Transport: plain}
}

func (c *servers) scheme() string {
	if c.TLS {
		return "https"
	}
	return "http"
}

// tappedConn is a socket that shows what it sends.
type tappedConn struct {
	*memnet.PacketConn
	tap func([]byte)
}

func (c tappedConn) WriteTo(payload []byte, to net.Addr) (int, error) {
	if c.tap != nil {
		c.tap(payload)
	}
	return c.PacketConn.WriteTo(payload, to)
}

// gatewayID is the ID of a member that only forwards requests, because a filter excludes it.
const gatewayID = "gateway"

// add starts a member.
func (c *servers) add(id string) *server {
	return c.addOn(id, testnode.Socket(c.t), testnode.Listener(c.t))
}

func (c *servers) addOn(id string, socket *memnet.PacketConn, listener net.Listener) *server {
	c.t.Helper()
	m := &server{store: &lockedStore{data: store{}}, mux: http.NewServeMux(), address: netip.MustParseAddrPort(listener.Addr().String())}
	conn := tappedConn{socket, c.OnDatagram}
	node := hearsay.Config{
		NodeID: id, Cluster: cmp.Or(c.Cluster, "test"), Seed: testnode.Seed(c.t), Transport: udp.Config{Conn: conn, Insecure: true},
	}
	if c.Transport != nil {
		node.Transport = c.Transport(id, conn)
	}
	if len(c.all) > 0 {
		node.Seeds = []string{c.all[0].LocalAddr().String()}
	}
	var err error
	m.Node, err = hearsay.Start(c.t.Context(), node)
	c.check(err)
	c.t.Cleanup(func() { _ = m.Close() })
	m.group, err = quorum.Start(m.Node, quorum.Config{Expect: 1})
	c.check(err)
	withoutGateway := placement.Filter{Name: "no gateway", Accept: func(m placement.Candidate) bool { return m.ID != gatewayID }}
	config := Config{Placement: placement.Config{Shards: 8, Copies: cmp.Or(c.Copies, 1), Quorum: m.group, Filter: withoutGateway}}
	if c.Change != nil {
		c.Change(m, &config)
	}
	m.service, err = Start(m.Node, config, m.store)
	c.check(err)
	m.mux.Handle("/keys/{key}", m.service.Handler(keyInPath, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.handled.Add(1)
		m.store.ServeHTTP(w, r)
	})))
	if c.Routes != nil {
		c.Routes(m, m.mux)
	}
	handler := http.Handler(m.mux)
	if c.Around != nil {
		handler = c.Around(m, handler)
	}
	m.web = c.serve(listener, m.service.Routes(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Context().Value(http.ServerContextKey) != nil {
			m.served.Add(1)
		}
		handler.ServeHTTP(w, r)
	})))
	c.all = append(c.all, m)
	return m
}

func keyInPath(r *http.Request) string { return r.PathValue("key") }

// serve runs an HTTP server until the end of the test.
func (c *servers) serve(listener net.Listener, handler http.Handler) *http.Server {
	web := &http.Server{Handler: handler, TLSConfig: c.tlsConfig("member"), ErrorLog: log.New(io.Discard, "", 0)}
	if c.TLS {
		go web.ServeTLS(listener, "", "")
	} else {
		go web.Serve(listener)
	}
	c.t.Cleanup(func() { _ = web.Close() })
	return web
}

// crash ends a member at once, and returns a listener with the address of its HTTP server.
func (c *servers) crash(m *server) net.Listener {
	c.check(m.web.Close())
	c.check(m.Close())
	c.all = slices.DeleteFunc(c.all, func(other *server) bool { return other == m })
	synctest.Wait()
	listener, err := testnode.Network(c.t).Listen(m.address)
	c.check(err)
	c.t.Cleanup(func() { _ = listener.Close() })
	return listener
}

// settle waits until all nodes have the same members, and each shard is served and has its copies.
func (c *servers) settle() {
	c.t.Helper()
	members := slices.DeleteFunc(slices.Clone(c.all), func(m *server) bool { return m.ID() == gatewayID })
	isSettled := func() bool {
		served := 0
		for _, m := range c.all {
			if table := m.service.shards.Table(); len(table.Members()) != len(members) || !table.Settled() {
				return false
			}
			if len(m.service.topology.Load().others) != len(c.all)-1 {
				return false
			}
			for shard, part := range m.service.serving() {
				if part.tenure != nil && m.service.shards.Table().OwnersOf(shard)[0] == m.ID() {
					served++
				}
			}
		}
		return served == len(c.all[0].service.all)
	}
	for end := time.Now().Add(time.Minute); !isSettled(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatal("the members do not settle")
		}
	}
}

// roles returns the owners of a key in their order, and then the other nodes.
func (c *servers) roles(key string) []*server {
	owners := c.all[0].service.shards.Owners([]byte(key))
	rank := func(m *server) uint { return uint(slices.Index(owners, m.ID())) }
	return slices.SortedStableFunc(slices.Values(c.all), func(a, b *server) int { return cmp.Compare(rank(a), rank(b)) })
}

// handled returns how often the handler for /keys/{key} has run on all members.
func (c *servers) handled() (sum int) {
	for _, m := range c.all {
		sum += int(m.handled.Load())
	}
	return sum
}

// request returns a request for a node. The headers have the form "Name: value".
func (c *servers) request(method string, to *server, uri, body string, headers ...string) *http.Request {
	r, err := http.NewRequestWithContext(c.t.Context(), method, c.scheme()+"://"+to.address.String()+uri, strings.NewReader(body))
	if err != nil {
		panic(err)
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Add(name, value)
	}
	return r
}

// webReply is what a client gets. Without an answer, the status is 0 and the body has the error.
type webReply struct {
	status          int
	body            string
	header, trailer http.Header
}

func (r webReply) String() string {
	return fmt.Sprintf("%d %.300q %v %v", r.status, r.body, r.header, r.trailer)
}

func replyTo(client *http.Client, r *http.Request) webReply {
	response, err := client.Transport.RoundTrip(r)
	if err != nil {
		return webReply{body: err.Error()}
	}
	defer response.Body.Close()
	var body bytes.Buffer
	if _, err := body.ReadFrom(response.Body); err != nil {
		return webReply{body: err.Error()}
	}
	return webReply{response.StatusCode, body.String(), response.Header, response.Trailer}
}

func (c *servers) send(method string, to *server, uri, body string, headers ...string) webReply {
	return replyTo(c.client, c.request(method, to, uri, body, headers...))
}

// expect checks the status of a reply, and returns its body.
func (c *servers) expect(status int, r webReply) string {
	c.t.Helper()
	if r.status != status {
		c.t.Errorf("got %v, want the status %d", r, status)
	}
	return r.body
}

// expectOnAll checks the value of a key in the Store of each member.
func (c *servers) expectOnAll(key, want string) {
	c.t.Helper()
	for _, m := range c.all {
		if text := m.store.text(key); text != want {
			c.t.Errorf("%s has the value %q, want %q", m.ID(), text, want)
		}
	}
}
