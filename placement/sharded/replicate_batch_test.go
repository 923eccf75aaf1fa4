package sharded

import (
	"net/http"
	"strings"
	"testing"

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
		return nil, errDisk
	case key == binaryKey && *s.problem == "size":
		return tooBig, nil
	}
	return s.store.Save(key)
}

func (s faultyStore) Load(key string, saved []byte) error {
	if key == binaryKey && *s.problem == "load" {
		return errDisk
	}
	return s.store.Load(key, saved)
}

// forProblems runs a test with each reason for which binaryKey cannot be copied, until the test calls mend.
func forProblems(t *testing.T, copies int, test func(c *cluster, mend func())) {
	for _, problem := range []string{"save", "load", "size"} {
		t.Run(problem, func(t *testing.T) {
			c := simulate(t, setup{
				seed: testenv.Seed(1), nodes: 3, copies: copies, shards: 1,
				wrap: func(_ *sim.Node, data store) Store { return faultyStore{data, &problem} },
			})
			test(c, func() { c.run(tickInterval); problem = "" })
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
		mend()
		c.run(2 * maxRetryInterval)
		if got := c.must(http.MethodGet, other, binaryKey, ""); got != "x" {
			c.t.Errorf("after the repair, the key is %q", got)
		}
		c.checkCopies()
	})
}

func TestStopReportsAKeyThatCannotBeCopied(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	forProblems(t, 1, func(c *cluster, _ func()) {
		nodes := c.roles("")
		c.must(http.MethodPut, nodes[0], binaryKey, "x")
		c.must(http.MethodPut, nodes[0], "good", "x")
		if err := c.stop(nodes[0]); err == nil {
			c.t.Error("Stop returns nil")
		}
		c.expect(http.MethodGet, nodes[1], "good", "", http.StatusServiceUnavailable, "waits for the data")
		c.paste(c.finding(c.member("good", true), kindDataMissing))
		c.must(http.MethodGet, nodes[1], "good", "")
	})
}
