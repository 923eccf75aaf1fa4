package sharded

import (
	"bytes"
	"crypto/fips140"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/sim"
)

// proofOf returns the header with which the holder of an identity proves a request to a member. salt is what it believes
// to be the salt of that member.
func proofOf(from *identity, to *Service, salt []byte, f shardedv1.Forward, method, uri, body string) string {
	keys, err := from.derive(to.identity.publicKey, to.identity.publicKey, salt)
	if err != nil {
		panic(err)
	}
	sum := sha256.Sum256([]byte(body))
	f.PublicKey, f.BodySum, f.SentAt = from.publicKey, sum[:], to.node.Now().UnixMicro()
	encoded := f.AppendTo(nil)
	return proofHeader + ": " + encodeProof(encoded, requestMAC(keys, encoded, method, uri))
}

// The public key of a member is in each of its requests, so only the salt is unknown outside the cluster.
func TestClientCannotActAsAMember(t *testing.T) {
	servers{Copies: 2, Routes: func(m *server, mux *http.ServeMux) {
		mux.Handle("/all", m.service.All(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { m.handled.Add(1) })))
	}}.run(t, 2, func(t *testing.T, c *servers) {
		roles, client := c.roles("a"), otherIdentity(t, c.all[0])
		c.expect(http.StatusOK, c.send(http.MethodPut, roles[0], "/keys/a", "x"))
		shard := roles[0].service.shardOf("a").number
		fence, entries := roles[0].service.shards.Fence(shard), []shardedv1.ShardEntry{{Key: []byte("a"), Data: []byte("other"), Fence: 1 << 45, Time: 1}}
		bodies := map[string][]string{"/keys/a": {"other"}, "/all": {""}, Path: {
			string((&shardedv1.Sync{Shard: uint32(shard), Shards: 8, Entries: entries}).AppendTo(nil)),
			string((&shardedv1.Sync{Shard: uint32(shard), Shards: 8, Take: 1 << 45}).AppendTo(nil)),
		}}
		for i, to := range roles {
			for uri, all := range bodies {
				for _, body := range all {
					headers := []string{forwardedHeader + ": request", proofHeader + ": ", proofHeader + ": a.b.c"}
					for _, sender := range []string{roles[1-i].ID(), "observer"} {
						f := shardedv1.Forward{Sender: sender, Client: &shardedv1.Client{Address: "192.0.2.1:1"}}
						if uri != Path {
							f.Operation = &shardedv1.Operation{Key: []byte("a"), Timeout: 1e6}
						}
						headers = append(headers, proofOf(client, to.service, nil, f, http.MethodPost, uri, body))
					}
					if uri == Path {
						headers = append(headers, "X-Other: 1")
					}
					for _, header := range headers {
						if r := c.send(http.MethodPost, to, uri, body, header); r.status != http.StatusMisdirectedRequest && r.status != http.StatusForbidden {
							t.Errorf("%s with %s: %v", uri, header, r)
						}
					}
				}
			}
		}
		time.Sleep(time.Second)
		for _, m := range roles {
			published, err := hearsay.Attach(m.Node, hearsayv1.NewPlacementStateReplica()) // returns the attached one
			if published == nil {
				t.Fatal(err)
			}
			if text, greatest := m.store.text("a"), published.Own().Placements[""].Fence; text != "x" || greatest >= 1<<45 {
				t.Errorf("%s has the value %q and the token %d", m.ID(), text, greatest)
			}
		}
		if c.handled() != 1 || roles[0].service.shards.Fence(shard) != fence {
			t.Errorf("the handlers have run %d times, or the token has changed", c.handled())
		}
	})
}

// An observer knows the salt.
func TestOnlyMembersOfThePlacementSendData(t *testing.T) {
	servers{Copies: 2}.run(t, 2, func(t *testing.T, c *servers) {
		roles, observer := c.roles("a"), otherIdentity(t, c.all[0])
		holder, to := roles[0].service, roles[1].service
		sh := to.shardOf("a")
		body := string((&shardedv1.Sync{Shard: uint32(sh.number), Shards: 8}).AppendTo(nil))
		for _, test := range []struct {
			from    *identity
			forward shardedv1.Forward
			status  int
		}{
			{observer, shardedv1.Forward{Sender: "observer"}, http.StatusMisdirectedRequest},
			{observer, shardedv1.Forward{Sender: roles[0].ID()}, http.StatusMisdirectedRequest},
			{observer, shardedv1.Forward{Sender: "observer", Operation: &shardedv1.Operation{}}, http.StatusForbidden},
			{holder.identity, shardedv1.Forward{Sender: roles[0].ID(), Operation: &shardedv1.Operation{}}, http.StatusForbidden},
			{holder.identity, shardedv1.Forward{Sender: roles[0].ID()}, http.StatusOK},
		} {
			c.expect(test.status, c.send(http.MethodPost, roles[1], Path, body, proofOf(test.from, to, to.identity.salt, test.forward, http.MethodPost, Path, body)))
		}
	})
}

