package sharded

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/placement"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func wantErrorText(t *testing.T, err error, part string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		t.Errorf("got %v, want an error with %q", err, part)
	}
}

func TestMapPutsGetsAndDeletes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := deployMap(t, 3, inMemory)
	other := c.addMap("other", 0)
	if table := other.Shards().Table(); table.Shards() != 256 || len(table.OwnersOf(0)) != 3 {
		t.Errorf("by default there are %d shards, with the owners %v", table.Shards(), table.OwnersOf(0))
	}
	for _, key := range []string{"k", "", "\xff\x00"} {
		for _, value := range []string{"", "v"} {
			c.check(c.put(key, value, 0))
			c.want(key, value)
		}
		if got := c.valueIn(other, key); got != absent {
			t.Errorf("another map has %q", got)
		}
		c.check(errors.Join(c.remove(key), c.remove(key)))
		c.want(key, absent)
	}
}

func TestMapRefusesBadInput(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	for part, err := range map[string]error{
		"use up to 2048":     c.put(strings.Repeat("k", maxMapKeyBytes+1), "", 0),
		"use up to 256000":   c.put("k", strings.Repeat("v", maxMapValueBytes), 0),
		"not a valid":        c.put("k", "\xff", 0),
		"TTL is -1s":         c.put("k", "", -time.Second),
		"use Delete":         c.words.Put(c.ctx, "k", nil, 0),
		"NewUpdate":          c.update(Update[word, word, word]{}, "k"),
		"update to StartMap": c.update(NewUpdate("unknown", appendWord.apply), "k"),
	} {
		if wantErrorText(t, err, part); !errors.Is(err, hearsay.ErrNotCalled) {
			t.Errorf("%v does not match ErrNotCalled", err)
		}
	}
	c.want("k", absent)

	disk := &simDisk{store: store{}, notes: store{}}
	start := func(change func(*Config), store Store, updates ...AnyUpdate[word]) error {
		config := c.configFor(c.client, "second", 2)
		change(&config)
		_, err := StartMap[word](c.client, config, store, updates...)
		return err
	}
	keep := func(*Config) {}
	wantErrorText(t, start(func(c *Config) { c.Lifetime = func(string, []byte) time.Duration { return 0 } }, nil), "ttl")
	wantErrorText(t, start(func(c *Config) { c.Placement.Name = "" }, nil), "own Placement.Name")
	wantErrorText(t, start(keep, nil, appendWord, appendWord), "rename one")
	wantErrorText(t, start(keep, nil, nil), "NewUpdate")
	c.check(start(keep, disk))
	wantErrorText(t, start(func(c *Config) { c.Placement.Name = "third" }, disk), "its own Store")
}

func TestMapKeysExpireAlsoAfterARestartOfAll(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, kind := range []storeKind{plain, batched} {
		c := deployMap(t, 3, kind)
		begin := c.Now()
		for _, key := range []string{"untouched", "renewed", "updated", "extended", "kept"} {
			c.check(c.put(key, "v", time.Minute))
		}
		c.run(20 * time.Second)
		c.onCustom = func(item *Item[word]) (*word, error) { item.TTL += 20 * time.Second; return nil, nil }
		c.check(errors.Join(c.put("renewed", "v", time.Minute), c.put("kept", "v", 0), c.update(appendWord, "updated"), c.update(c.custom, "extended")))
		forAll(c.hosts, (*sim.Node).Crash)
		forAll(c.hosts, (*sim.Node).Start)
		c.run(begin + 59*time.Second - c.Now())
		c.want("untouched", "v")
		c.want("updated", "v+")
		c.run(2 * time.Second)
		c.want("untouched", absent)
		c.want("updated", absent)
		c.want("renewed", "v")
		c.want("extended", "v")
		c.run(22 * time.Second)
		c.want("kept", "v")
		for id, disk := range c.disks {
			if len(disk.store) != 1 {
				t.Errorf("%s: %s has %q", kind, id, disk.store)
			}
		}
	}
}

func TestMapUpdateThatFailsChangesNothing(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	c.check(c.put("k", "v", 0))
	large := &word{Value: strings.Repeat("v", maxMapValueBytes)}
	for i, fail := range []func(*Item[word]) (*word, error){
		func(*Item[word]) (*word, error) { return nil, errors.New("no") },
		func(*Item[word]) (*word, error) { return large, nil },
		func(item *Item[word]) (*word, error) { item.Value = large; return nil, nil },
		func(item *Item[word]) (*word, error) { item.TTL = -1; return nil, nil },
	} {
		c.onCustom = func(item *Item[word]) (*word, error) { item.Value.Value = "changed"; return fail(item) }
		if _, ok := errors.AsType[*hearsay.HandlerError](c.update(c.custom, "k")); !ok {
			t.Errorf("case %d gives no HandlerError", i)
		}
		c.want("k", "v")
	}
	c.onCustom = func(item *Item[word]) (*word, error) { item.Value = nil; return nil, nil }
	c.check(c.update(c.custom, "k"))
	c.want("k", absent)
}

