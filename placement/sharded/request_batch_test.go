package sharded

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/semaphore"
	"github.com/hearsay-gossip/hearsay/sim"
)

// mapRoundTrip is that of the links of a mapCluster.
const mapRoundTrip = 2 * time.Millisecond

// callsOf returns how often a member has called a method of the service.
func callsOf(s *Service, method string) (count int) {
	for _, series := range s.pipeline.Durations() {
		if series.Direction == "outgoing" && series.Method == strings.TrimSuffix(method, "/") {
			count += int(series.Count)
		}
	}
	return count
}

func numberedKeys(count int) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprint("k", i))
	}
	return keys
}

// ending is the result of a request, and how long it took.
type ending struct {
	err  error
	took time.Duration
}

// burst starts a request for each key on the client, all at once. The result gets an entry when one ends.
func (c *mapCluster) burst(keys []string, request func(key string) error) map[string]ending {
	endings, began := map[string]ending{}, c.Now()
	for _, key := range keys {
		c.client.Go(func() {
			err := request(key)
			endings[key] = ending{err, c.Now() - began}
		})
	}
	return endings
}

// finish waits until the requests of a burst have all succeeded.
func (c *mapCluster) finish(endings map[string]ending, count int) {
	c.t.Helper()
	c.until(func() bool { return len(endings) == count })
	for key, e := range endings {
		if e.err != nil {
			c.t.Errorf("%s: %v", key, e.err)
		}
	}
}

func (c *mapCluster) appendTo(key string) error {
	_, err := appendWord.Call(c.ctx, c.words, key, &word{Value: key})
	return err
}

// expecting returns a request that reads a key, and compares its value.
func (c *mapCluster) expecting(valueOf func(key string) string) func(key string) error {
	return func(key string) error {
		got, err := c.words.Get(c.ctx, key)
		if err == nil && got.Value != valueOf(key) {
			return fmt.Errorf("the value is %.20q, with %d bytes", got.Value, len(got.Value))
		}
		return err
	}
}

func itself(key string) string { return key }

// deployWarmMap returns a map whose client has called each member.
func deployWarmMap(t *testing.T, nodes int, kind storeKind) *mapCluster {
	c := deployMapOfShards(t, nodes, kind, 16)
	for _, key := range numberedKeys(40) {
		c.check(c.remove(key))
	}
	return c
}

// sharingAHolder returns keys with one leaseholder. The last key is alone in its shard.
func (c *mapCluster) sharingAHolder(count int) (holder *sim.Node, keys []string) {
	s, last := c.words.s, "last"
	for i := 0; len(keys) < count-1; i++ {
		key := fmt.Sprint("k", i)
		if s.shards.Owner([]byte(key)) == s.shards.Owner([]byte(last)) && s.shardOf(key) != s.shardOf(last) {
			keys = append(keys, key)
		}
	}
	return c.Node(s.shards.Owner([]byte(last))), append(keys, last)
}

func TestRequestsToOneLeaseholderShareCalls(t *testing.T) {
	for _, kind := range []storeKind{inMemory, plain, batched} {
		c, keys := deployWarmMap(t, 3, kind), numberedKeys(300)
		before := callsOf(c.words.s, keyMethod)
		c.finish(c.burst(keys, c.appendTo), len(keys))
		c.finish(c.burst(keys, c.expecting(itself)), len(keys))
		if calls := callsOf(c.words.s, keyMethod) - before + callsOf(c.words.s, batchMethod); calls > len(keys)/5 {
			t.Errorf("%s: %d requests have taken %d calls", kind, 2*len(keys), calls)
		}
	}
}

