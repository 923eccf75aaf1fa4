package sharded

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/status"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// useUDPKeys gives all nodes of a cluster the same key.
func (c *servers) useUDPKeys(plaintext udp.Plaintext) {
	key := udp.NewKey()
	c.Transport = func(_ string, conn net.PacketConn) transport.Opener {
		keys, err := udp.NewKeyring(key)
		c.check(err)
		return udp.Config{Conn: conn, Keys: keys, Plaintext: plaintext}
	}
}

func (c *servers) useQUIC() {
	authority, err := devca.New("test", devca.Options{})
	c.check(err)
	dir := c.t.TempDir()
	c.check(authority.Write(dir, false))
	c.Transport = func(id string, conn net.PacketConn) transport.Opener {
		pair, err := authority.Issue(id, devca.Options{})
		c.check(err)
		c.check(pair.Write(dir, true))
		return quic.Config{Conn: conn, CertFile: pair.CertFile(dir), KeyFile: pair.KeyFile(dir), CAFile: authority.Pair.CertFile(dir)}
	}
}

// The members serve plain HTTP, and are told nothing about encryption.
func TestRequestsAndDataAreAsSecretAsTheTransport(t *testing.T) {
	const secret, credential = "the value of a key", "Bearer the token of a user"
	for name, test := range map[string]struct {
		use       func(*servers)
		isVisible bool
	}{
		"plaintext": {use: func(*servers) {}, isVisible: true},
		"keys":      {use: func(c *servers) { c.useUDPKeys(udp.PlaintextRefuse) }},
		"QUIC":      {use: (*servers).useQUIC},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				var hasSecret, hasCredential atomic.Bool
				c := &servers{Copies: 2, OnDatagram: func(payload []byte) {
					hasSecret.CompareAndSwap(false, bytes.Contains(payload, []byte(secret)))
					hasCredential.CompareAndSwap(false, bytes.Contains(payload, []byte(credential)))
				}}
				c.begin(t)
				test.use(c)
				c.expect(http.StatusOK, c.send(http.MethodPut, c.add("n0"), "/keys/moved", secret))
				c.add("n1")
				c.settle()
				c.expect(http.StatusOK, c.send(http.MethodPut, c.roles("copied")[1], "/keys/copied", secret, "Authorization: "+credential))
				c.check(c.all[0].Drain(testenv.Context(t)))
				if data := c.all[1].store; data.text("moved") != secret || data.text("copied") != secret {
					t.Errorf("the second member has only %q", data.keys())
				}
				if hasSecret.Load() != test.isVisible || hasCredential.Load() != test.isVisible {
					t.Errorf("the value is in a datagram: %v, and the header: %v", hasSecret.Load(), hasCredential.Load())
				}
				if served := c.all[0].served.Load() + c.all[1].served.Load(); served != 2 {
					t.Errorf("the HTTP servers have got %d requests, but the client has sent 2", served)
				}
			})
		})
	}
}

func TestOnlyTheServiceCallsItsMethods(t *testing.T) {
	servers{Copies: 2, Routes: handleTexts}.run(t, 2, func(t *testing.T, c *servers) {
		roles := c.roles("a")
		to, from := roles[0], roles[1]
		keys, err := from.service.identity.with(from.service.topology.Load().member(to.ID()))
		c.check(err)
		requests := func(token []byte) map[string][]byte {
			call := shardedv1.KeyCall{
				Token: token, Method: "texts/append", Request: textOf("x").AppendTo(nil), Operation: &shardedv1.Operation{Key: []byte("a"), Timeout: 1e6},
			}
			batch := shardedv1.KeyBatch{Token: token, Calls: []shardedv1.KeyCall{call}}
			head := shardedv1.RequestHead{Method: []byte(http.MethodGet), URI: []byte("/keys/a")}
			request := shardedv1.HTTPCall{Token: token, Operation: call.Operation, Request: &shardedv1.Payload{Head: head.AppendTo(nil)}}
			return map[string][]byte{
				syncMethod + keys.instance:  (&shardedv1.Piece{Token: token}).AppendTo(nil),
				keyMethod + keys.instance:   call.AppendTo(nil),
				batchMethod + keys.instance: batch.AppendTo(nil),
				httpMethod + keys.instance:  request.AppendTo(nil),
			}
		}
		post := func(path string, body map[string]any) *httptest.ResponseRecorder {
			encoded, _ := json.Marshal(body)
			r, w := httptest.NewRequest(http.MethodPost, "http://localhost"+path, bytes.NewReader(encoded)), httptest.NewRecorder()
			r.Header.Set("Content-Type", "application/json")
			admin.Handler(from.Node, admin.Config{}).ServeHTTP(w, r)
			return w
		}
		c.check(appendText.method.Handle(to.Node, func(context.Context, *text) (*text, error) { return nil, nil }))
		if w := post("/v1/methods", map[string]any{}); !strings.Contains(w.Body.String(), "texts/append") || strings.Contains(w.Body.String(), methods.PrivatePrefix) {
			t.Errorf("the methods are %s", w.Body)
		}
		for method, request := range requests(keys.sent) {
			if w := post("/v1/methods", map[string]any{"method": method}); strings.Contains(w.Body.String(), methods.PrivatePrefix) {
				t.Errorf("the admin API describes %s", w.Body)
			}
			if w := post("/v1/call", map[string]any{"method": method, "request": request}); !strings.Contains(w.Body.String(), "members only") {
				t.Errorf("the admin API answers %d %s", w.Code, w.Body)
			}
		}
		// Another library on the node can call the methods, but lacks the token.
		for _, token := range [][]byte{nil, make([]byte, secretBytes), keys.sent[1:], keys.sent} {
			for method, request := range requests(token) {
				answers, err := from.Call(t.Context(), method, request, to.ID())
				isRefused := errors.As(err, new(*hearsay.HandlerError)) || bytes.Contains(answers[0].Response, []byte(errUnproven.Error()))
				if isRefused == bytes.Equal(token, keys.sent) {
					t.Errorf("%s with the token %x: %q, %v", method, token, answers[0].Response, err)
				}
			}
		}
		if got := to.store.text("a"); got != "xx" {
			t.Errorf("the value is %q, want those of the two valid calls", got)
		}
	})
}

