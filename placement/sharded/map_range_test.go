package sharded

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

func TestMapAllListsEachKeyOnceWhileTheLoopWrites(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	values := map[string]string{"": "empty", "\xff\x00": "binary"}
	for i := 0; len(values) < 6; i++ { // one shard has several pages
		if key := fmt.Sprint(i); c.words.s.shardOf(key) == c.words.s.shardOf("0") {
			values[key] = strings.Repeat("v", pageBytes/3)
		}
	}
	c.fill(c.words, values)
	values["brief"] = "b"
	c.check(c.put("brief", "b", time.Hour))
	got, ttls := map[string]string{}, map[string]time.Duration{}
	c.check(c.try(func() error {
		for item, err := range c.words.All(c.ctx) {
			if err != nil {
				return err
			}
			got[item.Key] += item.Value.Value
			ttls[item.Key] = item.TTL.Round(time.Minute)
			if err := errors.Join(c.words.Delete(c.ctx, item.Key), c.words.Put(c.ctx, item.Key, &word{Value: "new"}, 0)); err != nil {
				return err
			}
		}
		return nil
	}))
	if !maps.Equal(got, values) || ttls["brief"] != time.Hour || ttls["0"] != 0 {
		t.Errorf("got %.10q with the TTLs %v", got, ttls)
	}
	c.want("brief", "new")

	var errs []error
	c.in(c.client, func() {
		for range c.words.All(c.ctx) {
			break // the runtime panics if All goes on
		}
		ctx, cancel := context.WithCancel(c.ctx)
		defer cancel()
		for _, err := range c.words.All(ctx) {
			errs = append(errs, err)
			cancel()
		}
	})
	if len(errs) != 2 || errs[0] != nil || !errors.Is(errs[1], context.Canceled) {
		t.Errorf("a cancelled loop gets %v", errs)
	}
}

// list returns the keys of the client's map, and how long the listing took. each runs in the loop.
func (c *mapCluster) list(each func()) (keys []string, took time.Duration, err error) {
	c.in(c.client, func() {
		began := c.client.Now()
		for item, failure := range c.words.All(c.ctx) {
			if err = failure; err == nil {
				keys = append(keys, item.Key)
				each()
			}
		}
		took = c.client.Now().Sub(began)
	})
	return keys, took, err
}

// countScans counts the client's requests for pages.
func (c *mapCluster) countScans() *int {
	count := new(int)
	c.check(hearsay.Intercept(c.client, func(ctx context.Context, call hearsay.CallInfo, next func(context.Context) error) error {
		if call.Method == scanMethod {
			*count++
		}
		return next(ctx)
	}))
	return count
}

func (c *mapCluster) keysOf(selected Keys) (keys []string) {
	c.t.Helper()
	c.check(c.try(func() error {
		for item, err := range c.words.Range(c.ctx, selected) {
			if err != nil {
				return err
			}
			keys = append(keys, item.Key)
		}
		return nil
	}))
	return keys
}

func TestRangeEqualsASortedSlice(t *testing.T) {
	c := deployMapOfShards(t, 3, inMemory, 16)
	random := hearsay.RuntimeOf(c.client).Rand()
	text := func(length int) (key string) {
		for range random.IntN(length + 1) {
			key += []string{"\x00", "a", "b", "\xff"}[random.IntN(4)]
		}
		return key
	}
	model := map[string]bool{}
	for range 150 {
		added, removed := text(4), text(4)
		c.check(errors.Join(c.put(added, "v", 0), c.remove(removed)))
		model[added] = true
		delete(model, removed)

		selected := Keys{Prefix: text(2), After: text(3), Limit: random.IntN(8) - 1}
		want := slices.DeleteFunc(slices.Sorted(maps.Keys(model)), func(key string) bool {
			return !strings.HasPrefix(key, selected.Prefix) || selected.After != "" && key <= selected.After
		})
		if selected.Limit > 0 {
			want = want[:min(len(want), selected.Limit)]
		}
		if got := c.keysOf(selected); !slices.Equal(got, want) {
			t.Fatalf("%#v has %q, want %q", selected, got, want)
		}
	}
}

// readCounter counts the reads of a Store.
type readCounter struct {
	memoryStore
	reads *int
}