func TestLoneRequestWaitsForNoOther(t *testing.T) {
	c, key := deployWarmMap(t, 3, inMemory), []string{"k0"}
	c.finish(c.burst(numberedKeys(100), c.appendTo), 100)
	c.finish(c.burst(numberedKeys(100), c.expecting(itself)), 100)
	for range 3 {
		read := c.burst(key, c.expecting(itself))
		c.finish(read, 1)
		write := c.burst(key, func(key string) error { return c.words.Put(c.ctx, key, &word{Value: key}, 0) })
		c.finish(write, 1)
		if read["k0"].took != mapRoundTrip || write["k0"].took != 2*mapRoundTrip {
			t.Errorf("a get takes %v, and a put %v", read["k0"].took, write["k0"].took)
		}
	}
}

func TestSlowRequestHoldsUpNoOtherOfItsBatch(t *testing.T) {
	blockShard := func(c *mapCluster, n *sim.Node) (unblock func()) {
		access := &c.services[n.ID()].shardOf("last").access
		access.TryAcquire(exclusive, semaphore.FirstRank)
		return func() { access.Release(exclusive) }
	}
	for name, block := range map[string]func(c *mapCluster, holder *sim.Node) (unblock func()){
		"a busy shard":    blockShard,
		"a busy follower": func(c *mapCluster, _ *sim.Node) func() { return blockShard(c, c.roles("last")[1]) },
		"an interceptor": func(c *mapCluster, holder *sim.Node) func() {
			mayGo := make(chan struct{})
			c.check(hearsay.Intercept(holder, func(ctx context.Context, call hearsay.CallInfo, next func(context.Context) error) error {
				if call.Key == "last" {
					_ = holder.WaitSignal(ctx, mayGo)
				}
				return next(ctx)
			}))
			return func() { close(mayGo) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := deployWarmMap(t, 3, batched)
			holder, keys := c.sharingAHolder(30)
			keys[1], keys[29] = keys[29], keys[1] // the first key goes alone, so the slow one leads the batch
			unblock := block(c, holder)
			endings := c.burst(keys, c.appendTo)
			c.run(time.Second)
			for _, key := range keys {
				if e, hasEnded := endings[key]; hasEnded == (key == "last") || e.took > 30*time.Millisecond {
					t.Errorf("%s has ended: %v, after %v", key, hasEnded, e.took)
				}
			}
			unblock()
			c.finish(endings, len(keys))
			c.finish(c.burst(keys, c.expecting(itself)), len(keys))
			if !c.services[holder.ID()].calls.batches.isEmpty() {
				t.Error("the leaseholder keeps a finished batch")
			}
			for _, series := range c.services[holder.ID()].pipeline.Durations() {
				if series.Method == strings.TrimSuffix(batchMethod, "/") && series.Outcome != "ok" {
					t.Errorf("the metrics have %+v", series)
				}
			}
		})
	}
}

func TestDeadMemberHoldsUpOnlyTheRequestsThatNeedIt(t *testing.T) {
	c, keys := deployWarmMap(t, 6, inMemory), numberedKeys(200)
	dead := c.hosts[5]
	needsIt := map[string]bool{}
	for _, key := range keys {
		needsIt[key] = slices.Contains(c.words.s.shards.Owners([]byte(key)), dead.ID())
	}
	dead.Crash()
	endings := c.burst(keys, func(key string) error { return c.words.Put(c.ctx, key, &word{Value: key}, 0) })
	c.finish(endings, len(keys))
	for key, e := range endings {
		if needsIt[key] == (e.took < 30*time.Millisecond) {
			t.Errorf("%s took %v, and needs the dead member: %v", key, e.took, needsIt[key])
		}
	}
	c.finish(c.burst(keys, c.expecting(itself)), len(keys))
}

func TestValuesOfAllSizesTravelSideBySide(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c, keys := deployWarmMap(t, 3, batched), numberedKeys(150)
	sizes := []int{0, 10, 3000, 20_000, maxBatchedBytes - 100, maxBatchedBytes + 100, 250_000}
	valueOf := func(key string) string { return key + strings.Repeat("v", sizes[slices.Index(keys, key)%len(sizes)]) }
	c.finish(c.burst(keys, func(key string) error { return c.words.Put(c.ctx, key, &word{Value: valueOf(key)}, 0) }), len(keys))
	for range 2 {
		c.finish(c.burst(keys, c.expecting(valueOf)), len(keys))
	}
	c.finish(c.burst(keys, func(key string) error { // the response to a write cannot be asked for again
		got, err := appendWord.Call(c.ctx, c.words, key, &word{Value: "+"})
		if err == nil && got.Value != valueOf(key)+"+" {
			return fmt.Errorf("the response has %d bytes", len(got.Value))
		}
		return err
	}), len(keys))
}

