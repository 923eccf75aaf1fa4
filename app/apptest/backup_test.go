package apptest_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	"github.com/hearsay-gossip/hearsay/app/internal/member"
	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/diskstore"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

var restoreSeeds = flag.Uint64("restore-seeds", 8, "the number of backups that TestRestoreSurvivesACrashAtAnyStep restores")

// ledger is one process of a service with two maps and a counter. Each round sets the keys of both maps to its number, one after the
// other, and then adds 1 to the counter. So at any instant, the values fall along that chain, by at most 1 in all.
type ledger struct {
	*app.App
	maps [2]*sharded.Map[wire.Int64Value]
	kv   *kvv1.KVState
}

const chainKeys = 6

func startLedger(a *app.App) (l *ledger, err error) {
	l = &ledger{App: a, kv: kvv1.NewKVState(a.State)}
	for i := range l.maps {
		name := fmt.Sprint("chain-", i)
		store, err := diskstore.OpenIn(a.AnyNode, name)
		if err != nil {
			return nil, err
		}
		l.maps[i], err = sharded.StartMap[wire.Int64Value](a.AnyNode, sharded.Config{Placement: placement.Config{Name: name, Shards: 8}}, store)
		if err != nil {
			return nil, err
		}
	}
	return l, nil
}

func (l *ledger) round(ctx context.Context, number int64) error {
	for i := range chainKeys {
		if err := l.maps[i%2].Put(ctx, fmt.Sprint(i), &wire.Int64Value{Value: number}, 0); err != nil {
			return err
		}
	}
	return l.kv.Counters.Add("rounds", 1)
}

func (l *ledger) chain(ctx context.Context) (values []int64, _ error) {
	for i := range chainKeys {
		value, err := l.maps[i%2].Get(ctx, fmt.Sprint(i))
		if err != nil && err != sharded.ErrNotFound {
			return nil, err
		}
		values = append(values, value.GetValue())
	}
	return append(values, l.kv.Counters.Get("rounds")), nil
}

// ServeHTTP prints the chain.
func (l *ledger) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	values, err := l.chain(r.Context())
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprint(w, values)
}

func isOfOneInstant(body string) bool {
	var first, last int64
	for i, word := range strings.Fields(strings.Trim(body, "[]")) {
		var value int64
		if _, err := fmt.Sscan(word, &value); err != nil || i > 0 && (value > last || value < first-1) {
			return false
		}
		first, last = max(first, value), value
	}
	return last > 0
}

// backUpUnderWrites takes backups on n1 in quick succession, while n0 writes without a pause. It returns them, and the slowest round.
func backUpUnderWrites(t *testing.T, seed uint64, count int) (backups [][]byte, slowest time.Duration) {
	ledgers := map[string]*ledger{}
	c := apptest.Simulate(t, sim.Options{Nodes: 3, Seed: seed}, func(a *app.App) (_ http.Handler, err error) {
		ledgers[a.ID()], err = startLedger(a)
		return nil, err
	})
	defer c.Close()
	c.SetLink(c.Node("n2"), c.Node("n1"), sim.Link{Latency: 5 * time.Millisecond})
	c.SetLink(c.Node("n0"), c.Node("n1"), sim.Link{Latency: time.Duration(1+seed%3*10) * time.Millisecond})
	ctx := context.Background()
	c.Node("n0").Go(func() {
		for number := int64(1); len(backups) < count; number++ {
			began := c.Now()
			if err := ledgers["n0"].round(ctx, number); err != nil && len(backups) < count {
				t.Error(err)
			}
			slowest = max(slowest, c.Now()-began)
		}
	})
	must(t, c.Run(time.Second))
	c.Node("n1").Go(func() {
		for range count {
			var file bytes.Buffer
			if err := ledgers["n1"].Backup(ctx, &file); err != nil {
				t.Error(err)
			}
			backups = append(backups, file.Bytes())
		}
	})
	must(t, c.Until(func() bool { return len(backups) == count }, 10*time.Minute))
	return backups, slowest
}

// restoring is a new cluster whose members all await a restore.
type restoring struct {
	*apptest.Cluster
	// seen has what requests and jobs have read.
	seen     []string
	refusals []error
}

