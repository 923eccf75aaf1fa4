package sharded

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"net/url"
	"strings"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// This file forwards a client's HTTP request to the leaseholder of its key, so that the handler there sees what it would
// have seen here. What a second HTTP hop would lose, such as the client's address and certificates, travels in the signed
// header of http_proof.go.

func (q *request) outgoing(ctx context.Context) (*http.Request, error) {
	uri := q.http.RequestURI // as the client has sent it, before any middleware
	if uri == "" {
		uri = q.http.URL.RequestURI()
	}
	target, err := url.ParseRequestURI(uri)
	if err != nil {
		return nil, &refusal{text: err.Error(), isFinal: true}
	}
	r := (&http.Request{
		Method: q.http.Method,
		URL:    target,
		Host:   q.http.Host,
		Header: q.http.Header.Clone(),
		Body:   http.NoBody,
	}).WithContext(ctx)
	if r.Header == nil {
		r.Header = http.Header{}
	}
	delete(r.Header, "Connection") // first, so that the headers that it names still reach the handler
	removeHopHeaders(r.Header)
	delete(r.Header, "Content-Length")
	if r.Header["User-Agent"] == nil {
		r.Header["User-Agent"] = []string{""} // keeps net/http from adding its own
	}
	// Only the service may retry a write. But an http.Transport retries a request with an idempotency key by itself, unless
	// that has a body that it cannot read again. It retries other writes only if it has sent nothing.
	hasIdempotencyKey := r.Header["Idempotency-Key"] != nil || r.Header["X-Idempotency-Key"] != nil
	isOnce := q.isWrite && hasIdempotencyKey
	if len(q.body) > 0 || len(q.http.Trailer) > 0 || isOnce {
		r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(q.body)), nil }
		r.Body, _ = r.GetBody()
		r.ContentLength = int64(len(q.body))
	}
	if isOnce {
		r.GetBody = nil
	}
	if len(q.http.Trailer) > 0 {
		r.Trailer = q.http.Trailer.Clone()
		r.ContentLength = -1
	}
	r.Header.Set(forwardedHeader, "request")
	return r, nil
}

// forward passes on an HTTP request, and stores the response in q or returns a refusal. op is nil for Service.All.
func (p peer) forward(ctx context.Context, op *shardedv1.Operation, q *request) error {
	r, err := q.outgoing(ctx)
	if err != nil {
		return err
	}
	client := clientOf(q.http)
	r.Header.Set("Accept-Encoding", "identity") // so nothing between the two services changes the response
	if op == nil {
		op = &shardedv1.Operation{ID: p.s.newNumber()} // so equal requests have different proofs
	}
	a, forwarded, err := p.s.web.requestProven(ctx, p.member, r, q.body, MaxBytes, &shardedv1.Forward{Operation: op, Client: client})
	if err == nil {
		q.response = a
		q.served = forwarded.Served
	}
	return err
}

// clientOf returns what the leaseholder cannot see of a request.
func clientOf(r *http.Request) *shardedv1.Client {
	c := &shardedv1.Client{Address: strings.ToValidUTF8(r.RemoteAddr, "?")}
	for _, value := range r.Header["Accept-Encoding"] {
		c.AcceptEncoding = append(c.AcceptEncoding, []byte(value))
	}
	if r.TLS == nil {
		return c
	}
	c.TLSVersion = uint32(max(r.TLS.Version, 1))
	c.CipherSuite = uint32(r.TLS.CipherSuite)
	c.ServerName = []byte(r.TLS.ServerName)
	for _, certificate := range r.TLS.PeerCertificates {
		c.Certificates = append(c.Certificates, certificate.Raw)
	}
	if len(r.TLS.VerifiedChains) > 0 {
		for _, certificate := range r.TLS.VerifiedChains[0] {
			c.VerifiedChain = append(c.VerifiedChain, certificate.Raw)
		}
	}
	return c
}

// asFromClient returns a forwarded request as its client has sent it. c may be nil.
func asFromClient(forwarded *http.Request, c *shardedv1.Client) *http.Request {
	r := *forwarded
	r.Header = forwarded.Header.Clone()
	delete(r.Header, forwardedHeader)
	delete(r.Header, proofHeader)
	if c == nil {
		return &r
	}
	delete(r.Header, "Accept-Encoding")
	for _, value := range c.AcceptEncoding {
		r.Header.Add("Accept-Encoding", string(value))
	}
	r.RemoteAddr = c.Address
	r.TLS = nil
	if c.TLSVersion != 0 {
		r.TLS = &tls.ConnectionState{
			Version: uint16(c.TLSVersion), HandshakeComplete: true, CipherSuite: uint16(c.CipherSuite), ServerName: string(c.ServerName),
			PeerCertificates: parseCertificates(c.Certificates),
		}
		if chain := parseCertificates(c.VerifiedChain); chain != nil {
			r.TLS.VerifiedChains = [][]*x509.Certificate{chain}
		}
	}
	return &r
}

// parseCertificates decodes certificates in DER. It returns nil if any is invalid.
func parseCertificates(all [][]byte) []*x509.Certificate {
	certificates, _ := x509.ParseCertificates(bytes.Join(all, nil))
	return certificates
}
