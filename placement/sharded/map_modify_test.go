package sharded

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

func (c *mapCluster) modify(key string, change func(*Item[word]) error) error {
	return c.try(func() error { return c.words.Modify(c.ctx, key, change) })
}

func addLetter(item *Item[word]) error {
	item.Value = &word{Value: item.Value.GetValue() + "x"}
	return nil
}

func TestModifyLosesNoConcurrentWrite(t *testing.T) {
	const writersPerHost = 10
	c := deployMap(t, 3, inMemory)
	for _, n := range c.hosts {
		for range writersPerHost {
			n.Go(func() {
				if err := c.maps[n.ID()].Modify(c.ctx, "k", addLetter); err != nil {
					t.Error(err)
				}
			})
		}
	}
	c.run(10 * time.Second)
	c.want("k", strings.Repeat("x", len(c.hosts)*writersPerHost))
}

func TestModifyWritesWhatItsFunctionLeaves(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	c.check(c.modify("k", func(*Item[word]) error { return nil }))
	if c.version("k") != 0 {
		t.Error("a missing key was created")
	}
	c.check(c.modify("k", addLetter))
	version, runs := c.version("k"), 0
	err := c.modify("k", func(item *Item[word]) error { runs++; item.Value = nil; return ErrConflict })
	if err != ErrConflict || runs != 1 || c.version("k") != version {
		t.Errorf("a function that fails gives %v in %d runs", err, runs)
	}
	c.check(c.modify("k", func(item *Item[word]) error { item.Key, item.Version = "other", 0; return nil }))
	if c.want("k", "x"); c.version("k") == version {
		t.Error("an unchanged value has kept its version")
	}
	c.check(c.modify("k", func(item *Item[word]) error { item.Value = nil; return nil }))
	if c.version("k") != 0 {
		t.Error("the key was not deleted")
	}
}

func TestModifyDeletesNoValueThatItHasNotSeen(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	c.check(c.put("k", "old", 0))
	c.check(c.modify("k", func(item *Item[word]) error {
		if item.Value.Value != "old" {
			return nil
		}
		item.Value = nil
		return c.words.Put(c.ctx, "k", &word{Value: "new"}, 0)
	}))
	c.want("k", "new")
}

func TestModifyKeepsAnExpiryThatIsLeftAlone(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	c.check(errors.Join(c.put("kept", "v", 20*time.Second), c.put("ended", "v", 20*time.Second)))
	c.check(c.modify("ended", func(item *Item[word]) error { item.TTL = 0; return nil }))
	c.check(c.modify("kept", func(*Item[word]) error { return c.words.s.pause(c.ctx, 10*time.Second, nil) }))
	c.run(12 * time.Second)
	if c.want("ended", "v"); c.version("kept") != 0 {
		t.Error("the key has outlived its TTL")
	}
}

func TestModifyEndsAmongEndlessConflicts(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	disturb := func(item *Item[word]) error {
		return errors.Join(addLetter(item), c.words.Put(c.ctx, "k", &word{Value: "v"}, 0))
	}
	began := c.Now()
	if err := c.modify("k", disturb); err != ErrConflict || c.Now()-began > c.words.s.config.Timeout+time.Second {
		t.Errorf("after %v, the error is %v", c.Now()-began, err)
	}
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	c.client.After(time.Second, cancel)
	began = c.Now()
	if err := c.try(func() error { return c.words.Modify(ctx, "k", disturb) }); err == nil || c.Now()-began > 2*time.Second {
		t.Errorf("%v after the start, a cancelled one gives %v", c.Now()-began, err)
	}
	c.want("k", "v")
}

func TestRefusedInputMatchesErrInvalid(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	longKey, longValue := strings.Repeat("k", maxMapKeyBytes+1), strings.Repeat("v", maxMapValueBytes)
	for name, err := range map[string]error{
		"a long key":           c.put(longKey, "v", 0),
		"a long key in a read": c.try(func() error { _, err := c.words.Get(c.ctx, longKey); return err }),
		"a long value":         c.put("k", longValue, 0),
		"a long result":        c.modify("k", func(item *Item[word]) error { item.Value = &word{Value: longValue}; return nil }),
		"no UTF-8":             c.put("k", "\xff", 0),
		"no UTF-8 in a call":   c.try(func() error { _, err := appendWord.Call(c.ctx, c.words, "k", &word{Value: "\xff"}); return err }),
		"a negative TTL":       c.put("k", "v", -1),
		"nil":                  c.try(func() error { return c.words.Put(c.ctx, "k", nil, 0) }),
	} {
		isTooLarge := strings.Contains(name, "long")
		if !errors.Is(err, ErrInvalid) || !errors.Is(err, hearsay.ErrNotCalled) || errors.Is(err, hearsay.ErrTooLarge) != isTooLarge {
			t.Errorf("%s gives %v", name, err)
		}
	}
	for _, n := range c.hosts {
		n.Crash()
	}
	if err := c.put("k", "v", 0); err == nil || errors.Is(err, ErrInvalid) {
		t.Errorf("an outage gives %v", err)
	}
}