// The token of each call derives from the salt.
func TestStatusPagesKeepTheSalt(t *testing.T) {
	servers{}.run(t, 2, func(t *testing.T, c *servers) {
		for _, handler := range []func(*hearsay.Node) http.Handler{status.JSON, status.Metrics} {
			w := httptest.NewRecorder()
			handler(c.all[0].Node).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
			for _, m := range c.all {
				salt := m.service.identity.salt
				forms := []string{hex.EncodeToString(salt)}
				for at := range 3 {
					forms = append(forms, base64.StdEncoding.EncodeToString(salt[at:][:12]))
				}
				for _, form := range forms {
					if w.Code != http.StatusOK || strings.Contains(w.Body.String(), form) {
						t.Errorf("%d: %s", w.Code, w.Body)
					}
				}
			}
		}
	})
}

// The value travels to a copy, and back to a holder that has restarted without it.
func TestLargeValuesTravelInPieces(t *testing.T) {
	testenv.Slow(t)
	value := strings.Repeat(rand.Text(), 2<<20/26)
	for name, c := range map[string]servers{"calls": {Copies: 2}, "Path": {Copies: 2, TLS: true}} {
		t.Run(name, func(t *testing.T) {
			c.run(t, 2, func(t *testing.T, c *servers) {
				roles := c.roles("a")
				c.expect(http.StatusOK, c.send(http.MethodPut, roles[1], "/keys/a", value))
				if got := roles[1].store.text("a"); got != value {
					t.Fatalf("the copy has %d bytes", len(got))
				}
				socket := roles[0].LocalAddr()
				listener := c.crash(roles[0])
				conn, err := testnode.Network(t).ListenPacket(socket)
				c.check(err)
				restarted := c.addOn(roles[0].ID(), conn, listener)
				c.settle()
				if got := c.expect(http.StatusOK, c.send(http.MethodGet, roles[1], "/keys/a", "")); got != value || restarted.handled.Load() != 1 {
					t.Errorf("the restarted holder has answered %d times, with %d bytes", restarted.handled.Load(), len(got))
				}
			})
		})
	}
}

// The entries of a reply are beyond the control of its receiver, so this test asks for them itself.
func TestMessagesOfEachSizeCrossThePieces(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 2})
	roles := c.roles("a")
	from, to := c.services[roles[0].ID()], c.services[roles[1].ID()]
	sh, other := from.shardOf("a"), from.topology.Load().member(roles[1].ID())
	exchange := func(m *shardedv1.Sync) (reply *shardedv1.SyncReply) {
		var err error
		m.Shard = uint32(sh.number)
		if c.in(roles[0], func() { reply, err = from.calls.sendSync(context.Background(), other, m) }); err != nil {
			t.Fatal(err)
		}
		return reply
	}
	session := exchange(&shardedv1.Sync{}).Session
	for i, size := range []int{fragmentBytes - 1, fragmentBytes, fragmentBytes + 1, 2 * fragmentBytes} {
		m := &shardedv1.Sync{Shard: uint32(sh.number), Shards: uint32(c.shards), Session: session}
		m.Entries = []shardedv1.ShardEntry{{Key: []byte("a"), Data: bytes.Repeat([]byte(fmt.Sprint(i, "abcdef")), size/7+1)[:size], Fence: 1, Time: uint64(i + 1)}}
		data := &m.Entries[0].Data
		*data = (*data)[len(m.AppendTo(nil))-size:]
		exchange(m)
		reply := exchange(&shardedv1.Sync{Session: session, Pull: 1, PullKeys: [][]byte{[]byte("a")}})
		if len(reply.Entries) != 1 || !bytes.Equal(reply.Entries[0].Data, *data) || to.calls.transfers.Len() > 0 {
			t.Errorf("a message of %d bytes has not returned, or its transfer is still open", size)
		}
	}
}

