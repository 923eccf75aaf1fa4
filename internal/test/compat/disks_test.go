package compat

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

// disksFile has the stores of n1 and n2, before and after some changes.
const disksFile = "disks.json"

// TestReleasedStores opens the stores of each release. One is outdated, which only the notes tell, and a third
// member is empty.
func TestReleasedStores(t *testing.T) {
	for _, r := range releasesWith(t, userFolder, disksFile) {
		t.Run(string(r), func(t *testing.T) {
			for outdated := range 2 {
				var recorded struct{ Before, After [2]recordedStore }
				readJSON(t, r.path(userFolder, disksFile), &recorded)
				stores, want := recorded.After, maps.Clone(recorded.After[0].Data)
				stores[outdated] = recorded.Before[outdated]
				checkStores(t, want, emptyStore(), stores[0], stores[1])
			}
		})
	}
}

// checkStores starts a member on each store, and writes one key. Each store must then have that and the wanted data.
func checkStores(t *testing.T, want map[string]string, stores ...recordedStore) {
	serve := func(n *sim.Node) error {
		group, err := quorum.Start(n, quorum.Config{Expect: len(stores)})
		must(t, err)
		store, config := stores[n.Index()], placement.Config{Shards: 1, Copies: len(stores), Quorum: group}
		service, err := sharded.Start(n, sharded.Config{Placement: config}, store)
		n.After(30*time.Second, func() {
			n.Go(func() { _ = service.Do(t.Context(), "later", func(uint64) { store.Data["later"] = "3" }) }) // only the holder can
		})
		return err
	}
	withFiles := func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} }
	c, err := sim.New(sim.Options{Nodes: len(stores), Seed: testenv.Seed(1), Config: withFiles, Main: serve})
	must(t, err)
	defer c.Close()
	must(t, c.Run(31*time.Second))
	want["later"] = "3"
	for i, store := range stores {
		if !maps.Equal(store.Data, want) {
			t.Errorf("n%d has %v, want %v", i, store.Data, want)
		}
	}
}

// recordedStore is a sharded.DurableStore.
type recordedStore struct {
	Data  map[string]string
	Noted map[string][]byte
}

func (s recordedStore) Keys() ([]string, error) { return slices.Sorted(maps.Keys(s.Data)), nil }

func (s recordedStore) Notes() (map[string][]byte, error) { return s.Noted, nil }

func (s recordedStore) Save(key string) ([]byte, error) {
	if value, ok := s.Data[key]; ok {
		return []byte(value), nil
	}
	return nil, nil
}

func (s recordedStore) Load(key string, value []byte) error {
	if s.Data[key] = string(value); value == nil {
		delete(s.Data, key)
	}
	return nil
}

func (s recordedStore) SetNote(name string, note []byte) error {
	if s.Noted[name] = note; note == nil {
		delete(s.Noted, name)
	}
	return nil
}
