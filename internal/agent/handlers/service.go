package handlers

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/agent/program"
)

// maxFailureBytes is how much of the body of a failed request the caller gets.
const maxFailureBytes = 800

// Dial connects to an IP address and a port.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

// service is an HTTP server on this host.
type service struct {
	url *url.URL
	// addresses are tried in their order. No name is resolved.
	addresses []string
	transport *http.Transport
}

func newService(text string) (*service, error) {
	const example = "write it like http://127.0.0.1:8080/path"
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" || u.User != nil {
		return nil, errors.New("the URL is invalid, has a user, or does not begin with http://: " + example)
	}
	port := cmp.Or(u.Port(), "80")
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return nil, fmt.Errorf("the URL has the port %s: give one from 1 to 65535", port)
	}
	if strings.EqualFold(u.Hostname(), "localhost") {
		return &service{url: u, addresses: []string{"127.0.0.1:" + port, "[::1]:" + port}}, nil
	}
	if ip, err := netip.ParseAddr(u.Hostname()); err != nil || !ip.IsLoopback() {
		return nil, fmt.Errorf("%q is not a loopback address, and calls go only to a service on this host: %s", u.Hostname(), example)
	}
	return &service{url: u, addresses: []string{net.JoinHostPort(u.Hostname(), port)}}, nil
}

// open creates a transport without a proxy. Each call has its own connection: if a service closes an idle one while
// a request is on its way, nobody knows whether the request may be repeated.
func (s *service) open(agent Agent) {
	s.transport = &http.Transport{
		DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: 64 << 10,
		DialContext: func(ctx context.Context, network, _ string) (_ net.Conn, first error) {
			for _, address := range s.addresses {
				conn, err := agent.Dial(ctx, network, address)
				if err == nil {
					return conn, nil
				}
				first = cmp.Or(first, err)
			}
			return nil, fmt.Errorf("%w: start the service, or correct the URL", first)
		},
	}
}

// start does nothing, because a service has no queue in the agent.
func (*service) start(context.Context, *call, func()) error { return nil }

func (s *service) answer(ctx context.Context, c *call) (program.Result, error) {
	response, err := s.post(ctx, c)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return program.Result{}, fmt.Errorf("the service at %s: %w", s.url.Host, err) // the path may be secret
	}
	return program.Result{Output: response, OutputSize: int64(len(response))}, nil
}

func (s *service) post(ctx context.Context, c *call) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url.String(), bytes.NewReader(c.request))
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	request.Header = http.Header{
		"Content-Type":    {"application/octet-stream"},
		"Hearsay-Method":  {c.method},
		"Hearsay-Caller":  {url.PathEscape(c.caller)},
		"Hearsay-Timeout": {fmt.Sprintf("%.3f", max(time.Until(deadline), time.Millisecond).Seconds())},
	}
	if c.isJSON {
		request.Header.Set("Content-Type", "application/json")
	}
	answer, err := s.transport.RoundTrip(request) // unlike a client, it follows no redirect
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	if answer.StatusCode/100 != 2 {
		return nil, failureOf(answer)
	}
	body, err := io.ReadAll(io.LimitReader(answer.Body, int64(c.maxResponse)+1))
	if len(body) > c.maxResponse {
		return nil, fmt.Errorf("the response has more than %d bytes", c.maxResponse)
	}
	return body, err
}

// failureOf returns the error for an answer that is no success.
func failureOf(answer *http.Response) error {
	var text []byte
	if kind := answer.StatusCode / 100; kind == 3 {
		text = []byte("the agent does not follow redirects: give the final URL")
	} else if kind != 1 { // the body of a switched protocol does not end with the context
		text, _ = io.ReadAll(io.LimitReader(answer.Body, maxFailureBytes)) // the status is the cause
	}
	return errors.New(strings.TrimSuffix(fmt.Sprintf("status %d: %s", answer.StatusCode, bytes.TrimSpace(bytes.ToValidUTF8(text, nil))), ": "))
}

func (s *service) attribute() slog.Attr { return slog.String("service", s.url.Host) }