// FuzzReceive gives any bytes to each function that receives a message, with and without a valid token. A panic ends the simulation.
func FuzzReceive(f *testing.F) {
	entries := []shardedv1.ShardEntry{{Key: []byte("a"), Data: []byte("x"), Fence: 1, Time: 1}, {Key: []byte("a"), IsDeleted: true, Fence: 1 << 63}}
	operation := &shardedv1.Operation{Key: []byte("a"), ID: 1, IsRelay: true, IsRepeat: true, Timeout: 1<<64 - 1}
	for _, m := range []interface{ AppendTo([]byte) []byte }{
		&shardedv1.Sync{},
		&shardedv1.Sync{Shards: 1, Entries: entries[:1], Applied: make([]byte, keyindex.RequestBytes+1), IsLast: true, Pull: 1<<32 - 1, PullKeys: [][]byte{nil}, PullAfter: 1 << 63},
		&shardedv1.Sync{Shards: 1, Entries: entries, Horizon: 1<<64 - 1, IsDismissal: true, Take: 1<<64 - 1},
		&shardedv1.Piece{Transfer: 1, Total: 1<<32 - 1, Offset: 1<<32 - 1, IsFetch: true},
		&shardedv1.KeyCall{Operation: operation, Method: "texts/append", Request: []byte{0xff}},
		&shardedv1.HTTPCall{Operation: operation, Request: &shardedv1.Payload{Total: 1<<32 - 1, HeadBytes: 1<<32 - 1}},
		&shardedv1.HTTPCall{Operation: operation, IsForAll: true, Request: &shardedv1.Payload{Total: 1, HeadBytes: 2}},
		&shardedv1.RequestHead{URI: []byte("/keys/a"), TLS: &shardedv1.ClientTLS{Certificates: [][]byte{{1}}, VerifiedChain: [][]byte{nil}}},
		&shardedv1.RequestHead{URI: []byte("/keys/a"), Header: &shardedv1.Header{Lengths: []uint32{1}}},
		&shardedv1.RequestHead{URI: []byte("/keys/a"), Trailer: &shardedv1.Header{Lengths: []uint32{0}, Counts: []uint32{1<<32 - 1}}},
	} {
		f.Add(m.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 2, shards: 1})
		roles := c.roles("a")
		for i, n := range roles[:2] {
			to := c.services[roles[1-i].ID()]
			if err := appendText.Handle(to, func(_ context.Context, _ string, request *text) (*text, error) { return request, nil }); err != nil {
				t.Fatal(err)
			}
			c.in(n, func() { sendAnything(n, c.services[n.ID()], to, input) })
		}
		c.run(time.Second)
	})
}

// sendAnything sends some bytes as each kind of message. The errors do not matter.
func sendAnything(n *sim.Node, from, to *Service, input []byte) {
	ctx, other := n.Context(time.Minute), from.topology.Load().member(to.node.ID())
	for _, method := range []string{syncMethod, keyMethod, batchMethod, httpMethod, pieceMethod} {
		_, _ = from.calls.call(ctx, other, method, func([]byte) []byte { return input })
		_, _ = from.calls.call(ctx, other, method, func(token []byte) []byte { // the token is the first field of each
			return (&shardedv1.Piece{Token: token}).AppendTo(bytes.Clone(input))
		})
	}
	_, _ = from.calls.sendInFragments(ctx, other, (&shardedv1.Sync{Session: to.all[0].session}).AppendTo(bytes.Clone(input)))
	_, _ = from.calls.call(ctx, other, httpMethod, func(token []byte) []byte {
		op := &shardedv1.Operation{Key: []byte("a"), Timeout: 1e6}
		return (&shardedv1.HTTPCall{Token: token, Operation: op, Request: &shardedv1.Payload{Head: input, Body: input}}).AppendTo(nil)
	})
}
