package hooks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// keyRig is a cluster of three. Its first node has a key handler.
type keyRig struct {
	*testing.T
	cluster    *sim.Cluster
	node       *sim.Node
	own, other *kvv1.KVState
	// runs has the event, the count and the input of each run, which returns failure.
	runs    []string
	failure error
}

func inKeyRig(t *testing.T, entry settings.KeyHook, test func(*keyRig)) {
	sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
		r := &keyRig{T: t}
		entry := entry
		entry.Program = "handler"
		hook, err := NewForKeys(entry, "")
		r.must(err)
		r.cluster, err = sim.New(sim.Options{Nodes: 3, Seed: seed, Main: func(n *sim.Node) error {
			store, err := clusterstate.Open(n, clusterstate.Config{})
			if err != nil {
				return err
			}
			if r.node != nil && r.node.ID() != n.ID() {
				r.other = kvv1.NewKVState(store)
				return nil
			}
			r.node, r.own = n, kvv1.NewKVState(store)
			NewKeySet(t.Context(), n, store, r.run).Replace([]Hook{hook})
			return nil
		}})
		r.must(err)
		t.Cleanup(r.cluster.Close)
		test(r)
	})
}

func (r *keyRig) run(_ context.Context, _ program.Program, job program.Job) (program.Result, error) {
	r.runs = append(r.runs, strings.TrimSpace(fmt.Sprintf("%s %s %s", job.Variables["EVENT"], job.Variables["COUNT"], job.Input)))
	return program.Result{}, r.failure
}

func (r *keyRig) must(errs ...error) {
	r.Helper()
	if err := errors.Join(errs...); err != nil {
		r.Fatal(err)
	}
}

// want checks the runs of the next minute.
func (r *keyRig) want(runs ...string) {
	r.Helper()
	if r.must(r.cluster.Run(time.Minute)); !slices.Equal(r.runs, runs) {
		r.Fatalf("the runs are %.300q, want %q", r.runs, runs)
	}
	r.runs = nil
}

func setKey(kv *kvv1.KVState, key, value string) error {
	return kv.Values.Set(key, &kvv1.Value{Data: []byte(value)})
}

const emptyStart = `start 0 {"start":true,"changes":[],"entries":[]}`

func TestKeyHandlerGetsChangesOfItsPrefix(t *testing.T) {
	inKeyRig(t, settings.KeyHook{Prefix: "p/"}, func(r *keyRig) {
		r.want(emptyStart)
		r.must(r.other.Update(func(tx *kvv1.KVState) error { return errors.Join(setKey(tx, "p/b", "\xff"), tx.Counters.Add("p/a", 2)) }))
		r.want(`changed 2 {"start":false,"changes":[{"key":"p/a"},{"key":"p/b"}],"entries":[{"key":"p/a","counter":2},{"key":"p/b","base64":"/w=="}]}`)
		r.must(setKey(r.other, "a", "1"), setKey(r.other, "q", "1"), setKey(r.other, "p/b", "\xff"))
		r.want()
		r.must(r.other.Values.Remove("p/b"))
		r.want(`changed 1 {"start":false,"changes":[{"key":"p/b","removed":true}],"entries":[{"key":"p/a","counter":2}]}`)
	})
}

func TestFailedKeyHandlerLosesNoChange(t *testing.T) {
	inKeyRig(t, settings.KeyHook{Key: "k"}, func(r *keyRig) {
		const run = `changed 1 {"start":false,"changes":[{"key":"k"}],"entries":[{"key":"k","value":""}]}`
		r.want(emptyStart)
		r.failure = errors.New("broken")
		r.must(setKey(r.own, "k", ""), setKey(r.own, "k2", ""))
		r.want(slices.Repeat([]string{run}, 6)...) // after 0, 1, 3, 7, 15 and 31 seconds
		r.failure = nil
		r.want(run)
	})
}

func TestKeyHandlerWaitsForCurrentState(t *testing.T) {
	inKeyRig(t, settings.KeyHook{Key: "k", Input: "value"}, func(r *keyRig) {
		r.want("start 0")
		r.must(setKey(r.other, "k", "1"))
		r.want("changed 1 1")
		r.node.Restart()
		r.want("start 1 1")
		r.node.CutOff(2*time.Minute + time.Second)
		r.want()
		r.must(setKey(r.own, "k", "2"))
		r.want()
		r.want("changed 1 2")
	})
}

func TestKeyHandlerGetsNoPartOfALargePrefix(t *testing.T) {
	testenv.Slow(t)
	inKeyRig(t, settings.KeyHook{}, func(r *keyRig) {
		r.want(emptyStart)
		r.node.CutOff(time.Hour) // the others need not copy it
		const size = 60 << 10
		for i := range maxKeyBytes/size + 1 {
			r.must(setKey(r.own, fmt.Sprint(i), strings.Repeat("x", size)))
		}
		r.want()
		if _, err := (keySubject{}).read(r.own); err == nil || !strings.Contains(err.Error(), "longer prefix") {
			r.Errorf("the error is %v", err)
		}
	})
}
