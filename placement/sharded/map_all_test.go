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
	"github.com/hearsay-gossip/hearsay/sim"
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

// countScans counts the client's requests for pages: all of them, and the most that were open at once.
func (c *mapCluster) countScans() (all, most *int) {
	all, most = new(int), new(int)
	open := 0
	c.check(hearsay.Intercept(c.client, func(ctx context.Context, call hearsay.CallInfo, next func(context.Context) error) error {
		if call.Method == scanMethod {
			*all++
			open++
			*most = max(*most, open)
			defer func() { open-- }()
		}
		return next(ctx)
	}))
	return all, most
}

func TestSmallMapIsListedInFewRoundTrips(t *testing.T) {
	const roundTrip = 20 * time.Millisecond
	c := deployMapOfShards(t, 5, inMemory, defaultMapShards)
	c.putBulk(100, 0)
	for _, from := range c.Nodes() {
		for _, to := range c.Nodes() {
			c.SetLink(from, to, sim.Link{Latency: roundTrip / 2})
		}
	}
	c.run(30 * time.Second)
	_, most := c.countScans()
	for range 2 {
		keys, took, err := c.list(func() {})
		t.Log(took)
		if len(slices.Compact(slices.Sorted(slices.Values(keys)))) != 100 || len(keys) != 100 || err != nil || took > 15*roundTrip {
			t.Errorf("%d keys in %v, with the error %v", len(keys), took, err)
		}
	}
	if *most > maxReadAhead {
		t.Errorf("%d pages were requested at once", *most)
	}
}

func TestLargePagesAreNotReadAhead(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	values, filled := map[string]string{}, map[*shard]bool{}
	for i := 0; len(filled) < c.shards; i++ {
		if sh := c.words.s.shardOf(fmt.Sprint(i)); !filled[sh] {
			filled[sh] = true
			values[fmt.Sprint(i)] = strings.Repeat("v", pageBytes*2/3)
		}
	}
	c.fill(c.words, values)
	_, most := c.countScans()
	if keys, _, err := c.list(func() {}); len(keys) != c.shards || err != nil || *most != 1 {
		t.Errorf("%d keys, with %d pages at once and the error %v", len(keys), *most, err)
	}
}

func TestReadingAheadFailsNoListing(t *testing.T) {
	c := deployMapOfShards(t, 3, inMemory, defaultMapShards)
	c.putBulk(400, 0)
	all, _ := c.countScans()

	// The requests that are open when the loop ends are no errors.
	c.in(c.client, func() {
		count := 0
		for range c.words.All(c.ctx) {
			if count++; count == 20 {
				break
			}
		}
	})
	c.run(time.Second)
	counters := map[string]float64{}
	if c.words.s.mapMeter.addCounters(counters); counters["scan_errors"] != 0 || int(counters["scan_calls"]) >= *all {
		t.Errorf("after %d requests, the counters are %v", *all, counters)
	}

	// An outage that ends while the body of the loop waits does not end the loop.
	*all = 0
	count := 0
	keys, _, err := c.list(func() {
		if count++; count == 20 {
			c.client.CutOff(30 * time.Second)
			sleep(c.client, time.Minute)
		}
	})
	if len(keys) != 400 || err != nil || *all <= c.shards {
		t.Errorf("%d keys in %d requests, with the error %v", len(keys), *all, err)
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
