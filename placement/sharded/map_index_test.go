package sharded

import (
	"errors"
	"fmt"
	"maps"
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

// setUnique gives a key a text that no other has. It calls afterClaim before each attempt to write the key.
func (c *mapCluster) setUnique(claims *wordMap, key, text string, afterClaim func()) error {
	return c.words.Modify(c.ctx, key, func(item *Item[word]) error {
		item.Value = &word{Value: text}
		err := c.words.Claim(c.ctx, claims, (*word).GetValue, item)
		if err == nil {
			afterClaim()
		}
		return err
	})
}

func TestClaimCountsWhileItsKeyHasTheText(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	claims := c.addMap("claims", 2)
	set := func(key, text string) error {
		return c.try(func() error { return c.setUnique(claims, key, text, func() {}) })
	}
	c.check(errors.Join(set("b", ""), set("a", "ada"), set("a", "ada")))
	for _, key := range []string{"b", "new"} {
		if err := set(key, "ada"); !errors.Is(err, ErrTaken) {
			t.Errorf("a second claim, by %s, gives %v", key, err)
		}
	}
	if err := c.try(func() error { _, err := c.words.Get(c.ctx, "new"); return err }); err != ErrNotFound {
		t.Errorf("a get of the key that was refused gives %v", err)
	}
	c.check(errors.Join(set("a", "eve"), set("b", "ada"), c.remove("a"), set("b", "eve")))
}

func TestNewKeyOutlastsItsPlaceholder(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	claims := c.addMap("claims", 2)
	c.check(errors.Join(c.put("retried", "", placeholderTTL), c.put("without text", "", placeholderTTL))) // as after a crash
	texts := map[string]string{"new": "ada", "retried": "eve", "without text": ""}
	for _, key := range slices.Sorted(maps.Keys(texts)) {
		c.check(c.try(func() error { return c.setUnique(claims, key, texts[key], func() {}) }))
	}
	c.run(2 * placeholderTTL)
	for key, text := range texts {
		value, err := new(word), error(nil)
		c.check(c.try(func() error { value, err = c.words.Get(c.ctx, key); return nil }))
		if err != nil || value.Value != text {
			t.Errorf("%s has %v, with the error %v", key, value, err)
		}
	}
}

// A new key has the claim, and stalls before its write, until another has taken the text.
func TestClaimStopsALateWrite(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	claims := c.addMap("claims", 2)
	overtake := func() {
		if err := c.setUnique(claims, "quick", "ada", func() {}); err != nil {
			t.Error(err)
		}
	}
	if err := c.try(func() error { return c.setUnique(claims, "slow", "ada", overtake) }); !errors.Is(err, ErrTaken) {
		t.Errorf("the late write gives %v", err)
	}
	c.want("slow", "")
	c.want("quick", "ada")
}
