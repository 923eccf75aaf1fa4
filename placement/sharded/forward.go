package sharded

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// Path is the path of the HTTP requests with which members exchange data when they cannot use calls: with members of the first
// version of this package, and if Config.Scheme is "https" but the node's transport does not encrypt. It continues with the
// name of the placement, if there is one.
const Path = "/hearsay/sharded/"

// proofHeader has a Forward in a request, and a Forwarded in its answer. A dot and the MAC follow.
const proofHeader = "Hearsay-Sharded-Proof"

const (
	// maxRequestAge is the time after which a member refuses a forwarded request. So a request that its sender has given up
	// long ago does not run, nor does a recorded one.
	maxRequestAge = 5 * time.Second
	// syncTimeout limits a Sync over HTTP.
	syncTimeout = time.Minute
)

var proofEncoding = base64.RawURLEncoding

func encodeProof(message, mac []byte) string {
	return proofEncoding.EncodeToString(message) + "." + proofEncoding.EncodeToString(mac)
}

// decodeProof undoes encodeProof. Invalid text gives a MAC that matches nothing.
func decodeProof(h http.Header) (message, mac []byte) {
	first, second, _ := strings.Cut(h.Get(proofHeader), ".")
	message, _ = proofEncoding.DecodeString(first)
	mac, _ = proofEncoding.DecodeString(second)
	return message, mac
}

func requestMAC(keys *pairKeys, forward []byte, method, uri string) []byte {
	return macOf(keys.mac, []byte("request"), forward, []byte(method), []byte(uri))
}

func answerMAC(keys *pairKeys, requestMAC, forwarded []byte, a *answer) []byte {
	return macOf(keys.mac, []byte("answer"), requestMAC, forwarded, strconv.AppendInt(nil, int64(a.status), 10), a.body)
}

// outgoing returns a copy of a request for another member.
func (q *request) outgoing(ctx context.Context) (*http.Request, error) {
	uri := q.http.RequestURI // as the client has sent it, before any middleware
	if uri == "" {
		uri = q.http.URL.RequestURI()
	}
	target, err := url.ParseRequestURI(uri)
	if err != nil {
		return nil, &refusal{text: err.Error(), isFinal: true}
	}
	r := (&http.Request{Method: q.http.Method, URL: target, Host: q.http.Host, Header: q.http.Header.Clone(), Body: http.NoBody}).WithContext(ctx)
	if r.Header == nil {
		r.Header = http.Header{}
	}
	removeHopHeaders(r.Header)
	delete(r.Header, "Content-Length")
	if r.Header["User-Agent"] == nil {
		r.Header["User-Agent"] = []string{""} // sends none
	}
	// A transport repeats a request with an idempotency key by itself, unless it has a body that it cannot read again.
	if len(q.body) > 0 || q.isChange && (r.Header["Idempotency-Key"] != nil || r.Header["X-Idempotency-Key"] != nil) {
		r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(q.body)), int64(len(q.body))
	}
	r.Header.Set(resultHeader, resultRequest)
	return r, nil
}

// forward passes a request to another member, and sets its answer.
func (s *Service) forward(ctx context.Context, to *member, op *shardedv1.Operation, q *request) error {
	r, err := q.outgoing(ctx)
	if err != nil {
		return err
	}
	if to.isReleased() {
		q.answer, err = s.forwardToReleased(ctx, to, r, op != nil)
		q.served = to.Claims
		return err
	}
	client := clientOf(q.http)
	r.Header.Set("Accept-Encoding", "identity") // so nothing between the two services changes the answer
	if op == nil {
		op = &shardedv1.Operation{}
	}
	a, forwarded, err := s.requestProven(ctx, to, r, q.body, MaxBytes, &shardedv1.Forward{Operation: op, Client: client})
	if err == nil {
		q.answer, q.served = a, forwarded.Served
	}
	return err
}

// requestProven sends a request with a proof, and returns the answer if that has one, too. The error is a refusal.
func (s *Service) requestProven(ctx context.Context, to *member, r *http.Request, body []byte, limit int, f *shardedv1.Forward) (*answer, *shardedv1.Forwarded, error) {
	keys, err := s.identity.to(to)
	if err != nil {
		return nil, nil, err
	}
	sum := sha256.Sum256(body)
	f.Sender, f.PublicKey, f.BodySum = s.node.ID(), s.identity.publicKey, sum[:]
	f.SentAt = s.node.Now().UnixMicro() + to.process.clockOffset.Load()
	forward := f.AppendTo(nil)
	mac := requestMAC(keys, forward, r.Method, r.URL.RequestURI())
	r.Header.Set(proofHeader, encodeProof(forward, mac))
	a, err := s.request(ctx, to, r, limit)
	if err != nil {
		return nil, nil, err
	}
	encoded, given := decodeProof(a.header)
	forwarded := &shardedv1.Forwarded{}
	if !hmac.Equal(given, answerMAC(keys, mac, encoded, a)) || forwarded.Unmarshal(encoded) != nil {
		return nil, nil, inDoubt(refusef("something else than the service of %s has answered at its address, with %d: all members need this route, and "+
			"nothing before it may answer or change the answer", to.ID, a.status))
	}
	to.process.clockOffset.Store(forwarded.Clock - s.node.Now().UnixMicro())
	removeHopHeaders(a.header)
	return a, forwarded, errorOf(forwarded.Outcome)
}

