package clusterstate

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/sim"
)

var (
	plainField = ledger.Field{Type: 1, Number: 1}
	sumField   = ledger.Field{Type: 1, Number: 2}
	randomID   = hearsay.Runtime{}.Rand().Uint64
)

// rig is a simulated cluster whose tests write entries without handles.
type rig struct {
	*sim.Cluster
	t      *testing.T
	stores map[*sim.Node]*Store
	disks  map[*sim.Node]*logfile.Memory
	site   site
}

// newRig starts a cluster, and runs it until it is quiet. configure returns the settings of a node, and whether it takes part.
// With nil, all take part without a file.
func newRig(t *testing.T, options sim.Options, configure func(index int) (Config, bool)) *rig {
	t.Helper()
	r := &rig{t: t, stores: map[*sim.Node]*Store{}, disks: map[*sim.Node]*logfile.Memory{}}
	options.Converged, options.Main = true, func(n *sim.Node) (err error) {
		config, takesPart := Config{}, true
		if configure != nil {
			config, takesPart = configure(n.Index())
		}
		if r.disks[n] == nil {
			r.disks[n] = new(logfile.Memory)
		}
		if takesPart {
			r.stores[n], err = open(n, r.site.runtimeOf(n), config, memoryOpener(r.disks[n]))
		}
		return err
	}
	var err error
	r.Cluster, err = sim.New(options)
	r.must(err)
	t.Cleanup(r.Close)
	r.must(r.Run(10 * time.Second))
	return r
}

func withFiles(int) (Config, bool) { return Config{File: "state.db"}, true }

// withFilesOn gives files to the first nodes.
func withFilesOn(count int) func(int) (Config, bool) {
	return func(index int) (Config, bool) {
		if index < count {
			return withFiles(index)
		}
		return Config{}, true
	}
}

// reopen gives a running node a new store without a file.
func (r *rig) reopen(n *sim.Node) {
	r.t.Helper()
	s, err := Open(n, Config{})
	r.must(err)
	r.stores[n] = s
}

func openInMemory(node hearsay.AnyNode, config Config, disk *logfile.Memory) (*Store, error) {
	return open(node, nodeapi.Of(node), config, memoryOpener(disk))
}

func (r *rig) must(err error) {
	if r.t.Helper(); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) node(i int) *sim.Node { return r.Nodes()[i] }
func (r *rig) store(i int) *Store   { return r.stores[r.node(i)] }

func writeOps(s *Store, ops ...ledger.Op) error {
	return s.write(func(*ledger.Snapshot) ([]ledger.Op, error) { return ops, nil })
}

// setOp has a key of 16 bytes.
func setOp(key, valueBytes int) ledger.Op {
	return ledger.Op{Field: plainField, Key: fmt.Sprintf("key-%012d", key), Value: make([]byte, valueBytes)}
}

func addOp(amount int64) ledger.Op {
	return ledger.Op{Kind: ledger.Add, Field: sumField, Amount: amount}
}

func (r *rig) write(i int, ops ...ledger.Op) {
	r.t.Helper()
	r.must(writeOps(r.store(i), ops...))
}

// fill writes entries of some bytes, from the key 0 on.
func (r *rig) fill(i, entries, valueBytes int) {
	r.t.Helper()
	for key := range entries {
		r.write(i, setOp(key, valueBytes))
	}
}

func hasKey(s *Store, key int) bool { return len(s.snapshot().Get(plainField, setOp(key, 0).Key)) > 0 }

func sumOf(s *Store) (sum int64) {
	ledger.Amounts(s.snapshot().Get(sumField, ""), func(_ *ledger.Entry, amount int64) { sum += amount })
	return sum
}

func areStoresEqual(stores map[*sim.Node]*Store) bool {
	var first *Store
	for n, s := range stores {
		if !n.Running() || s.closedErr != nil {
			continue
		}
		if first == nil {
			first = s
		}
		if !s.IsLoaded() || s.ledger.Fingerprint() != first.ledger.Fingerprint() {
			return false
		}
	}
	return true
}

// untilEqual returns the time until all open stores are loaded and equal.
func (r *rig) untilEqual(timeout time.Duration) time.Duration {
	r.t.Helper()
	start := r.Now()
	r.must(r.Until(func() bool { return areStoresEqual(r.stores) }, timeout))
	return r.Now() - start
}

// do runs a function that waits on a node, and returns its error and its duration.
func (r *rig) do(i int, timeout time.Duration, f func(context.Context, *Store) error) (took time.Duration, err error) {
	r.t.Helper()
	n, start, isDone := r.node(i), r.Now(), false
	n.Go(func() { err, isDone = f(n.Context(timeout), r.stores[n]), true })
	r.must(r.Until(func() bool { return isDone }, timeout+time.Second))
	return r.Now() - start, err
}

func waitFor(members int) func(context.Context, *Store) error {
	return func(ctx context.Context, s *Store) error { return s.Wait(ctx, members) }
}

func closeStore(ctx context.Context, s *Store) error { return s.Close(ctx) }

// sentBy returns the bytes that each node sends during a function, on average.
func (r *rig) sentBy(f func()) float64 {
	_, before := r.Sent()
	f()
	_, after := r.Sent()
	return float64(after-before) / float64(len(r.Nodes()))
}

// finding returns the problem of a node's own finding of a kind, or "".
func (r *rig) finding(i int, kind string) string {
	r.t.Helper()
	findings, err := r.node(i).Findings()
	r.must(err)
	for _, f := range findings {
		if f.Kind == kind && slices.Contains(f.Nodes, r.node(i).ID()) {
			return f.Problem
		}
	}
	return ""
}

// readDisk returns what a process would find in a file.
func readDisk(t *testing.T, bytes []byte) *ledger.Ledger {
	t.Helper()
	l := ledger.New(randomID, defaultMemory)
	_, err := loadFile(l, "", "sim", func(_ string, header logfile.Header, read logfile.Reader) (logfile.Log, error) {
		return (&logfile.Memory{Bytes: bytes}).Open(header, read)
	})
	if err != nil {
		t.Fatal(err)
	}
	return l
}
