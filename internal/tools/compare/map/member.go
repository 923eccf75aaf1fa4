//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/diskstore"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file is the part of a worker that runs hearsay. The clients' process is a member too, but the placement excludes it, so it
// stores nothing and sends each request to another process.

// storeName is the store's folder in that of a member.
const storeName = "store"

// MemberConfig describes a member.
type MemberConfig struct {
	// Name is the ID of its node.
	Name string
	// Transport is udp or tcp.
	Transport string
	// IsEncrypted gives udp a key.
	IsEncrypted bool
	// Listen is its address.
	Listen string
	// Seed is the address of the first member.
	Seed string
}

// member is a node with a map. It is the database of hearsay.
type member struct {
	node *hearsay.Node
	// store is unused for a map in memory.
	store countingStore
	// values is the map.
	values *sharded.Map[wire.BytesValue]
	// findings has a problem for each kind of finding since the last TakeFindings.
	findings sync.Map
}

// countingStore shows the progress of expiry.
type countingStore struct {
	*diskstore.Store
	// deleted counts the committed deletions of values since ResetDeleted.
	deleted atomic.Int64
}

// Commit implements sharded.BatchStore.
func (s *countingStore) Commit(batch sharded.Batch) error {
	if err := s.Store.Commit(batch); err != nil {
		return err
	}
	for _, value := range batch.Data {
		if value == nil {
			s.deleted.Add(1)
		}
	}
	return nil
}

