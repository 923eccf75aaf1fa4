package sharded

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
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
	if released := (&shardedv1.KeyAnswer{Response: []byte("sharded: the key does not exist")}); !errors.Is(handlerError(released), ErrNotFound) {
		t.Error("the answer of release 0.4 does not match")
	}
}
