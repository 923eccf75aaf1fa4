package sharded

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

const binaryKey = "caf\xe9\xff"

func TestKeysNeedNotBeUTF8(t *testing.T) {
	forCopies(t, 1, func(t *testing.T, seed uint64, copies int) {
		c := simulate(t, setup{seed: seed, nodes: 3, copies: copies, shards: 1})
		nodes := c.roles("")
		c.must(http.MethodPut, nodes[2], binaryKey, "x")
		if err := c.stop(nodes[0]); err != nil {
			t.Error(err)
		}
		if got := c.must(http.MethodGet, nodes[2], binaryKey, ""); got != "x" {
			t.Errorf("got %q", got)
		}
		c.until(c.isSettled)
		c.checkCopies()
	})
}

// faultyStore fails for binaryKey while problem is "save", "load" or "size".
type faultyStore struct {
	store
	problem *string
}

var tooBig = make([]byte, MaxBytes+1)

func (s faultyStore) Save(key string) ([]byte, error) {
	switch {
	case key == binaryKey && *s.problem == "save":
		return nil, errors.New("the disk has failed")
	case key == binaryKey && *s.problem == "size":
		return tooBig, nil
	}
	return s.store.Save(key)
}

func (s faultyStore) Load(key string, saved []byte) error {
	if key == binaryKey && *s.problem == "load" {
		return errors.New("the disk has failed")
	}
	return s.store.Load(key, saved)
}

// forProblems runs a test with each reason for which binaryKey cannot be copied, until the test calls mend.
func forProblems(t *testing.T, copies int, test func(c *cluster, mend func())) {
	for _, problem := range []string{"save", "load", "size", "earlier version"} {
		t.Run(problem, func(t *testing.T) {
			c := simulate(t, setup{
				seed: testenv.Seed(1), nodes: 3, copies: copies, shards: 1,
				wrap: func(_ *sim.Node, data store) Store { return faultyStore{data, &problem} },
				change: func(n *sim.Node, config *Config) Node {
					config.Client.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
						body, _ := io.ReadAll(r.Body)
						r.Body = io.NopCloser(bytes.NewReader(body))
						if problem == "earlier version" && r.URL.Path == Path && new(hearsayv1.ShardPush).Unmarshal(body) != nil {
							return &http.Response{StatusCode: http.StatusBadRequest, Body: http.NoBody}, nil
						}
						return n.Client().Transport.RoundTrip(r)
					})
					return n
				},
			})
			test(c, func() { problem = "" })
			if log := c.log.String(); !strings.Contains(log, `caf\\xe9`) {
				t.Errorf("the log does not name the key: %s", log)
			}
		})
	}
}

func TestKeyThatCannotBeCopiedFailsAlone(t *testing.T) {
	forProblems(t, 2, func(c *cluster, mend func()) {
		other := c.member("", false)
		for _, request := range []struct {
			method string
			status int
		}{{http.MethodPost, http.StatusGatewayTimeout}, {http.MethodGet, http.StatusServiceUnavailable}} {
			if status, body := c.do(request.method, other, binaryKey, "x"); status != request.status {
				c.t.Errorf("%s: %d %s, want %d", request.method, status, body, request.status)
			}
			c.must(http.MethodPut, other, "good", "x")
			c.must(http.MethodGet, other, "good", "")
		}
		c.At(c.Now()+time.Second, mend)
		c.must(http.MethodPost, other, binaryKey, "y") // it waits for the next attempt
		c.checkCopies()
	})
}

func TestStopReportsAKeyThatCannotBeCopied(t *testing.T) {
	forProblems(t, 1, func(c *cluster, _ func()) {
		nodes := c.roles("")
		c.must(http.MethodPut, nodes[0], binaryKey, "x")
		c.must(http.MethodPut, nodes[0], "good", "x")
		if err := c.stop(nodes[0]); err == nil {
			c.t.Error("Stop returns nil")
		}
		c.must(http.MethodGet, nodes[1], "good", "")
	})
}
