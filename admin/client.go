package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/exactjson"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
)

// maxAnswerBytes is the largest answer, or line of events, that a client reads.
// It is enough for a view of more than 100,000 members.
const maxAnswerBytes = 256 << 20

// idleTimeout is the time after which a client closes an idle connection. The server
// waits for longer.
const idleTimeout = 30 * time.Second

// Client is a client for a node's admin API. It is safe for concurrent use. Its methods return an *Error if the node
// responds with an error, ErrUnreachable if no process serves the address, and the context's cause if the context is
// done.
type Client struct {
	// Dial opens the connections to the node. network is "unix" or "tcp", and address is the path or
	// the host and port. Use it to reach a node on another host through a tunnel, for example with the
	// DialContext of an SSH client, or to simulate a network in a test. An error matches ErrUnreachable
	// if it is a *net.OpError of the operation "dial". Set it before the first request. The default is
	// the DialContext of a net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// OnFreshness, if not nil, receives the freshness of the node's view with every response, and whenever it changes
	// during KVChanges. A stale node responds with its last good data.
	// The function runs on the request's goroutine. Set it before the first request.
	OnFreshness func(hearsay.Freshness)
	// OnWarning, if not nil, receives the node's warning about a ReleaseLock that has succeeded. The text is for people.
	// The function runs on the request's goroutine. Set it before the first request.
	OnWarning func(text string)

	address string
	http    http.Client
	privatePart
}

// NewClient returns a client for an address in the form that Listen accepts. It
// does not connect yet.
func NewClient(address string) (*Client, error) {
	network, target, err := parseAddress(address)
	if err != nil {
		return nil, err
	}
	c := &Client{address: address}
	c.privatePart = private.New[typedstate.Client](privateClient{fieldClient{c}})
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		if c.Dial != nil {
			return c.Dial(ctx, network, target)
		}
		return new(net.Dialer).DialContext(ctx, network, target)
	}
	// The client ignores HTTP_PROXY, because the server is on this host.
	c.http.Transport = &http.Transport{DialContext: dial, IdleConnTimeout: idleTimeout}
	return c, nil
}

// Close closes the idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// send sends a request and returns the answer, which has the status 200. The
// caller must close its body.
func (c *Client) send(ctx context.Context, method, path string, query url.Values, body any) (*http.Response, error) {
	text, err := json.Marshal(body)
	if err != nil {
		return nil, fmt.Errorf("admin: %w", err)
	}
	if err := checkText(body, exactjson.CanEncode(body)); err != nil {
		return nil, err
	}
	if method == http.MethodGet {
		text = nil
	}
	return c.sendBytes(ctx, method, path, query, "application/json", bytes.NewReader(text))
}

// sendBytes is send for a body of any type.
func (c *Client) sendBytes(ctx context.Context, method, path string, query url.Values, contentType string, body io.Reader) (*http.Response, error) {
	target := url.URL{Scheme: "http", Host: "localhost", Path: path, RawQuery: query.Encode()}
	request, err := http.NewRequestWithContext(ctx, method, target.String(), body)
	if err != nil {
		return nil, fmt.Errorf("admin: %w", err)
	}
	if method != http.MethodGet {
		request.Header.Set("Content-Type", contentType)
	}
	setOutlinesHeader(request)
	setTimeoutHeader(request)
	answer, err := c.http.Do(request)
	if err != nil {
		return nil, c.connectionError(ctx, err)
	}
	c.reportFreshness(answer.Header.Get(freshnessHeader))
	if answer.StatusCode == http.StatusOK {
		return answer, nil
	}
	defer answer.Body.Close()
	return nil, readError(answer)
}

// connectionError describes why there is no answer.
func (c *Client) connectionError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("admin: no answer from %s: %w", c.address, context.Cause(ctx))
	}
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err // omits the URL, whose host is a placeholder
	}
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
		return fmt.Errorf("%w: %s: %w", ErrUnreachable, c.address, failed.Err)
	}
	return fmt.Errorf("admin: %s: %w", c.address, err)
}

// readError returns the error that an answer with another status than 200
// contains.
func readError(answer *http.Response) error {
	var failure Error
	text, err := io.ReadAll(io.LimitReader(answer.Body, MaxBodyBytes))
	if err == nil {
		err = json.Unmarshal(text, &failure)
	}
	if err != nil || failure.Code == "" {
		return fmt.Errorf("admin: the server answers with %q and is not a hearsay node of this version", answer.Status)
	}
	return &failure
}

// get decodes the answer to a GET request.
func (c *Client) get(ctx context.Context, path string, query url.Values, document any) error {
	return c.call(ctx, http.MethodGet, path, query, nil, document)
}

// post sends a POST request. It decodes the answer unless document is nil.
func (c *Client) post(ctx context.Context, path string, body, document any) error {
	return c.call(ctx, http.MethodPost, path, nil, body, document)
}

// read sends a request and returns the whole body of the answer.
func (c *Client) read(ctx context.Context, method, path string, query url.Values, body any) ([]byte, error) {
	answer, err := c.send(ctx, method, path, query, body)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswerBytes))
	if err != nil {
		return nil, c.connectionError(ctx, err)
	}
	return text, nil
}

