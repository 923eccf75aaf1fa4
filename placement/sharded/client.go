package sharded

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// dialTimeout is short, because the request is repeated.
const dialTimeout = time.Second

// client sends the requests to other members. That of a simulated node opens no socket and has no real timer:
// simulated addresses, such as 10.0.0.1, may be real hosts.
type client struct {
	http.Client
	node        hearsay.AnyNode
	isSimulated bool
	// timeout replaces http.Client.Timeout, which is always real time.
	timeout time.Duration
}

// newClient returns the client for a node and Config.Client, which may be nil.
func newClient(node hearsay.AnyNode, given *http.Client) (*client, error) {
	c := &client{node: node, isSimulated: isSimulated(node)}
	switch {
	case c.isSimulated && opensSockets(given):
		return nil, errors.New("sharded: the node is simulated, but Config.Client would open real sockets: set Config.Client to the result of sim.Node.Client")
	case given != nil:
		c.Client = *given
	default:
		c.Transport = &http.Transport{
			DialContext:         (&net.Dialer{Timeout: dialTimeout}).DialContext,
			MaxIdleConnsPerHost: 64,
			IdleConnTimeout:     time.Minute,
		}
	}
	c.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	c.timeout, c.Timeout = c.Timeout, 0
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

// isSimulated reports whether the timeouts of a node are not in real time. It only guards against real sockets: the
// service does the same on both kinds of nodes.
func isSimulated(node hearsay.AnyNode) bool {
	ctx, cancel := node.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_, isReal := ctx.Deadline()
	return !isReal
}

// limit returns the context for one request.
func (c *client) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if c.timeout > 0 {
		return c.node.WithTimeout(ctx, c.timeout)
	}
	return ctx, func() {}
}

// checkSocket is called by an http.Transport before it connects. It ends a simulation in which the RoundTripper
// of a program has one inside. Only a panic does that in time: the transport also dials for a canceled request.
func (c *client) checkSocket(address string) {
	if c.isSimulated {
		panic("sharded: Config.Client of a simulated node wants a real connection to " + address + ": build it on the Transport of sim.Node.Client")
	}
}
