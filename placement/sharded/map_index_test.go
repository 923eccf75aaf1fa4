package sharded

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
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

// abandonAddition leaves a key as the crash of a member does between Claim and the write.
func (c *mapCluster) abandonAddition(claims *wordMap, key string) {
	c.t.Helper()
	crash := errors.New("crash")
	err := c.modify(key, func(item *Item[word]) error {
		item.Value = &word{Value: "text of " + key}
		return cmp.Or(c.words.Claim(c.ctx, claims, (*word).GetValue, item), crash)
	})
	if err != crash {
		c.t.Fatal(err)
	}
}

func TestUnfinishedAdditionIsInvisible(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	claims := c.addMap("claims", 2)
	feed := c.follow("")
	c.run(time.Second)
	c.abandonAddition(claims, "a")
	c.want("a", absent)
	if listed, exported := c.keysOf(Keys{}), c.valuesOf(c.export(c.words)); len(listed)+len(exported) > 0 {
		t.Errorf("the map lists %q, and exports %q", listed, exported)
	}
	sh := c.services[c.hosts[0].ID()].shardOf("a")
	if saved, _ := sh.readValue("a"); saved == nil || sh.exportRecord("a") != nil {
		t.Errorf("a replica stores %q, and exports %v", saved, sh.exportRecord("a"))
	}
	feed.want(2*placeholderTTL, "complete")
}

func TestAnyWriteOutlastsAnUnfinishedAddition(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	claims := c.addMap("claims", 2)
	fill := func(item *Item[word]) error {
		if item.Value != nil || item.Version != 0 || item.TTL != 0 {
			t.Errorf("the missing key has the item %+v", item)
		}
		item.Value = &word{Value: "ada"}
		return nil
	}
	c.onCustom = func(item *Item[word]) (*word, error) { return nil, fill(item) }
	writes := map[string]func(key string) error{
		"Claim": func(key string) error {
			return c.try(func() error { return c.setUnique(claims, key, "ada", func() {}) })
		},
		"Modify": func(key string) error { return c.modify(key, fill) },
		"Update": func(key string) error { return c.update(c.custom, key) },
		"Create": func(key string) error { _, err := c.create(key, "ada", 0); return err },
		"PutIf":  func(key string) error { _, err := c.putIf(key, "ada", 0, 0); return err },
	}
	for _, key := range slices.Sorted(maps.Keys(writes)) {
		c.abandonAddition(claims, key)
		c.check(writes[key](key))
	}
	c.run(2 * placeholderTTL)
	for _, key := range slices.Sorted(maps.Keys(writes)) {
		c.want(key, "ada")
	}
}

func TestClaimKeepsTheExpiryOfAnEmptyValue(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	claims := c.addMap("claims", 2)
	c.check(c.put("a", "", 10*time.Second))
	c.check(c.try(func() error { return c.setUnique(claims, "a", "ada", func() {}) }))
	c.want("a", "ada")
	c.run(20 * time.Second)
	c.want("a", absent)
}

func TestClaimRefusesAnItemFromElsewhere(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	item := &Item[word]{Key: "a", Value: &word{Value: "ada"}}
	claims := c.addMap("claims", 2)
	err := c.try(func() error { return c.words.Claim(c.ctx, claims, (*word).GetValue, item) })
	if err == nil || !strings.Contains(err.Error(), "function of Modify") {
		t.Errorf("Claim gives %v", err)
	}
}

func TestSlowAdditionsOfOneKeyLetTheFirstWin(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	claims := c.addMap("claims", 2)
	endings := c.burst([]string{"ada", "eve"}, func(text string) error {
		if text == "eve" {
			sleep(c.client, 500*time.Millisecond)
		}
		return c.setUnique(claims, "a", text, func() { sleep(c.client, time.Second) })
	})
	c.finish(endings, 2)
	if took := endings["ada"].took; took > 1500*time.Millisecond {
		t.Errorf("the first addition took %v", took)
	}
}

// Writers compete for few keys and texts, stall at random, and delete what they have written.
func TestRivalsNeverShareAText(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := deployMap(t, 3, inMemory)
	claims, keys := c.addMap("claims", 2), numberedKeys(4)
	random, written := rand.New(rand.NewPCG(testenv.Seed(1), 0)), 0
	stall := func() { sleep(c.client, time.Duration(random.IntN(30))*time.Millisecond) }
	writers := numberedKeys(6)
	endings := c.burst(writers, func(string) error {
		for range 150 {
			key := keys[random.IntN(len(keys))]
			switch err := c.setUnique(claims, key, []string{"ada", "eve"}[random.IntN(2)], stall); {
			case errors.Is(err, ErrTaken):
			case err != nil:
				return err
			default:
				written++
				c.wantUniqueTexts(keys)
				stall()
				if err := c.words.Delete(c.ctx, key); err != nil {
					return err
				}
			}
		}
		return nil
	})
	for begin := c.Now(); len(endings) < len(writers) && c.Now()-begin < 10*time.Minute; {
		c.run(time.Second)
	}
	c.finish(endings, len(writers))
	if written < 100 {
		t.Errorf("only %d writes have succeeded", written)
	}
}

// wantUniqueTexts reads the store of each key's leaseholder, all at one instant of the simulation.
func (c *mapCluster) wantUniqueTexts(keys []string) {
	owners := map[string]string{}
	for _, key := range keys {
		saved, _ := c.services[c.words.Shards().Owner([]byte(key))].store.Save(key)
		if v, _ := decodeValue(saved); len(v.Message) > 0 {
			if other, isTaken := owners[string(v.Message)]; isTaken {
				c.t.Errorf("%v: %s and %s both have %q", c.Now(), other, key, v.Message)
			}
			owners[string(v.Message)] = key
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
	c.want("slow", absent)
	c.want("quick", "ada")
}
