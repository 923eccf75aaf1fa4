package sharded

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// dialTimeout is short, because the request is repeated.
const dialTimeout = time.Second

// client sends HTTP requests to other members. On a simulated node it must open no socket and use no real timer, because
// simulated addresses, such as 10.0.0.1, may be real hosts.
type client struct {
	// transport is used without an http.Client, which would follow redirects, and share cookies between clients.
	transport http.RoundTripper
	// node provides the clock for timeout.
	node        hearsay.AnyNode
	isSimulated bool
	// timeout replaces http.Client.Timeout, which is always real time. 0 means none.
	timeout time.Duration
}

// newClient returns the client for a node and Config.Client, which may be nil.
func newClient(node hearsay.AnyNode, given *http.Client) (*client, error) {
	c := &client{node: node, isSimulated: hearsay.RuntimeOf(node).Simulated()}
	switch {
	case c.isSimulated && opensSockets(given):
		return nil, errors.New("sharded: the node is simulated, but Config.Client would open real sockets: set Config.Client to the result of sim.Node.Client")
	case given != nil:
		c.transport = cmp.Or(given.Transport, http.DefaultTransport)
		c.timeout = given.Timeout
	default:
		c.transport = &http.Transport{
			DialContext:         (&net.Dialer{Timeout: dialTimeout}).DialContext,
			MaxIdleConnsPerHost: 1024,
			DisableCompression:  true,
			TLSHandshakeTimeout: defaultTimeout,
			IdleConnTimeout:     time.Minute,
		}
	}
	return c, nil
}

// opensSockets reports whether a client, which may be nil, has the transport of package http.
func opensSockets(c *http.Client) bool {
	if c == nil || c.Transport == nil {
		return true
	}
	_, ok := c.Transport.(*http.Transport)
	return ok
}

// limit returns the context for one request.
func (c *client) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if c.timeout > 0 {
		return c.node.WithTimeout(ctx, c.timeout)
	}
	return ctx, func() {}
}

// checkSocket is called by an http.Transport before it connects. In a simulation, that happens only if the program's
// RoundTripper wraps a real transport. Only a panic prevents the connection, because the transport also dials for a
// cancelled request.
func (c *client) checkSocket(address string) {
	if c.isSimulated {
		panic("sharded: Config.Client of a simulated node wants a real connection to " + address +
			": build it on the Transport of sim.Node.Client")
	}
}

// request sends an HTTP request to another member, and returns its response of up to limit bytes. It ends when the member is
// gone. The error is a refusal, which says whether the member may have got the request.
func (h *httpTransport) request(ctx context.Context, to *member, r *http.Request, limit int) (*bufferedResponse, error) {
	s := h.s
	address, ok := to.Service(s.config.Service)
	switch {
	case s.client == nil:
		return nil, &refusal{
			isFinal: true,
			text: "Config.Service is empty on " + s.node.ID() +
				": set it to the name in hearsay.Config.Services under which members publish their HTTP server",
		}
	case !ok:
		return nil, refusef("%s publishes no service %q: add it to its hearsay.Config.Services", to.ID, s.config.Service)
	}
	ctx, cancel := s.client.limit(ctx)
	defer cancel()
	ctx, end := s.links.watch(ctx, to, s.node.Now())
	defer end()
	// These describe the transport's last attempt. Earlier ones do not matter, because it retries a write only if it was
	// not sent.
	var isConnecting, hasConnected atomic.Bool
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(address string) {
			s.client.checkSocket(address)
			isConnecting.Store(true)
			hasConnected.Store(false)
		},
		GotConn: func(httptrace.GotConnInfo) { hasConnected.Store(true) },
	})
	r.URL.Scheme = s.config.Scheme
	r.URL.Host = address.String()
	a, err := s.client.exchange(r.WithContext(traced), limit)
	if err == nil {
		return a, nil
	}
	s.links.testLink(to.ID)
	op, _ := errors.AsType[*net.OpError](err)
	isDialError := op != nil && op.Op == "dial"
	hasTriedToConnect := isConnecting.Load() || isDialError
	isUnsent := hasTriedToConnect && !hasConnected.Load()
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	problem, ok := errors.AsType[*refusal](err)
	if !ok {
		problem = refusef("%s cannot reach %s: %v", s.node.ID(), to.ID, err)
	}
	return nil, &refusal{text: problem.text, mayHaveChanged: !isUnsent, isFinal: problem.isFinal}
}

func (c *client) exchange(r *http.Request, limit int) (*bufferedResponse, error) {
	response, err := c.transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.ContentLength >= 0 {
		limit = int(min(response.ContentLength, int64(limit)))
	}
	body, err := readUpTo(response.Body, nil, limit)
	if err == nil && len(body) > limit {
		err = errors.New("the response is too large")
	}
	a := newResponse()
	a.status = response.StatusCode
	a.body = body
	maps.Copy(a.header, response.Header)
	for name, values := range response.Trailer {
		a.header[http.TrailerPrefix+name] = values
		delete(a.header, "Content-Length") // HTTP/2 allows a length beside trailers, but HTTP/1 does not
	}
	return a, err
}