func (c *Client) call(ctx context.Context, method, path string, query url.Values, body, document any) error {
	text, err := c.read(ctx, method, path, query, body)
	if err != nil || document == nil {
		return err
	}
	if err := json.Unmarshal(text, document); err != nil {
		return fmt.Errorf("admin: invalid response from %s to %s: %w", c.address, path, err)
	}
	return nil
}

// warn passes the warning of an answer to OnWarning, if there are both.
func (c *Client) warn(text string) {
	if text != "" && c.OnWarning != nil {
		c.OnWarning(text)
	}
}

// Status returns the status of the node.
func (c *Client) Status(ctx context.Context) (*Status, error) {
	s := new(Status)
	if err := c.get(ctx, "/v1/status", nil, &s.Text); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(s.Text, s); err != nil {
		return nil, fmt.Errorf("admin: invalid status of %s: %w", c.address, err)
	}
	return s, nil
}

// Members returns the view of the node.
func (c *Client) Members(ctx context.Context) (*hearsay.View, error) {
	v := new(hearsay.View)
	if err := c.get(ctx, "/v1/members", nil, v); err != nil {
		return nil, err
	}
	return v, nil
}

// Metrics returns the node's metrics in the text format of Prometheus.
func (c *Client) Metrics(ctx context.Context) ([]byte, error) {
	return c.read(ctx, http.MethodGet, "/v1/metrics", nil, nil)
}

// Metadata returns the metadata of all known members, the live ones first.
func (c *Client) Metadata(ctx context.Context) ([]Metadata, error) {
	var list metadataList
	err := c.get(ctx, "/v1/metadata", nil, &list)
	return list.Members, err
}

// MetadataOf returns the metadata of one member. If the member is unknown, the
// error has CodeUnknownMember.
func (c *Client) MetadataOf(ctx context.Context, id string) (Metadata, error) {
	var m Metadata
	err := c.get(ctx, "/v1/metadata", url.Values{"member": {id}}, &m)
	return m, err
}

// StateOf returns the member state of a member; see Node.StateOf. If the
// member is unknown, the error has CodeUnknownMember.
func (c *Client) StateOf(ctx context.Context, id string) ([]hearsay.EncodedState, error) {
	var document memberState
	err := c.get(ctx, "/v1/state", url.Values{"member": {id}}, &document)
	return document.Types, err
}

// SetMetadata changes the node's own metadata. It applies all of the change, or
// none.
func (c *Client) SetMetadata(ctx context.Context, change MetadataChange) error {
	return c.post(ctx, "/v1/metadata", change, nil)
}

// Forget removes a dead member from all nodes; see Node.Forget.
func (c *Client) Forget(ctx context.Context, id string) error {
	return c.post(ctx, "/v1/forget", memberRequest{id}, nil)
}

// Quarantine makes the node ignore a member or an address for a time; see
// Node.Quarantine.
func (c *Client) Quarantine(ctx context.Context, b hearsay.QuarantineTarget, d time.Duration) error {
	return c.post(ctx, "/v1/quarantine", quarantineRequest{b, duration(d)}, nil)
}

// Release lifts a quarantine; see Node.Release.
func (c *Client) Release(ctx context.Context, b hearsay.QuarantineTarget) error {
	return c.post(ctx, "/v1/release", b, nil)
}

// WaitConverged waits until the node has joined and all live members have the
// same view, or until ctx is done.
func (c *Client) WaitConverged(ctx context.Context) (hearsay.Converged, error) {
	result, _, err := c.converge(ctx, convergeRequest{})
	return result, err
}

// WaitConvergedApartFromQuarantines is [Client.WaitConverged], except that each member may hide those that it has quarantined, and
// that the node does not ask those that it has quarantined itself. isPartial reports that the views differ in that way.
func (c *Client) WaitConvergedApartFromQuarantines(ctx context.Context) (result hearsay.Converged, isPartial bool, err error) {
	return c.converge(ctx, convergeRequest{ApartFromQuarantines: true})
}

func (c *Client) converge(ctx context.Context, request convergeRequest) (result hearsay.Converged, isPartial bool, err error) {
	var answer convergeAnswer
	err = c.post(ctx, "/v1/converge", request, &answer)
	result = hearsay.Converged{Version: answer.Version, Hash: uint64(answer.Hash), Members: answer.Members}
	return result, answer.ApartFromQuarantines, err
}

// Join merges the clusters of the nodes at the addresses with that of the node; see
// Node.Join. It returns when ctx is done.
func (c *Client) Join(ctx context.Context, addresses ...string) error {
	return c.post(ctx, "/v1/join", joinRequest{addresses}, nil)
}

// LeaveTimeout returns the timeout that a service of package app asks for in Leave, which is the one that SIGTERM gives it. It
// returns 0 for other nodes.
func (c *Client) LeaveTimeout(ctx context.Context) (time.Duration, error) {
	var answer leaveRequest
	err := c.get(ctx, "/v1/leave-timeout", nil, &answer)
	return time.Duration(answer.Timeout), err
}

// Leave makes the node drain for up to half of timeout, announce that it is leaving, and stop; see Node.Leave. A
// timeout of 0 selects the node's Config.LeaveTimeout. The node leaves even if ctx is done first. If no other member
// received its last writes, the error has CodeUnconfirmed.
func (c *Client) Leave(ctx context.Context, timeout time.Duration) error {
	return c.post(ctx, "/v1/leave", leaveRequest{duration(timeout)}, nil)
}
