package sharded

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

func (c *mapCluster) version(key string) Version {
	c.t.Helper()
	var item Item[word]
	err := c.try(func() (err error) { item, err = c.words.GetItem(c.ctx, key); return err })
	if (err == ErrNotFound) != (item.Version == 0) || err != nil && err != ErrNotFound {
		c.t.Fatalf("%s is %+v, with the error %v", key, item, err)
	}
	return item.Version
}

func (c *mapCluster) putIf(key, value string, ttl time.Duration, version Version) (next Version, err error) {
	c.in(c.client, func() { next, err = c.words.PutIf(c.ctx, key, &word{Value: value}, ttl, version) })
	return next, err
}

func (c *mapCluster) deleteIf(key string, version Version) error {
	return c.try(func() error { return c.words.DeleteIf(c.ctx, key, version) })
}

func TestEachWriteEndsTheVersionBeforeIt(t *testing.T) {
	c := deployMap(t, 3, batched)
	for name, write := range map[string]func() error{
		"a put of the same value": func() error { return c.put("k", "v", 0) },
		"a conditional one":       func() error { _, err := c.putIf("k", "v", time.Minute, c.version("k")); return err },
		"an update":               func() error { return c.update(appendWord, "k") },
		"a deletion":              func() error { return c.deleteIf("k", c.version("k")) },
		"a new key of that name":  func() error { return errors.Join(c.remove("k"), c.put("k", "v", 0)) },
		"an expiry":               func() error { c.run(61 * time.Second); return nil },
	} {
		c.check(c.remove("k"))
		first, err := c.putIf("k", "v", time.Minute, 0)
		if _, again := c.putIf("k", "other", 0, 0); err != nil || again != ErrConflict || first != c.version("k") {
			t.Fatalf("the creation gives %v, %v, and a second one %v", first, err, again)
		}
		c.check(write())
		before := c.version("k")
		_, err = c.putIf("k", "late", 0, first)
		if deleteErr := c.deleteIf("k", first); err != ErrConflict || deleteErr != ErrConflict || c.version("k") != before {
			t.Errorf("after %s, the old version gives %v and %v", name, err, deleteErr)
		}
	}
}

func TestVersionSurvivesAFailoverAndARestartOfAll(t *testing.T) {
	c := deployMap(t, 3, batched)
	version, err := c.putIf("k", "v", 0, 0)
	c.check(err)
	c.Node(c.words.Shards().Owner([]byte("k"))).CrashFor(10 * time.Second)
	afterFailover := c.version("k")
	c.run(time.Minute)
	for _, n := range c.hosts {
		n.CrashFor(time.Second)
	}
	c.run(time.Minute)
	if _, err := c.putIf("k", "next", 0, version); afterFailover != version || err != nil {
		t.Errorf("the version %v has become %v, and gives %v", version, afterFailover, err)
	}
}

func TestRetriedConditionalWriteKnowsItsOwnWrite(t *testing.T) {
	for _, method := range []string{putIfMethod, deleteIfMethod} {
		c := deployMap(t, 3, inMemory)
		version, err := c.putIf("k", "first", 0, 0)
		c.check(err)
		holder := c.Node(c.words.Shards().Owner([]byte("k")))
		c.check(hearsay.Intercept(holder, func(ctx context.Context, _ hearsay.CallInfo, next func(context.Context) error) error {
			holder.After(1500*time.Microsecond, holder.Crash) // the replicas have the write, and their answers are on the way
			return next(ctx)
		}))
		var next Version
		if method == putIfMethod {
			next, err = c.putIf("k", "second", 0, version)
		} else {
			err = c.deleteIf("k", version)
		}
		if err != nil || holder.Running() || next == version || c.version("k") != next {
			t.Errorf("%s gives %v, %v, and the key has %v", method, next, err, c.version("k"))
		}
	}
}

func TestConditionalWritesFailOnALeaseholderWithoutVersions(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	c.check(c.put("k", "v", 0))
	version, h := c.version("k"), mapHandlers{c.services[c.words.Shards().Owner([]byte("k"))]}
	h.s.methods.Delete(putIfMethod)
	h.s.methods.Delete(deleteIfMethod)
	h.s.methods.Store(getMethod, keyHandler{isRead: true, handle: func(ctx context.Context, key string, _ []byte) ([]byte, error) {
		return h.get(ctx, key, nil)
	}})
	_, putErr := c.putIf("k", "other", 0, version)
	getErr := c.try(func() error { _, err := c.words.GetItem(c.ctx, "k"); return err })
	for _, err := range []error{putErr, getErr, c.deleteIf("k", version)} {
		if wantErrorText(t, err, "release 0.6"); !errors.Is(err, hearsay.ErrNotCalled) {
			t.Error(err)
		}
	}
	c.want("k", "v")
}