// restore returns when all members are ready. open returns the file of a member.
func restore(t *testing.T, seed uint64, open func(*sim.Node) ([]byte, error)) *restoring {
	r := &restoring{}
	r.Cluster = apptest.Simulate(t, sim.Options{Nodes: 3, Seed: seed}, func(a *app.App) (http.Handler, error) {
		n := a.AnyNode.(*sim.Node)
		err := member.Of(a).AwaitRestore(func() (io.ReadCloser, error) {
			file, err := open(n)
			return io.NopCloser(bytes.NewReader(file)), err
		}, func(err error) { r.refusals = append(r.refusals, err) })
		l, startErr := startLedger(a)
		look := func(ctx context.Context, _ uint64) error {
			values, err := l.chain(ctx)
			if err == nil {
				r.seen = append(r.seen, fmt.Sprint(values))
			}
			return err
		}
		handler := member.Of(a).Routes(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) { _ = look(request.Context(), 0) }))
		n.After(8*time.Second, func() {
			n.Go(func() { handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)) })
		})
		return l, errors.Join(err, startErr, a.Job("look", time.Hour, look))
	})
	return r
}

// check requires that all have ever seen the same chain, which is of one instant.
func (r *restoring) check(t *testing.T) {
	t.Helper()
	must(t, r.Run(time.Minute))
	for _, n := range r.Nodes() {
		r.seen = append(r.seen, r.Do(n.ID(), httptest.NewRequest("GET", "/", nil)).Body.String())
	}
	for _, seen := range r.seen {
		if seen != r.seen[0] || !isOfOneInstant(seen) || len(r.seen) < 4 || len(r.refusals) > 0 {
			t.Fatalf("the members have seen %q, and refused %v", r.seen, r.refusals)
		}
	}
}

// Each backup but the first meets leaseholders that refuse another hold at first.
func TestBackupUnderWritesIsOfOneInstant(t *testing.T) {
	testenv.Slow(t)
	backups, slowest := backUpUnderWrites(t, testenv.Seed(2), 4)
	if slowest > time.Second {
		t.Errorf("a round of writes has taken %v", slowest)
	}
	for _, backup := range backups {
		r := restore(t, testenv.Seed(1), func(*sim.Node) ([]byte, error) { return backup, nil })
		r.check(t)
		r.Close()
	}
}

// The only member with the file crashes at some time after one of the four times at which it opens it.
func TestRestoreSurvivesACrashAtAnyStep(t *testing.T) {
	testenv.Slow(t)
	for i := range *restoreSeeds {
		seed := testenv.Seed(i)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			backups, _ := backUpUnderWrites(t, seed, 1)
			openings, hasCrashed := uint64(0), false
			r := restore(t, seed, func(n *sim.Node) ([]byte, error) {
				if n.ID() != "n1" {
					return nil, fs.ErrNotExist
				}
				openings++
				if openings == 1+seed%4 {
					n.After(time.Duration(n.Rand().Int64N(int64(30*time.Millisecond))), func() { hasCrashed = true; n.CrashFor(5 * time.Second) })
				}
				return backups[0], nil
			})
			if r.check(t); !hasCrashed {
				t.Error("the member has not crashed")
			}
		})
	}
}

func TestRestoreRefusesWhatWouldLoseData(t *testing.T) {
	testenv.Slow(t)
	backups, _ := backUpUnderWrites(t, testenv.Seed(1), 1)
	whole := backups[0]
	write := func(l *ledger) error { return l.maps[1].Put(context.Background(), "mine", &wire.Int64Value{}, 0) }
	for cause, test := range map[string]struct {
		file   []byte
		before func(*ledger) error
	}{
		"truncated":                    {whole[:len(whole)-30], nil},
		`data in the map "chain-1"`:    {whole, write},
		"data in its cluster state":    {whole, func(l *ledger) error { return l.kv.Counters.Add("mine", 1) }},
		`offers the map "other-chain"`: {bytes.ReplaceAll(whole, []byte("chain-1"), []byte("other-chain")), nil},
		"restart it with -restore":     {whole, nil},
	} {
		t.Run(cause, func(t *testing.T) {
			var l *ledger
			var refusal error
			isRestoring := false
			c := apptest.Simulate(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, func(a *app.App) (_ http.Handler, err error) {
				if isRestoring {
					open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(test.file)), nil }
					must(t, member.Of(a).AwaitRestore(open, func(err error) { refusal = err }))
				}
				l, err = startLedger(a)
				return l, err
			})
			n := c.Node("n2")
			if test.before != nil {
				(&shop{Cluster: c, t: t}).on(n, func(context.Context) error { return test.before(l) })
			}
			isRestoring = true
			must(t, c.Run(time.Second))
			n.Restart()
			must(t, c.Run(time.Minute))
			got := c.Do("n0", httptest.NewRequest("GET", "/", nil)).Body.String()
			if problem := errors.Join(refusal, hearsay.Ready(n)); !strings.Contains(fmt.Sprint(problem), cause) || got != "[0 0 0 0 0 0 0]" {
				t.Errorf("the cluster has %s, and the member says: %v", got, problem)
			}
		})
	}
}