func TestStrangerAtTheAddressOfACrashedMemberCountsForNothing(t *testing.T) {
	testenv.Slow(t)
	for name, answer := range map[string]http.HandlerFunc{
		"always 200": answering(http.StatusOK, ""),
		"always 404": answering(http.StatusNotFound, ""),
		"sidecar":    answering(http.StatusServiceUnavailable, "no healthy upstream"),
		"echo": func(w http.ResponseWriter, r *http.Request) {
			answering(http.StatusOK, "", proofHeader+": "+r.Header.Get(proofHeader))(w, r)
		},
		"other cluster": nil,
	} {
		for crashed, role := range []string{"holder", "copy"} {
			t.Run(name+" for "+role, func(t *testing.T) {
				// With TLS beside a transport without encryption, the copies travel by HTTP, too.
				servers{Copies: 2, TLS: crashed == 1}.run(t, 3, func(t *testing.T, c *servers) {
					roles := c.roles("a")
					c.expect(http.StatusOK, c.send(http.MethodPut, roles[2], "/keys/a", "old"))
					gone, strangers := roles[crashed], &servers{Cluster: "other", Copies: 2, TLS: c.TLS, t: t, roots: c.roots, certificates: c.certificates}
					address := gone.LocalAddr()
					if listener := c.crash(gone); answer != nil {
						c.serve(listener, answer)
					} else {
						socket, err := testnode.Network(t).ListenPacket(address)
						c.check(err)
						strangers.addOn(gone.ID(), socket, listener)
					}
					c.expect(http.StatusOK, c.send(http.MethodPut, roles[2], "/keys/a", "new"))
					// The change is confirmed only when the stranger no longer has a part in it.
					sh := roles[1-crashed].service.shardOf("a")
					sh.mu.Lock()
					f := sh.tenure.follower(gone.ID())
					isInSync := f != nil && f.isAwaited()
					sh.mu.Unlock()
					if value := roles[1-crashed].store.text("a"); isInSync || value != "new" {
						t.Errorf("the change is confirmed with the value %q; the stranger is in sync: %v", value, isInSync)
					}
					for _, m := range strangers.all {
						if len(m.store.keys()) > 0 || m.handled.Load() > 0 {
							t.Errorf("the other cluster has the keys %q after %d requests", m.store.keys(), m.handled.Load())
						}
					}
				})
			})
		}
	}
}

func TestAlteredRequestDoesNotRun(t *testing.T) {
	var alter func(*http.Request)
	servers{Change: intercept(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		alter(r)
		return next.RoundTrip(r)
	})}.run(t, 3, func(t *testing.T, c *servers) {
		roles := c.roles("a")
		inProof := func(change func(*shardedv1.Forward)) func(*http.Request) {
			return func(r *http.Request) {
				encoded, mac := decodeProof(r.Header)
				f := &shardedv1.Forward{}
				c.check(f.Unmarshal(encoded))
				change(f)
				r.Header.Set(proofHeader, encodeProof(f.AppendTo(nil), mac))
			}
		}
		for name, change := range map[string]func(*http.Request){
			"method":   func(r *http.Request) { r.Method = http.MethodPut },
			"path":     func(r *http.Request) { r.URL.Path = "/keys/b" },
			"query":    func(r *http.Request) { r.URL.RawQuery = "x" },
			"body":     func(r *http.Request) { r.Body = io.NopCloser(strings.NewReader("y")) },
			"receiver": func(r *http.Request) { r.URL.Host = roles[2].address.String() },
			"no proof": func(r *http.Request) { r.Header.Del(proofHeader) },
			"client":   inProof(func(f *shardedv1.Forward) { f.Client.Address = "192.0.2.1:1" }),
			"key":      inProof(func(f *shardedv1.Forward) { f.Operation.Key = []byte("b") }),
			"time":     func(*http.Request) { time.Sleep(maxRequestAge + time.Millisecond) },
		} {
			alter = change
			if r := c.send(http.MethodPost, roles[1], "/keys/a", "x"); r.status < http.StatusServiceUnavailable || c.handled() > 0 {
				t.Fatalf("with another %s: %v after %d runs", name, r, c.handled())
			}
		}
	})
}