// The node is real, because a panic ends a simulation.
func TestMapUpdateSurvivesAPanicAndKeepsUnknownFields(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		type older = shardedv1.MapValue // MapPut has one more field
		set := NewUpdate("set", func(item *Item[older], to *word) (*word, error) {
			if item.Value.Message = []byte(to.Value); to.Value == "panic" {
				panic("on purpose")
			}
			return nil, nil
		})
		ctx := t.Context()
		node, err := hearsay.Start(ctx, hearsay.Config{NodeID: "n", Cluster: "test", Seed: testnode.Seed(t), Transport: udp.Config{Conn: testnode.Socket(t), Insecure: true}})
		check(err)
		defer node.Close()
		group, err := quorum.Start(node, quorum.Config{Expect: 1})
		check(err)
		m, err := StartMap[older](node, Config{Placement: placement.Config{Quorum: group, Shards: 2, Copies: 1}}, nil, set)
		check(err)
		value := &older{}
		check(value.Unmarshal((&shardedv1.MapPut{TTL: 7}).AppendTo(nil)))
		check(m.Put(ctx, "k", value, 0))
		_, err = set.Call(ctx, m, "k", &word{Value: "v"})
		check(err)
		_, err = set.Call(ctx, m, "k", &word{Value: "panic"})
		wantErrorText(t, err, "on purpose")
		var export bytes.Buffer
		_, err = m.Export(ctx, &export)
		check(errors.Join(err, m.Delete(ctx, "k")))
		_, err = m.Import(ctx, &export)
		check(err)
		value, err = m.Get(ctx, "k")
		check(err)
		if got, want := value.AppendTo(nil), (&shardedv1.MapPut{Message: []byte("v"), TTL: 7}).AppendTo(nil); !bytes.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestMapUpdatesAreAtomicAndNoneFailsInARollingRestart(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := deployMap(t, 3, batched)
	counts, running, isOver := make([]int, 4), 8, false
	for i := range running {
		c.client.Go(func() {
			for key := i % len(counts); !isOver; sleep(c.client, 50*time.Millisecond) {
				if _, err := appendWord.Call(c.ctx, c.words, fmt.Sprint(key), &word{Value: "+"}); err != nil {
					t.Error(err)
				}
				counts[key]++
			}
			running--
		})
	}
	for _, n := range c.hosts {
		c.stop(n)
		n.Start()
		c.run(5 * time.Second)
	}
	isOver = true
	c.until(func() bool { return running == 0 })
	for key, count := range counts {
		c.want(fmt.Sprint(key), strings.Repeat("+", count))
	}
}

// The holder crashes when a replica has the write, and the client has no answer.
func TestMapWritesOutlastACrashOfTheHolder(t *testing.T) {
	c := deployMap(t, 3, plain)
	crashing := func(write func() error) (err error) {
		owners, isDone := c.roles("k"), false
		replica := c.disks[owners[1].ID()].store
		before := replica["k"]
		c.client.Go(func() { err, isDone = write(), true })
		for !isDone && bytes.Equal(replica["k"], before) {
			c.run(200 * time.Microsecond)
		}
		owners[0].Crash()
		c.until(func() bool { return isDone })
		owners[0].Start()
		c.settle()
		c.run(2 * time.Minute) // a restart leaves recent keys in doubt
		return err
	}
	c.check(crashing(func() error { return c.words.Put(c.ctx, "k", &word{Value: "v"}, time.Hour) }))
	err := crashing(func() error { _, err := appendWord.Call(c.ctx, c.words, "k", &word{Value: "+"}); return err })
	wantErrorText(t, err, "an earlier attempt has run")
	if c.want("k", "v+"); !errors.Is(err, ErrUnconfirmed) {
		t.Errorf("the update gives %v", err)
	}
	c.check(crashing(func() error { return c.words.Delete(c.ctx, "k") }))
	c.want("k", absent)
}

func TestMapPutOutlastsAFailingDisk(t *testing.T) {
	for _, kind := range []storeKind{plain, batched} {
		c := deployMap(t, 3, kind)
		c.disks[c.member("k", true).ID()].err = errors.New("the disk is full")
		c.check(c.put("k", "v", 0))
		c.want("k", "v")
	}
}

func TestMapValueFormat(t *testing.T) {
	c := deployMap(t, 3, plain)
	if got := string(encodeValue(shardedv1.MapValue{Message: []byte("m"), Expires: 5})); got != "\x01\x0a\x01m\x10\x05" {
		t.Errorf("the format has changed: %q", got)
	}
	for _, bad := range []struct{ saved, part string }{{"\x02", "unknown format"}, {"", "unknown format"}, {"\x01\x0a", "damaged"}} {
		c.check(c.put("k", "v", 0))
		c.disks[c.member("k", true).ID()].store["k"] = []byte(bad.saved)
		wantErrorText(t, c.try(func() error { _, err := c.words.Get(c.ctx, "k"); return err }), bad.part)
		wantErrorText(t, c.try(func() error { _, err := c.words.Export(c.ctx, &bytes.Buffer{}); return err }), bad.part)
		wantErrorText(t, c.update(appendWord, "k"), bad.part)
	}
}