// acceptProven is accept for a request with a proof. Its body has up to limit bytes.
func (s *Service) acceptProven(w http.ResponseWriter, r *http.Request, limit int, room *gate, serve func(*request) *answer) {
	encoded, mac := decodeProof(r.Header)
	f, uri := &shardedv1.Forward{}, r.RequestURI
	if uri == "" {
		uri = r.URL.RequestURI()
	}
	_ = f.Unmarshal(encoded) // then it has no key
	keys, err := s.identity.from(f.PublicKey, func(keys *pairKeys) bool { return hmac.Equal(mac, requestMAC(keys, encoded, r.Method, uri)) })
	if err != nil {
		w.Header().Set(resultHeader, resultMoved)
		http.Error(w, err.Error(), http.StatusMisdirectedRequest)
		return
	}
	a, served, err := s.serveProven(r, f, limit, room, serve)
	if err != nil {
		a = errorAnswer(http.StatusMisdirectedRequest, "%v", err).complete(r.Method)
	}
	encoded = (&shardedv1.Forwarded{Outcome: outcomeOf(err), Clock: s.node.Now().UnixMicro(), Served: served}).AppendTo(nil)
	a.header.Set(proofHeader, encodeProof(encoded, answerMAC(keys, mac, encoded, a)))
	a.writeTo(w)
}

// serveProven serves a request from inside the cluster.
func (s *Service) serveProven(r *http.Request, f *shardedv1.Forward, limit int, room *gate, serve func(*request) *answer) (*answer, shardSet, error) {
	// An observer publishes no key, and that of a new member may still be on its way. Both can only pass on requests of clients.
	m := s.world.Load().member(f.Sender)
	if isMember := m != nil && !m.isReleased() && bytes.Equal(m.annex.PublicKey, f.PublicKey); !isMember && (m != nil || f.Operation == nil) {
		return nil, nil, refusef("%s does not know this process of %s yet", s.node.ID(), f.Sender)
	}
	if age := s.node.Now().Sub(time.UnixMicro(f.SentAt)); age.Abs() > maxRequestAge {
		return nil, nil, refusef("the request has reached %s too late", s.node.ID()) // or the sender learns the clock now
	}
	body, free, problem := s.readBody(r, limit, room)
	if problem != nil {
		if problem.status == http.StatusRequestEntityTooLarge {
			return problem.complete(r.Method), nil, nil
		}
		return nil, nil, refusef("%s", bytes.TrimSpace(problem.body))
	}
	defer free()
	if sum := sha256.Sum256(body); !bytes.Equal(sum[:], f.BodySum) {
		return nil, nil, refusef("the body of the request has changed on its way to %s", s.node.ID())
	}
	q := s.newRequest(asFromClient(r, f.Client), body, fromMember)
	if q.operationOf = f.Operation; f.Operation == nil && room != nil {
		return nil, nil, refusef("this path is not sharded.Path on %s", s.node.ID())
	}
	a := serve(q)
	return a, q.served, q.problem
}

// clientOf returns what the holder cannot see of a request.
func clientOf(r *http.Request) *shardedv1.Client {
	c := &shardedv1.Client{Address: strings.ToValidUTF8(r.RemoteAddr, "?")}
	for _, value := range r.Header["Accept-Encoding"] {
		c.AcceptEncoding = append(c.AcceptEncoding, []byte(value))
	}
	if r.TLS == nil {
		return c
	}
	c.TLSVersion, c.CipherSuite, c.ServerName = uint32(max(r.TLS.Version, 1)), uint32(r.TLS.CipherSuite), []byte(r.TLS.ServerName)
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
	delete(r.Header, resultHeader)
	delete(r.Header, proofHeader)
	if c == nil {
		return &r
	}
	delete(r.Header, "Accept-Encoding")
	for _, value := range c.AcceptEncoding {
		r.Header.Add("Accept-Encoding", string(value))
	}
	if r.RemoteAddr, r.TLS = c.Address, nil; c.TLSVersion != 0 {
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

// parseCertificates returns nil if one is invalid.
func parseCertificates(all [][]byte) []*x509.Certificate {
	certificates, _ := x509.ParseCertificates(bytes.Join(all, nil))
	return certificates
}

func (s *Service) path() string { return Path + url.PathEscape(s.config.Placement.Name) }

// sendByHTTP sends a Sync to Path, and returns the reply.
func (s *Service) sendByHTTP(ctx context.Context, to *member, message []byte) ([]byte, error) {
	ctx, cancel := s.node.WithTimeout(ctx, syncTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.path(), bytes.NewReader(message))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Accept-Encoding", "identity")
	a, _, err := s.requestProven(ctx, to, r, message, maxMessageBytes, &shardedv1.Forward{})
	if err != nil {
		return nil, refusef("%s: %v", s.path(), err)
	}
	if a.status != http.StatusOK {
		return nil, refusef("%d: %s", a.status, bytes.TrimSpace(a.body))
	}
	return a.body, nil
}

// ServeHTTP receives the data that other members send by HTTP. Programs register it at Path. It refuses all other senders.
func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Header[proofHeader] == nil {
		s.servePush(w, r)
		return
	}
	s.acceptProven(w, r, maxMessageBytes, nil, func(q *request) *answer {
		a := newAnswer()
		if q.operationOf != nil { // a member has passed on the request of a client
			return errorAnswer(http.StatusForbidden, forMembers).complete(r.Method)
		}
		a.body, q.problem = s.receive(r.Context(), q.body)
		a.header.Set("Content-Type", "application/x-protobuf")
		return a.complete(r.Method)
	})
}
