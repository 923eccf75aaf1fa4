package diskstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// decayingCluster has three simulated members with real files. Its keys are named after the members.
type decayingCluster struct {
	*sim.Cluster
	t      *testing.T
	stores map[string]*Store
	log    bytes.Buffer
}

func newDecayingCluster(t *testing.T, start func(*sim.Node, sharded.Config, *Store) error) *decayingCluster {
	testenv.Slow(t)
	c, root := &decayingCluster{t: t, stores: map[string]*Store{}}, t.TempDir()
	main := func(n *sim.Node) error {
		group, err := quorum.Start(n, quorum.Config{Expect: 3})
		must(t, err)
		store, err := Open(filepath.Join(root, n.ID()))
		must(t, err)
		t.Cleanup(func() { must(t, store.Close()) })
		c.stores[n.ID()] = store
		return start(n, sharded.Config{Placement: placement.Config{Shards: 1, Copies: 3, Quorum: group}}, store)
	}
	config := func(int) hearsay.Config {
		return hearsay.Config{DataDir: "data", Services: map[string]string{"http": ":80"}}
	}
	var err error
	c.Cluster, err = sim.New(sim.Options{Nodes: 3, Seed: testenv.Seed(1), Main: main, Config: config, Log: &c.log})
	must(t, err)
	t.Cleanup(c.Close)
	must(t, c.Run(20*time.Second))
	return c
}

func markerOf(key string) string { return "the value of the key " + key }

func isOwnKey(member, key string) bool { return member == key }

// eachKey calls a function for each key, on a member.
func (c *decayingCluster) eachKey(id string, do func(key string) error) {
	c.t.Helper()
	for _, n := range c.Nodes() {
		var err error
		isDone := false
		c.Node(id).Go(func() { err, isDone = do(n.ID()), true })
		must(c.t, c.Until(func() bool { return isDone }, time.Minute))
		must(c.t, err)
	}
}

// flipBits restarts all members, and leaves each only the values intact that isSpared selects.
func (c *decayingCluster) flipBits(isSpared func(member, key string) bool) {
	for _, n := range c.Nodes() {
		n.Crash()
		must(c.t, c.stores[n.ID()].Close())
		name := filepath.Join(c.stores[n.ID()].dir, databaseName)
		content, err := os.ReadFile(name)
		must(c.t, err)
		for key := range c.stores {
			if marker := markerOf(key); !isSpared(n.ID(), key) {
				content = bytes.ReplaceAll(content, []byte(marker), []byte("u"+marker[1:]))
			}
		}
		must(c.t, os.WriteFile(name, content, 0o600))
		n.Start()
	}
	must(c.t, c.Run(20*time.Second))
}

// expectRepairs checks what the operator learns about the leaseholder.
func (c *decayingCluster) expectRepairs(holder string) {
	c.t.Helper()
	must(c.t, c.Run(time.Second))
	report := nodecore.Of(c.Node(holder)).Reports()["sharded"]
	if report.Counters["values_repaired"] != 2 || len(report.Findings) > 0 {
		c.t.Errorf("the report is %+v", report)
	}
	if !strings.Contains(c.log.String(), "values were repaired") {
		c.t.Error("the log does not mention the repairs")
	}
	c.log.Reset()
}

func TestMapRepairsFlippedValues(t *testing.T) {
	maps, ctx := map[string]*sharded.Map[wire.StringValue]{}, context.Background()
	c := newDecayingCluster(t, func(n *sim.Node, config sharded.Config, store *Store) (err error) {
		maps[n.ID()], err = sharded.StartMap[wire.StringValue](n, config, store)
		return err
	})
	c.eachKey("n0", func(key string) error { return maps["n0"].Put(ctx, key, &wire.StringValue{Value: markerOf(key)}, 0) })
	c.flipBits(isOwnKey)
	c.eachKey("n0", func(key string) error {
		if got, err := maps["n0"].Get(ctx, key); err != nil || got.Value != markerOf(key) {
			return fmt.Errorf("%s is %v, error %v", key, got, err)
		}
		_, err := maps["n0"].Export(ctx, io.Discard)
		return err
	})
	holder := maps["n0"].Shards().Owner(nil)
	c.expectRepairs(holder)

	c.Node(holder).Crash()
	reopened, err := Open(c.stores[holder].dir)
	must(t, err)
	defer reopened.Close()
	for key := range c.stores {
		_, err := reopened.Save(key)
		must(t, err)
	}
}

func TestServiceRepairsFlippedValues(t *testing.T) {
	services := map[string]*sharded.Service{}
	c := newDecayingCluster(t, func(n *sim.Node, config sharded.Config, store *Store) (err error) {
		services[n.ID()], err = sharded.Start(n, config, store)
		return err
	})
	holder := services["n0"].Shards().Owner(nil)
	// send sends a request whose handler reads the value. A POST also sets it, and a PUT does so even after an error.
	send := func(method, key, want string) error {
		handle := func(w http.ResponseWriter, _ *http.Request) {
			value, err := c.stores[holder].Save(key)
			mayPost := err == nil && method == http.MethodPost
			if mayPost || method == http.MethodPut {
				err = c.stores[holder].Load(key, []byte(markerOf(key)))
			}
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
			_, _ = w.Write(value)
		}
		w, keyOf := httptest.NewRecorder(), func(*http.Request) string { return key }
		routes := services[holder].Routes(services[holder].Handler(keyOf, http.HandlerFunc(handle)))
		routes.ServeHTTP(w, httptest.NewRequest(method, "/", nil))
		if w.Code != http.StatusOK || w.Body.String() != want {
			return fmt.Errorf("%s of %s: %d %s", method, key, w.Code, w.Body)
		}
		return nil
	}
	c.eachKey(holder, func(key string) error { return send(http.MethodPost, key, "") })
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		c.flipBits(isOwnKey)
		c.eachKey(holder, func(key string) error { return send(method, key, markerOf(key)) })
		c.expectRepairs(holder)
	}

	c.flipBits(func(_, _ string) bool { return false })
	c.eachKey(holder, func(key string) error {
		if err := send(http.MethodPost, key, ""); !strings.Contains(fmt.Sprint(err), "overwrite or delete the key") {
			return fmt.Errorf("the error for a lost value is %v", err)
		}
		return errors.Join(send(http.MethodPut, key, ""), send(http.MethodGet, key, markerOf(key)))
	})
	for _, store := range c.stores {
		_, err := store.Save(holder)
		must(t, err)
	}
}
