package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/typedmaps"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/wire"
)

// startVoterAndKeeper starts n1, which is the only voter, and n2. Each shard has one replica.
func (w *ward) startVoterAndKeeper(start func(i int, config sharded.Config) error) {
	w.startUDP(2)
	w.startSoleVoter()
	_, err := quorum.Start(w.nodes[2], quorum.Config{})
	w.must(err)
	config := sharded.Config{Placement: placement.Config{Name: "it's", Shards: 16, Copies: 1}}
	w.must(errors.Join(start(1, config), start(2, config)))
	w.pass(20 * time.Second)
}

// abandonKeeper cuts n2 off, accepts the loss as the finding says, and lets n2 return. It returns the findings then.
func (w *ward) abandonKeeper() string {
	w.lose(between(1, 2))
	w.pass(time.Minute)
	text := w.host.mustRun(w.T, "status", "-admin", w.admins[1]) // n1 is cut off, so doctor cannot confirm the loss
	requireAll(w.T, text, "set Config.Cache")
	w.Setenv(adminVariable, w.admins[1])
	accept := w.commandIn(text, "replicas accept-loss")
	requireAll(w.T, w.host.mustRun(w.T, accept...), "n1: ", "shards go on")
	w.pass(5 * time.Second)
	requireAll(w.T, w.host.mustRun(w.T, accept...), "nothing changed")
	w.lose(nil)
	w.pass(2 * time.Minute)
	_, text = w.doctor(1)
	return text
}

func TestLossIsAcceptedAndMendedAsTheFindingsSay(t *testing.T) {
	inWard(t, "map", func(w *ward) {
		const keys = 40
		maps := map[int]*sharded.Map[wire.StringValue]{}
		w.startVoterAndKeeper(func(i int, config sharded.Config) (err error) {
			maps[i], err = sharded.StartMap[wire.StringValue](w.nodes[i], config, nil)
			return err
		})
		countKeys := func() (count int) {
			for item, err := range maps[1].All(w.Context()) {
				w.must(err)
				if item.Value.Value == "value of "+item.Key {
					count++
				}
			}
			return count
		}
		for i := range keys {
			w.must(maps[1].Put(w.Context(), fmt.Sprint(i), &wire.StringValue{Value: fmt.Sprint("value of ", i)}, 0))
		}
		text := w.abandonKeeper()
		if countKeys() == keys {
			w.Fatal("no key was lost")
		}

		importer := w.host
		importer.stdin = strings.NewReader(w.host.mustRun(w.T, w.commandIn(text, "replicas export")...))
		importer.mustRun(w.T, "map", "import", "it's", "-")
		w.paste(text, "replicas discard", 1)
		w.pass(30 * time.Second)
		if count, err := countKeys(), gossip.Ready(w.nodes[2]); count != keys || err != nil {
			w.Errorf("%d of %d keys are back, and the readiness of n2 is %v", count, keys, err)
		}

		for line, want := range map[string]string{
			"export it's n2": "has no abandoned replica", "accept-loss other": `no member runs a map or sharded service named "other"`,
		} {
			code, _, errs := w.host.invoke(w.T, strings.Fields("replicas "+line)...)
			if requireAll(w.T, errs, want); code != exitFailure {
				w.Errorf("%s: exit code %d", line, code)
			}
		}
		requireAll(w.T, w.host.mustRun(w.T, "replicas", "adopt", "it's"), "nothing changed")
	})
}

// blobStore is a sharded.Store in memory.
type blobStore struct{ byKey sync.Map }

func (s *blobStore) Save(key string) ([]byte, error) {
	value, _ := s.byKey.Load(key)
	saved, _ := value.([]byte)
	return saved, nil
}

func (s *blobStore) Load(key string, saved []byte) error {
	s.byKey.Store(key, saved)
	return nil
}

func TestReplicasExportJoinsThePartsOfLargeValues(t *testing.T) {
	inWard(t, "service", func(w *ward) {
		var keeper *sharded.Service
		store := new(blobStore)
		w.startVoterAndKeeper(func(i int, config sharded.Config) (err error) {
			store = new(blobStore)
			keeper, err = sharded.Start(w.nodes[i], config, store)
			return err
		})
		written := map[string][]byte{}
		for i := 0; len(written) < 24; i++ {
			key := fmt.Sprint(i)
			if !keeper.Shards().Holds([]byte(key)) {
				continue
			}
			written[key] = bytes.Repeat([]byte(key+"."), 1+len(written)%3*100_000)
			w.must(keeper.Do(context.Background(), key, func(uint64) { store.byKey.Store(key, written[key]) }))
		}
		out := w.host.mustRun(w.T, w.commandIn(w.abandonKeeper(), "replicas export")...)
		for line := range strings.Lines(out) {
			var e typedmaps.Entry
			w.must(json.Unmarshal([]byte(line), &e))
			key := string(e.Bytes())
			if !bytes.Equal(e.Encoded, written[key]) {
				w.Errorf("the key %q has %d bytes, want %d", key, len(e.Encoded), len(written[key]))
			}
			delete(written, key)
		}
		if len(written) > 0 {
			w.Errorf("%d keys are missing", len(written))
		}
	})
}
