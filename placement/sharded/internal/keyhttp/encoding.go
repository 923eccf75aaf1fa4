package keyhttp

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/transfer"
)

// This file encodes requests and responses for other members (http.proto), so that a handler there sees what it would have seen here.

// MaxMessageBytes is the size of the largest encoded request or response. It leaves four times as much for the headers as an
// http.Server accepts by default.
const MaxMessageBytes = MaxBytes + 4*http.DefaultMaxHeaderBytes

// Encode returns the request for Adapter.Receive on another member.
func (q *Request) Encode() transfer.Message {
	r := q.http
	uri := r.RequestURI
	if uri == "" { // the request is from no server
		uri = r.URL.RequestURI()
	}
	head := shardedv1.RequestHead{
		Method:        []byte(r.Method),
		URI:           []byte(uri),
		Proto:         []byte(r.Proto),
		Host:          []byte(r.Host),
		Header:        encodeHeader(r.Header),
		Trailer:       encodeHeader(r.Trailer),
		RemoteAddress: []byte(r.RemoteAddr),
		TLS:           encodeTLS(r.TLS),
		IsParsedForm:  q.isParsedForm,
	}
	return transfer.Message{Head: head.AppendTo(make([]byte, 0, head.Size())), Body: q.body}
}

// decodeRequest undoes Encode.
func decodeRequest(m transfer.Message) (*http.Request, requestBody, error) {
	var head shardedv1.RequestHead
	if err := head.Unmarshal(m.Head); err != nil {
		return nil, requestBody{}, err
	}
	target, err := url.ParseRequestURI(string(head.URI))
	if err != nil {
		return nil, requestBody{}, err
	}
	r := &http.Request{
		Method:     string(head.Method),
		URL:        target,
		RequestURI: string(head.URI),
		Proto:      string(head.Proto),
		Host:       string(head.Host),
		RemoteAddr: string(head.RemoteAddress),
		TLS:        decodeTLS(head.TLS),
	}
	r.ProtoMajor, r.ProtoMinor, _ = http.ParseHTTPVersion(r.Proto) // a request that is from no server may have none
	if r.Header, err = decodeHeader(head.Header); err == nil && head.Trailer != nil {
		r.Trailer, err = decodeHeader(head.Trailer)
	}
	setBody(r, m.Body)
	return r, requestBody{m.Body, head.IsParsedForm}, err
}

func (r *response) encode() transfer.Message {
	head := shardedv1.ResponseHead{Status: uint32(r.status), Header: encodeHeader(r.header)}
	return transfer.Message{Head: head.AppendTo(make([]byte, 0, head.Size())), Body: r.body}
}

// DecodeResponse gives the request the result of Adapter.Receive on another member.
func (q *Request) DecodeResponse(m transfer.Message) error {
	var head shardedv1.ResponseHead
	if err := head.Unmarshal(m.Head); err != nil {
		return err
	}
	if head.Status < 200 || head.Status > 999 { // a server would panic
		return fmt.Errorf("the response has the invalid status %d", head.Status)
	}
	header, err := decodeHeader(head.Header)
	q.response = &response{status: int(head.Status), header: header, body: m.Body}
	return err
}

// encodeHeader returns nil for an empty header. It sorts the names, so that a simulation sends the same bytes in each run.
func encodeHeader(h http.Header) *shardedv1.Header {
	if len(h) == 0 {
		return nil
	}
	names, size := make([]string, 0, len(h)), 0
	for name, values := range h {
		names = append(names, name)
		size += len(name)
		for _, value := range values {
			size += len(value)
		}
	}
	slices.Sort(names)
	encoded := &shardedv1.Header{Texts: make([]byte, 0, size), Lengths: make([]uint32, 0, 2*len(h)), Counts: make([]uint32, 0, len(h))}
	add := func(text string) {
		encoded.Texts = append(encoded.Texts, text...)
		encoded.Lengths = append(encoded.Lengths, uint32(len(text)))
	}
	for _, name := range names {
		add(name)
		for _, value := range h[name] {
			add(value)
		}
		encoded.Counts = append(encoded.Counts, uint32(len(h[name])))
	}
	return encoded
}

var errInvalidHeader = errors.New("the lists of a header do not fit each other")

// decodeHeader undoes encodeHeader. It keeps a name without values, which stops a server from adding that header.
func decodeHeader(encoded *shardedv1.Header) (http.Header, error) {
	if encoded == nil {
		return http.Header{}, nil
	}
	rest, texts := string(encoded.Texts), make([]string, len(encoded.Lengths))
	for i, length := range encoded.Lengths {
		if int64(length) > int64(len(rest)) {
			return nil, errInvalidHeader
		}
		texts[i], rest = rest[:length], rest[length:]
	}
	h := make(http.Header, min(len(encoded.Counts), len(texts)))
	for _, count := range encoded.Counts {
		if int64(count) >= int64(len(texts)) {
			return nil, errInvalidHeader
		}
		end := 1 + count
		h[texts[0]], texts = texts[1:end:end], texts[end:]
	}
	return h, nil
}

func encodeTLS(state *tls.ConnectionState) *shardedv1.ClientTLS {
	if state == nil {
		return nil
	}
	c := &shardedv1.ClientTLS{Version: uint32(state.Version), CipherSuite: uint32(state.CipherSuite), ServerName: []byte(state.ServerName)}
	for _, certificate := range state.PeerCertificates {
		c.Certificates = append(c.Certificates, certificate.Raw)
	}
	if len(state.VerifiedChains) > 0 {
		for _, certificate := range state.VerifiedChains[0] {
			c.VerifiedChain = append(c.VerifiedChain, certificate.Raw)
		}
	}
	return c
}

func decodeTLS(c *shardedv1.ClientTLS) *tls.ConnectionState {
	if c == nil {
		return nil
	}
	state := &tls.ConnectionState{
		Version:           uint16(c.Version),
		HandshakeComplete: true,
		CipherSuite:       uint16(c.CipherSuite),
		ServerName:        string(c.ServerName),
		PeerCertificates:  parseCertificates(c.Certificates),
	}
	if chain := parseCertificates(c.VerifiedChain); chain != nil {
		state.VerifiedChains = [][]*x509.Certificate{chain}
	}
	return state
}

// parseCertificates decodes certificates in DER. It returns nil if any is invalid.
func parseCertificates(all [][]byte) []*x509.Certificate {
	certificates, _ := x509.ParseCertificates(bytes.Join(all, nil))
	return certificates
}
