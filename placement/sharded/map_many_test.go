package sharded

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/semaphore"
	"github.com/hearsay-gossip/hearsay/sim"
)

func wordsFor(keys []string) map[string]*word {
	values := map[string]*word{}
	for _, key := range keys {
		values[key] = &word{Value: key}
	}
	return values
}

func (c *mapCluster) putMany(values map[string]*word, ttl time.Duration) error {
	return c.try(func() error { return c.words.PutMany(c.ctx, values, ttl) })
}

func (c *mapCluster) getMany(keys []string) (values map[string]*word, err error) {
	err = c.try(func() (err error) { values, err = c.words.GetMany(c.ctx, keys); return err })
	return values, err
}

func wantFailedKeys(t *testing.T, err error, want ...string) KeyErrors {
	t.Helper()
	failures, _ := errors.AsType[KeyErrors](err)
	if got := slices.Sorted(maps.Keys(failures)); !slices.Equal(got, want) {
		t.Fatalf("the keys %.20q have failed, want %.20q: %v", got, want, err)
	}
	return failures
}

func TestManyKeysTakeOneCallForEachLeaseholder(t *testing.T) {
	c, keys := deployWarmMap(t, 3, inMemory), numberedKeys(100)
	before := callsOf(c.words.s, keyMethod)
	c.check(c.putMany(wordsFor(keys), time.Minute))
	values, err := c.getMany(append(keys, "missing", "k0"))
	c.check(err)
	if !maps.EqualFunc(values, wordsFor(keys), (*word).Equal) {
		t.Errorf("the values are %v", values)
	}
	if calls := callsOf(c.words.s, keyMethod) - before + callsOf(c.words.s, batchMethod); calls != 2*len(c.hosts) {
		t.Errorf("a put and a get have taken %d calls", calls)
	}
	c.run(time.Minute)
	if values, err := c.getMany(keys); err != nil || len(values) > 0 {
		t.Errorf("%d keys outlast their TTL, with the error %v", len(values), err)
	}
}

func TestNoKeysAndVeryManyKeys(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := deployWarmMap(t, 3, batched)
	for _, count := range []int{0, 10 * maxKeysInFlight} {
		keys := numberedKeys(count)
		c.check(c.putMany(wordsFor(keys), 0))
		if values, err := c.getMany(keys); err != nil || !maps.EqualFunc(values, wordsFor(keys), (*word).Equal) {
			t.Errorf("%d of %d keys are read, with the error %v", len(values), count, err)
		}
	}
}

func TestEachOfManyKeysHasItsOwnResult(t *testing.T) {
	c := deployWarmMap(t, 3, inMemory)
	holder, keys := c.sharingAHolder(10)
	c.services[holder.ID()].shardOf("last").access.TryAcquire(exclusive, semaphore.FirstRank)
	long := strings.Repeat("x", maxMapKeyBytes+1)
	values := wordsFor(append(keys, long))
	values["nil"] = nil
	err := c.putMany(values, 0)
	failures := wantFailedKeys(t, err, "last", "nil", long)
	wantErrorText(t, err, `key "last" and 2 more: `)
	wantErrorText(t, failures["last"], "is busy")
	if !errors.Is(failures[long], hearsay.ErrTooLarge) || errors.Is(err, hearsay.ErrNotCalled) {
		t.Errorf("the long key has the error %v, and the request %v", failures[long], err)
	}
	got, err := c.getMany(keys)
	wantFailedKeys(t, err, "last")
	if !maps.EqualFunc(got, wordsFor(keys[:9]), (*word).Equal) {
		t.Errorf("the other values are %v", got)
	}
}

func TestErrorOfManyKeysSaysWhetherAnyMayHaveChanged(t *testing.T) {
	c := deployWarmMap(t, 3, inMemory)
	holder, keys := c.sharingAHolder(10)
	cancelled, cancel := context.WithCancel(c.ctx)
	cancel()
	err := c.try(func() error { return c.words.PutMany(cancelled, wordsFor(keys), 0) })
	if wantFailedKeys(t, err, slices.Sorted(slices.Values(keys))...); !errors.Is(err, context.Canceled) || !errors.Is(err, hearsay.ErrNotCalled) {
		t.Errorf("a cancelled request has the error %v", err)
	}
	c.services[holder.ID()].shardOf("last").access.TryAcquire(exclusive, semaphore.FirstRank)
	ctx, cancel := context.WithCancel(c.ctx)
	c.At(c.Now()+time.Second, cancel)
	err = c.try(func() error { return c.words.PutMany(ctx, wordsFor(keys), 0) })
	if wantFailedKeys(t, err, "last"); !errors.Is(err, ErrUnconfirmed) || errors.Is(err, hearsay.ErrNotCalled) {
		t.Errorf("a request with an unconfirmed key has the error %v", err)
	}
}

func TestOutageCostsManyKeysOneTimeout(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c, keys := deployWarmMap(t, 3, inMemory), numberedKeys(4*maxKeysInFlight)
	forAll(c.hosts, (*sim.Node).Crash)
	began := c.Now()
	wantFailedKeys(t, c.putMany(wordsFor(keys), 0), slices.Sorted(slices.Values(keys))...)
	if took := c.Now() - began; took > c.words.s.config.Timeout {
		t.Errorf("the request has taken %v", took)
	}
}

func TestPanicOfAnInterceptorReachesTheCallerOfManyKeys(t *testing.T) {
	c := deployWarmMap(t, 3, inMemory)
	c.check(hearsay.Intercept(c.client, func(ctx context.Context, call hearsay.CallInfo, next func(context.Context) error) error {
		if call.Key == "k3" {
			panic("broken")
		}
		return next(ctx)
	}))
	var cause any
	c.in(c.client, func() {
		defer func() { cause = recover() }()
		_, _ = c.words.GetMany(c.ctx, numberedKeys(10))
	})
	if cause != "broken" {
		t.Errorf("the caller has recovered %v", cause)
	}
}
