package sharded

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/wire"
)

// addIndex starts a map for an index on all nodes, and returns that of the client.
func (c *mapCluster) addIndex() (index *Map[wire.Empty]) {
	c.t.Helper()
	for _, n := range append(c.running(), c.client) {
		var err error
		index, err = StartMap[wire.Empty](n, c.configFor(n, "index", 2), nil)
		c.check(err)
	}
	c.run(3 * time.Second)
	return index
}

func TestRangeByPagesThroughStaleEntries(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	index := c.addIndex()
	values := map[string]*word{"a": {Value: "red"}, "c/1": {Value: "red"}, "c/2": {Value: "red"}, "d": {Value: "red/c"}, "e": {Value: "blue"}}
	entries := map[string]*wire.Empty{"red/e": {}}
	for key, value := range values {
		entries[value.Value+"/"+key] = &wire.Empty{}
	}
	for i := range indexBatch + 2 {
		entries[fmt.Sprint("red/b", i)] = &wire.Empty{}
	}
	c.check(c.try(func() error {
		return errors.Join(index.PutMany(c.ctx, entries, 0), c.words.PutMany(c.ctx, values, time.Hour))
	}))
	for keys, want := range map[Keys][]string{
		{}:                           {"a", "c/1", "c/2"},
		{Limit: 2}:                   {"a", "c/1"},
		{After: "a", Limit: 1}:       {"c/1"},
		{Prefix: "c/", After: "c/1"}: {"c/2"},
		{After: "c/2"}:               nil,
	} {
		var got []string
		c.check(c.try(func() error {
			for item, err := range c.words.RangeBy(c.ctx, index, (*word).GetValue, "red", keys) {
				if err != nil {
					return err
				}
				if item.Version == 0 || item.TTL == 0 {
					t.Errorf("the item is %+v", item)
				}
				got = append(got, item.Key)
			}
			return nil
		}))
		if !slices.Equal(got, want) {
			t.Errorf("%+v gives %q, want %q", keys, got, want)
		}
	}
}

func TestRangeByTakesNoFailedReadForAStaleEntry(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	index := c.addIndex()
	c.check(c.try(func() error { return index.Put(c.ctx, "red/a", &wire.Empty{}, 0) }))
	c.words.Shards().Close()
	err := c.try(func() error {
		for _, err := range c.words.RangeBy(c.ctx, index, (*word).GetValue, "red", Keys{}) {
			return err
		}
		return nil
	})
	if err == nil {
		t.Error("the list is empty, without an error")
	}
}