func (s *readCounter) Save(key string) ([]byte, error) {
	*s.reads++
	return s.memoryStore.Save(key)
}

func TestPageCostsWhatItReturns(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c, reads := deployMap(t, 3, inMemory), 0
	for _, n := range append(c.running(), c.client) {
		config := c.configFor(n, "many", 64)
		config.Placement.Filter = c.words.s.config.Placement.Filter
		m, err := StartMap[word](n, config, &readCounter{reads: &reads})
		c.check(err)
		c.words = m
	}
	keys := slices.Sorted(slices.Values(numberedKeys(5000)))
	c.run(5 * time.Second)
	c.check(c.try(func() error { return c.words.PutMany(c.ctx, wordsFor(keys), 0) }))
	scans := c.countScans()
	for selected, want := range map[Keys][]string{{After: keys[999], Limit: 100}: keys[1000:1100], {Prefix: "k4999"}: {"k4999"}, {}: keys} {
		*scans, reads = 0, 0
		if got := c.keysOf(selected); !slices.Equal(got, want) || reads > 2*len(want) || *scans > 4+len(want)/1000 {
			t.Errorf("%+v has %d keys, for %d reads and %d requests", selected, len(got), reads, *scans)
		}
	}
}

func TestSmallMapIsListedInOneRoundTrip(t *testing.T) {
	c := deployMapOfShards(t, 5, inMemory, defaultMapShards)
	c.putBulk(100, 0)
	if keys, took, err := c.list(func() {}); len(keys) != 100 || !slices.IsSorted(keys) || err != nil || took >= 3*mapRoundTrip {
		t.Errorf("%d keys in %v, with the error %v", len(keys), took, err)
	}
}

func TestListingContinuesThroughAFailoverAndAnOutage(t *testing.T) {
	c := deployMap(t, 4, inMemory)
	values := map[string]string{}
	for _, key := range numberedKeys(40) {
		values[key] = strings.Repeat("v", pageBytes/3)
	}
	c.fill(c.words, values)
	count := 0
	keys, _, err := c.list(func() {
		switch count++; count {
		case 5:
			c.hosts[0].Crash()
		case 25:
			c.client.CutOff(30 * time.Second)
			sleep(c.client, time.Minute)
		}
	})
	if !slices.Equal(keys, slices.Sorted(maps.Keys(values))) || err != nil {
		t.Errorf("got %q, with the error %v", keys, err)
	}
}

// A leaseholder of release 0.6 knows only the first shard, and the least key.
func TestRangeOfLeaseholdersThatIgnoreItsBounds(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	for _, n := range c.hosts {
		h := mapHandlers{c.services[n.ID()]}
		h.s.methods.Store(scanMethod, keyHandler{isRead: true, isScan: true, handle: func(ctx context.Context, key string, request []byte) ([]byte, error) {
			var scan shardedv1.MapScan
			c.check(scan.Unmarshal(request))
			return h.scan(ctx, key, (&shardedv1.MapScan{Shards: scan.Shards, From: scan.From}).AppendTo(nil))
		}})
	}
	c.check(c.try(func() error { return c.words.PutMany(c.ctx, wordsFor(numberedKeys(60)), 0) }))
	if got, want := c.keysOf(Keys{Prefix: "k1", After: "k16"}), []string{"k17", "k18", "k19"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNotFoundOfAnUpdateMatchesAtEveryCaller(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	for _, returned := range []error{
		ErrNotFound, hearsay.WithCode(fmt.Errorf("no link: %w", ErrNotFound), 7), fmt.Errorf("only quoted: %v", ErrNotFound),
	} {
		c.onCustom = func(*Item[word]) (*word, error) { return nil, returned }
		for _, n := range c.Nodes() {
			var err error
			c.in(n, func() { _, err = c.custom.Call(c.ctx, c.maps[n.ID()], "k", nil) })
			failure, ok := errors.AsType[*hearsay.HandlerError](err)
			isKept := ok && failure.Text == returned.Error() && hearsay.CodeOf(err) == hearsay.CodeOf(returned)
			if !isKept || errors.Is(err, ErrNotFound) != errors.Is(returned, ErrNotFound) {
				t.Errorf("%s gets %#v for %v", n.ID(), err, returned)
			}
		}
	}
}
