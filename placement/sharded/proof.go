package sharded

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// proofHeader has a Forward in a request, and a Forwarded in its answer. A dot and the MAC follow.
const proofHeader = "Hearsay-Sharded-Proof"

// maxRequestAge is the time after which a member refuses a forwarded request. So a request that its sender has given up
// long ago does not run, nor does a recorded one.
const maxRequestAge = 5 * time.Second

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

// requestProven sends a request with a proof, and returns the answer if that has one, too. The error is a refusal.
func (h *web) requestProven(ctx context.Context, to *member, r *http.Request, body []byte, limit int, f *shardedv1.Forward) (*answer, *shardedv1.Forwarded, error) {
	s := h.s
	keys, err := s.identity.to(to)
	if err != nil {
		return nil, nil, err
	}
	sum := sha256.Sum256(body)
	f.Sender, f.PublicKey, f.BodySum = s.node.ID(), s.identity.publicKey, sum[:]
	f.Lineage = s.binding.groupLineage.Load()
	f.SentAt = s.clock.wall().UnixMicro() + to.process.clockOffset.Load()
	forward := f.AppendTo(nil)
	mac := requestMAC(keys, forward, r.Method, r.URL.RequestURI())
	r.Header.Set(proofHeader, encodeProof(forward, mac))
	a, err := h.request(ctx, to, r, limit)
	if err != nil {
		return nil, nil, err
	}
	encoded, given := decodeProof(a.header)
	forwarded := &shardedv1.Forwarded{}
	if !hmac.Equal(given, answerMAC(keys, mac, encoded, a)) || forwarded.Unmarshal(encoded) != nil {
		return nil, nil, inDoubt(refusef("something other than the service of %s has answered at its address, with %d: all members need this route, and "+
			"no proxy or middleware may intercept it or modify the response", to.ID, a.status))
	}
	to.process.clockOffset.Store(forwarded.Clock - s.clock.wall().UnixMicro())
	removeHopHeaders(a.header)
	return a, forwarded, errorOf(forwarded.Outcome)
}

// acceptProven is accept for a request with a proof. Its body has up to limit bytes.
func (h *web) acceptProven(w http.ResponseWriter, r *http.Request, limit int, room *gate, serve func(*request) *answer) {
	encoded, mac := decodeProof(r.Header)
	f, uri := &shardedv1.Forward{}, r.RequestURI
	if uri == "" {
		uri = r.URL.RequestURI()
	}
	_ = f.Unmarshal(encoded) // then it has no key
	keys, err := h.s.identity.from(f.PublicKey, func(keys *pairKeys) bool { return hmac.Equal(mac, requestMAC(keys, encoded, r.Method, uri)) })
	if err != nil {
		w.Header().Set(resultHeader, resultMoved)
		http.Error(w, err.Error(), http.StatusMisdirectedRequest)
		return
	}
	a, served, err := h.serveProven(r, f, mac, limit, room, serve)
	if err != nil {
		a = errorAnswer(http.StatusMisdirectedRequest, "%v", err).complete(r.Method)
	}
	encoded = (&shardedv1.Forwarded{Outcome: outcomeOf(err), Clock: h.s.clock.wall().UnixMicro(), Served: served}).AppendTo(nil)
	a.header.Set(proofHeader, encodeProof(encoded, answerMAC(keys, mac, encoded, a)))
	a.writeTo(w)
}

// serveProven serves a request from inside the cluster.
func (h *web) serveProven(r *http.Request, f *shardedv1.Forward, mac []byte, limit int, room *gate, serve func(*request) *answer) (*answer, shardSet, error) {
	s := h.s
	// An observer publishes no key, and that of a new member may still be on its way. Both can only pass on requests of clients.
	m := s.topology.Load().member(f.Sender)
	if isMember := m != nil && !m.isV1() && bytes.Equal(m.advert.PublicKey, f.PublicKey); !isMember && (m != nil || f.Operation == nil) {
		return nil, nil, refusef("%s does not know this process of %s yet", s.node.ID(), f.Sender)
	}
	if err := s.binding.admit(f.Lineage, ""); err != nil { // a Map uses no HTTP
		return nil, nil, err
	}
	now := s.clock.wall()
	if now.Sub(time.UnixMicro(f.SentAt)).Abs() > maxRequestAge {
		return nil, nil, refusef("the request has reached %s too late", s.node.ID()) // or the sender learns the clock now
	}
	if !isRead(r.Method) && !s.identity.used.add(mac, now) {
		return nil, nil, inDoubt(refusef("the request has reached %s twice", s.node.ID()))
	}
	received, free, problem := h.readContent(r, limit, room)
	if problem != nil {
		if problem.status == http.StatusRequestEntityTooLarge {
			return problem.complete(r.Method), nil, nil
		}
		return nil, nil, refusef("%s", bytes.TrimSpace(problem.body))
	}
	defer free()
	if sum := sha256.Sum256(received.body); !bytes.Equal(sum[:], f.BodySum) {
		return nil, nil, refusef("the body of the request has changed on its way to %s", s.node.ID())
	}
	q := h.newRequest(asFromClient(r, f.Client), received, fromMember)
	q.operationOf = f.Operation
	if f.Operation == nil && room != nil {
		return nil, nil, refusef("this path is not sharded.Path on %s", s.node.ID())
	}
	a := serve(q)
	return a, q.served, q.problem
}

// usedProofs has the beginnings of the MACs of the changes that have arrived, for at least as long as they are valid.
type usedProofs struct {
	mu            sync.Mutex
	recent, older map[uint64]bool
	// since is when recent began.
	since time.Time
}

// add reports whether a valid MAC is new.
func (u *usedProofs) add(mac []byte, now time.Time) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.recent == nil || now.Sub(u.since).Abs() > 2*maxRequestAge {
		u.recent, u.older, u.since = map[uint64]bool{}, u.recent, now
	}
	short := binary.LittleEndian.Uint64(mac)
	isNew := !u.recent[short] && !u.older[short]
	u.recent[short] = true
	return isNew
}