// OpenNode starts the node of a member.
func (w *Worker) OpenNode(c MemberConfig, _ *none) (err error) {
	listen := netip.MustParseAddrPort(c.Listen)
	config := hearsay.Config{
		NodeID: c.Name, Cluster: "map", DataDir: "data", Seeds: []string{c.Seed},
		Transport: udp.Config{Listen: listen, Insecure: true},
		Logger:    slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
	if c.Transport == "tcp" {
		config.Transport = tcp.Config{Listen: listen, Insecure: true}
	} else if c.IsEncrypted {
		keys, err := udp.NewKeyring(udp.Key{1}) // it protects nothing, but costs as much as any other
		if err != nil {
			return err
		}
		config.Transport = udp.Config{Listen: listen, Keys: keys}
	}
	w.node, err = hearsay.Start(context.Background(), config)
	return err
}

// StartMap starts the quorum and the map, which reads the store.
func (w *Worker) StartMap(isDurable bool, _ *none) error {
	group, err := quorum.Start(w.node, quorum.Config{Expect: replicas})
	if err != nil {
		return err
	}
	var store sharded.Store
	if isDurable {
		w.store.Store, err = diskstore.Open(storeName)
		if err != nil {
			return err
		}
		store = &w.store
	}
	filter := placement.Filter{Name: "no clients", Accept: func(c placement.Candidate) bool { return c.ID != clientName }}
	config := placement.Config{Quorum: group, Shards: shards, Filter: filter}
	w.values, err = sharded.StartMap[wire.BytesValue](w.node, sharded.Config{Placement: config}, store)
	w.db = &w.member
	go w.watchFindings()
	return err
}

func (m *member) put(ctx context.Context, key string, value []byte) error {
	return m.values.Put(ctx, key, &wire.BytesValue{Value: value}, 0)
}

func (m *member) get(ctx context.Context, key string) (int, error) {
	value, err := m.values.Get(ctx, key)
	if err != nil {
		return 0, err
	}
	return len(value.Value), nil
}

func (m *member) putMany(ctx context.Context, keys []string, value []byte) error {
	values := make(map[string]*wire.BytesValue, len(keys))
	for _, key := range keys {
		values[key] = &wire.BytesValue{Value: value}
	}
	return m.values.PutMany(ctx, values, 0)
}

func (m *member) getMany(ctx context.Context, keys []string) error {
	values, err := m.values.GetMany(ctx, keys)
	if err == nil && len(values) < len(keys) {
		return fmt.Errorf("%d of %d keys exist", len(values), len(keys))
	}
	return err
}

func (m *member) page(ctx context.Context, after, _ string) (keys int, _ error) {
	for _, err := range m.values.Range(ctx, sharded.Keys{After: after, Limit: manyKeys}) {
		if err != nil {
			return keys, err
		}
		keys++
	}
	return keys, nil
}

func (m *member) follow(ctx context.Context, changes chan<- error) error {
	complete := make(chan error, 1)
	go func() {
		next := chan<- error(complete)
		for change, err := range m.values.Changes(ctx, feedKey) {
			if next == changes || change.Complete || err != nil {
				next <- err
				next = changes
			}
		}
	}()
	return <-complete
}

// watchFindings collects findings until the node stops.
func (m *member) watchFindings() {
	for range time.Tick(500 * time.Millisecond) {
		findings, err := m.node.Findings()
		if err != nil {
			return
		}
		for _, f := range findings {
			m.findings.Store(f.Kind, f.Problem)
		}
	}
}

// TakeFindings returns a problem for each kind of finding since its last call.
func (m *member) TakeFindings(_ none, problems *map[string]string) error {
	for kind, problem := range m.findings.Range {
		(*problems)[kind.(string)] = problem.(string)
		m.findings.Delete(kind)
	}
	return nil
}

// Status has counts of one member, or their sums.
type Status struct {
	// Held counts the shards whose lease it holds.
	Held int
	// BelowCopies counts those of them that lack a replica.
	BelowCopies int
	// Entries counts its keys and tombstones.
	Entries int
	// Deleted is countingStore.deleted.
	Deleted int
}

// Status fails unless the member is ready, and the shards have settled on a number of members.
func (m *member) Status(members int, status *Status) error {
	if table := m.values.Shards().Table(); len(table.Members()) != members || !table.Settled() {
		return errors.New("the shards have not settled")
	}
	for shard := range shards {
		if m.values.Shards().HoldsShard(shard) {
			status.Held++
		}
	}
	gauges := nodecore.Of(m.node).Reports()["sharded"].Gauges
	status.BelowCopies = int(gauges["shards_below_copies"])
	status.Entries = int(gauges["keys"])
	status.Deleted = int(m.store.deleted.Load())
	return hearsay.Ready(m.node)
}

// Heap returns the bytes of the live heap.
func (m *member) Heap(_ none, bytes *int64) error {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	*bytes = int64(stats.HeapAlloc)
	return nil
}

// ResetDeleted begins to count deletions anew.
func (m *member) ResetDeleted(none, *none) error {
	m.store.deleted.Store(0)
	return nil
}

// Expiry is the time at which a number of keys are to expire.
type Expiry struct {
	Keys int
	At   time.Time
}

// SetExpiry overwrites keys, so that all expire together.
func (m *member) SetExpiry(e Expiry, _ *none) error {
	for first := 0; first < e.Keys; first += bulkClients {
		values := map[string]*wire.BytesValue{}
		for number := first; number < min(first+bulkClients, e.Keys); number++ {
			values[keyOf(number)] = &wire.BytesValue{Value: randomValue(smallBytes)}
		}
		ttl := time.Until(e.At)
		if ttl <= 0 {
			return fmt.Errorf("only %d of %d keys were written before their expiry: use an idle machine", first, e.Keys)
		}
		if err := m.values.PutMany(context.Background(), values, ttl); err != nil {
			return err
		}
	}
	return nil
}

// Export writes the map to a file.
func (m *member) Export(name string, keys *int) error {
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	*keys, err = m.values.Export(context.Background(), file)
	return errors.Join(err, file.Close())
}

// Import reads such a file.
func (m *member) Import(name string, keys *int) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	*keys, err = m.values.Import(context.Background(), file)
	return errors.Join(err, file.Close())
}

// Stop stops a member on disk as a deployment does.
func (m *member) Stop(none, *none) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	return errors.Join(m.node.Drain(ctx), m.node.Leave(ctx), m.store.Close())
}