func TestEachRequestOfABatchHasItsInterceptorsHeadersAndMetrics(t *testing.T) {
	c, keys := deployWarmMap(t, 3, inMemory), numberedKeys(60)
	seen := map[string][]string{}
	for _, n := range c.Nodes() {
		c.check(hearsay.Intercept(n, func(ctx context.Context, call hearsay.CallInfo, next func(context.Context) error) error {
			seen[call.Key] = append(seen[call.Key], call.Method+" "+hearsay.CallerID(ctx)+" "+hearsay.Header(ctx, "tenant"))
			if call.Incoming && call.Key == "k50" {
				return hearsay.WithCode(errors.New("forbidden"), 403)
			}
			return next(ctx)
		}))
	}
	endings := c.burst(keys, func(key string) error { return c.words.Put(hearsay.WithHeader(c.ctx, "tenant", key), key, &word{}, 0) })
	c.until(func() bool { return len(endings) == len(keys) })
	for _, key := range keys {
		if want := []string{"map/put  " + key, "map/put " + clientID + " " + key}; !slices.Equal(seen[key], want) {
			t.Errorf("the interceptors saw %q, want %q", seen[key], want)
		}
		if err := endings[key].err; (key == "k50") != (hearsay.CodeOf(err) == 403) || key != "k50" && err != nil {
			t.Errorf("%s: %v", key, err)
		}
	}
	counts := map[string]int{}
	for _, s := range c.services {
		for _, series := range s.pipeline.Durations() {
			counts[series.Direction+" "+series.Method] += int(series.Count)
		}
	}
	if counts["outgoing map/put"] != len(keys) || counts["incoming map/put"] != len(keys) || callsOf(c.words.s, batchMethod) == 0 {
		t.Errorf("the metrics count %v", counts)
	}
}

func TestLaterBatchesLeaveTheContextsOfEarlierOnesAlone(t *testing.T) {
	c, keys := deployWarmMap(t, 3, inMemory), numberedKeys(60)
	kept := map[context.Context]string{}
	for _, n := range c.Nodes() {
		c.check(hearsay.Intercept(n, func(ctx context.Context, _ hearsay.CallInfo, next func(context.Context) error) error {
			kept[ctx] = hearsay.Header(ctx, "tenant")
			return next(ctx)
		}))
	}
	for _, tenant := range []string{"ada", "bob", "eve"} {
		endings := c.burst(keys, func(key string) error {
			return c.words.Put(hearsay.WithHeader(c.ctx, "tenant", tenant), key, &word{}, 0)
		})
		c.until(func() bool { return len(endings) == len(keys) })
	}
	if len(kept) < 3*len(keys) || callsOf(c.words.s, batchMethod) == 0 {
		t.Fatalf("the interceptors have kept %d contexts of %d batches", len(kept), callsOf(c.words.s, batchMethod))
	}
	for ctx, want := range kept {
		if got := hearsay.Header(ctx, "tenant"); got != want {
			t.Fatalf("the header has changed from %q to %q", want, got)
		}
	}
}