func TestAlteredAnswerIsNoAnswer(t *testing.T) {
	var alter func(*http.Response)
	servers{Change: intercept(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		response, err := next.RoundTrip(r)
		if err == nil {
			alter(response)
		}
		return response, err
	})}.run(t, 2, func(t *testing.T, c *servers) {
		other, earlier := c.roles("a")[1], ""
		alter = func(r *http.Response) { earlier = r.Header.Get(proofHeader) }
		c.expect(http.StatusOK, c.send(http.MethodPost, other, "/keys/a", "x"))
		for _, alter = range []func(*http.Response){
			func(r *http.Response) { r.StatusCode = http.StatusCreated },
			func(r *http.Response) { r.Body, r.ContentLength = io.NopCloser(strings.NewReader("y")), 1 },
			func(r *http.Response) { r.Header.Set(proofHeader, earlier) },
			func(r *http.Response) { r.Header.Del(proofHeader) },
		} {
			c.expect(http.StatusGatewayTimeout, c.send(http.MethodPost, other, "/keys/a", "x"))
		}
	})
}

// The first run changes nothing, so only the proof can tell that the request has been there.
func TestRecordedChangeDoesNotRunAgain(t *testing.T) {
	var recorded *http.Request
	servers{Change: intercept(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		recorded = r
		return next.RoundTrip(r)
	}), Routes: func(m *server, mux *http.ServeMux) {
		mux.Handle("/if-present/{key}", m.service.Handler(keyInPath, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if m.store.text(keyInPath(r)) != "" {
				m.store.ServeHTTP(w, r)
			}
		})))
	}}.run(t, 2, func(t *testing.T, c *servers) {
		for i, method := range []string{http.MethodPost, http.MethodPut, http.MethodDelete, http.MethodPost} {
			key := fmt.Sprint(i)
			roles, uri := c.roles(key), "/if-present/"+key
			if i == 3 {
				uri = "/keys/" + key
			}
			c.expect(http.StatusOK, c.send(method, roles[1], uri, "recorded"))
			c.expect(http.StatusOK, c.send(http.MethodPut, roles[0], "/keys/"+key, "later"))
			for range 3 * maxRequestAge / time.Second {
				again := recorded.Clone(t.Context())
				again.Body = io.NopCloser(strings.NewReader("recorded"))
				c.expect(http.StatusMisdirectedRequest, replyTo(c.client, again))
				time.Sleep(time.Second)
			}
			if text := roles[0].store.text(key); text != "later" {
				t.Errorf("after %s %s, the value is %q", method, uri, text)
			}
		}
	})
}

// A sidecar sends each request twice, and returns the second answer.
func TestChangeThatAProxyRepeatsRunsOnce(t *testing.T) {
	var isOn atomic.Bool
	servers{Change: intercept(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		if isOn.Swap(false) {
			body, _ := io.ReadAll(r.Body)
			first := r.Clone(r.Context())
			first.Body, r.Body = io.NopCloser(bytes.NewReader(body)), io.NopCloser(bytes.NewReader(body))
			if replyTo(&http.Client{Transport: next}, first).status != http.StatusOK {
				return nil, errors.New("the first request has failed")
			}
		}
		return next.RoundTrip(r)
	})}.run(t, 2, func(t *testing.T, c *servers) {
		roles := c.roles("a")
		isOn.Store(true)
		c.expect(http.StatusOK, c.send(http.MethodPut, roles[1], "/keys/a", "x"))
		isOn.Store(true)
		c.expect(http.StatusGatewayTimeout, c.send(http.MethodPost, roles[1], "/keys/a", "y"))
		if text := roles[0].store.text("a"); text != "xy" {
			t.Errorf("the value is %q", text)
		}
	})
}

// A proof from a clock that is ahead is valid for twice maxRequestAge.
func TestUsedProofsAreKeptWhileTheyAreValid(t *testing.T) {
	const valid = int(2 * maxRequestAge / time.Second)
	var used usedProofs
	macAt := func(second int) []byte { return macOf(nil, fmt.Append(nil, second)) }
	for second := range 5 * valid {
		now := time.Unix(int64(second), 0)
		if !used.tryAdd(macAt(second), now) || second >= valid && used.tryAdd(macAt(second-valid), now) {
			t.Fatalf("after %d s, a new proof is refused or a used one accepted", second)
		}
	}
	if !used.tryAdd(macAt(0), time.Unix(int64(5*valid), 0)) {
		t.Error("proofs are kept for ever")
	}
}

func otherIdentity(t *testing.T, node hearsay.AnyNode) *identity {
	t.Helper()
	id, err := newIdentity(node)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// Only the start of a process can select a mode for FIPS 140.
func TestIdentityWithoutX25519IsAnError(t *testing.T) {
	testenv.Long(t)
	if fips140.Enabled() {
		cluster, err := sim.New(sim.Options{Nodes: 1})
		if err != nil {
			t.Fatal(err)
		}
		defer cluster.Close()
		if _, err := newIdentity(cluster.Nodes()[0]); (err != nil) != fips140.Enforced() {
			t.Errorf("the error is %v", err)
		}
		return
	}
	for _, mode := range []string{"only", "on"} {
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), "GODEBUG=fips140="+mode)
		if output, err := child.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", mode, err, output)
		}
	}
}