func TestBatchEndsWithItsCallers(t *testing.T) {
	for name, end := range map[string]func(c *mapCluster, cancel func()){
		"they give up":   func(_ *mapCluster, cancel func()) { cancel() },
		"they time out":  func(*mapCluster, func()) {},
		"they are ended": func(c *mapCluster, _ func()) { c.client.Crash() },
	} {
		t.Run(name, func(t *testing.T) {
			c := deployWarmMap(t, 3, inMemory)
			holder, keys := c.sharingAHolder(10)
			s := c.services[holder.ID()]
			s.shardOf("last").access.TryAcquire(exclusive, semaphore.FirstRank)
			ctx, cancel := context.WithCancel(c.ctx)
			defer cancel()
			endings := c.burst(keys, func(key string) error { return c.words.Put(ctx, key, &word{}, 0) })
			c.run(100 * time.Millisecond)
			end(c, cancel)
			began := c.Now()
			c.until(func() bool { return s.shardOf("last").access.Waiters() == 0 && s.calls.batches.isEmpty() })
			if took := c.Now() - began; ctx.Err() != nil && took > mapRoundTrip || took > s.config.Timeout {
				t.Errorf("the request has waited for %v more", took)
			}
			if c.run(time.Second); c.client.Running() && endings["last"].err == nil {
				t.Error("the put has not failed")
			}
		})
	}
}

func TestRequestThatEndsInItsLaneIsNotCalled(t *testing.T) {
	c := deployWarmMap(t, 3, inMemory)
	_, keys := c.sharingAHolder(3)
	endings := c.burst(keys, func(key string) error {
		if key == "last" {
			return c.words.Put(c.client.Context(mapRoundTrip/4), key, &word{}, 0)
		}
		return c.words.Put(c.ctx, key, &word{}, 0)
	})
	c.run(time.Second)
	if err := endings["last"].err; !errors.Is(err, hearsay.ErrNotCalled) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the error is %v", err)
	}
	c.want(keys[1], "")
	c.want("last", absent)
}

func TestDrainWaitsUntilAllAnswersAreFetched(t *testing.T) {
	c := deployWarmMap(t, 4, inMemory)
	holder, keys := c.sharingAHolder(10)
	s := c.services[holder.ID()]
	s.shardOf("last").access.TryAcquire(exclusive, semaphore.FirstRank)
	endings := c.burst(keys, c.appendTo)
	c.until(func() bool { return !s.calls.batches.isEmpty() })
	c.client.Pause(2 * time.Second)
	s.shardOf("last").access.Release(exclusive)
	holder.Go(func() { c.check(errors.Join(holder.Drain(c.ctx), holder.LeaveAndWait(c.ctx))) })
	c.finish(endings, len(keys))
	c.want("last", "last")
}

// panickingStore panics when it has to return the value of one key.
type panickingStore struct{ memoryStore }

func (s *panickingStore) Save(key string) ([]byte, error) {
	if key == "panic" {
		panic("on purpose")
	}
	return s.memoryStore.Save(key)
}

// The nodes are real, for the race detector, and because a panic ends a simulation.
func TestConcurrentRequestsOfAMapSurviveEachOther(t *testing.T) {
	servers{Copies: 3}.run(t, 3, func(t *testing.T, c *servers) {
		var words *wordMap
		for _, m := range c.all {
			var err error
			words, err = StartMap[word](m.Node, Config{Placement: placement.Config{Name: "words", Shards: 8}}, &panickingStore{}, appendWord)
			c.check(err)
		}
		keys, ctx := numberedKeys(20), t.Context()
		c.check(words.PutMany(ctx, wordsFor(keys), 0))
		const rounds = 5
		var clients sync.WaitGroup
		for _, key := range keys {
			clients.Go(func() {
				for range rounds {
					impatient, cancel := context.WithCancel(ctx)
					go cancel()
					_, _ = words.GetMany(impatient, keys[:3])
					if _, err := appendWord.Call(ctx, words, key, &word{Value: "+"}); err != nil {
						t.Error(err)
					}
				}
			})
		}
		clients.Wait()
		values, err := words.GetMany(ctx, keys)
		c.check(err)
		for _, key := range keys {
			if got, want := values[key].GetValue(), key+strings.Repeat("+", rounds); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		failures := wantFailedKeys(t, words.PutMany(ctx, wordsFor(append(keys, "panic")), 0), "panic")
		wantErrorText(t, failures["panic"], "on purpose")
	})
}
