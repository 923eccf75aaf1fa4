package sharded

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file finds the values of a Map by a field, and keeps a field unique. Both use a second map, which is written first and only gives
// hints: the value decides. So a crash between the two writes needs no repair. All of it runs at the caller.

// indexBatch is the greatest number of values that RangeBy reads at once, and so keeps in memory.
const indexBatch = 128

// RangeBy is [Map.Range] for the keys whose values have a text in a field. field returns that field, as a generated getter such as
// (*pb.User).GetTeam does. keys selects among the keys of m, so paging works as in Range.
//
// index is another map, with the key TEXT/KEY for each KEY of m. Put that entry before you write the text to m. RangeBy skips an entry
// whose key is missing or has another text, and does not count it towards keys.Limit. It costs a read for each entry.
func (m *Map[T]) RangeBy(
	ctx context.Context, index *Map[wire.Empty], field func(*T) string, text string, keys Keys,
) iter.Seq2[Item[T], error] {
	return func(yield func(Item[T], error) bool) {
		batch, count := Keys{Prefix: keys.Prefix, After: keys.After, Limit: indexBatch}, 0
		if keys.Limit > 0 {
			batch.Limit = min(keys.Limit, indexBatch)
		}
		for {
			items, err := m.indexedItems(ctx, index, text+"/", batch)
			if err != nil {
				yield(Item[T]{}, err)
				return
			}
			for _, item := range items {
				if item.Value == nil || field(item.Value) != text {
					continue
				}
				count++
				if !yield(item, nil) || count == keys.Limit {
					return
				}
			}
			if len(items) < batch.Limit {
				return
			}
			batch.After, batch.Limit = items[len(items)-1].Key, indexBatch // a small limit would crawl through stale entries
		}
	}
}

// indexedItems reads the keys that follow a prefix in the entries of an index. The item of a missing key has no value.
func (m *Map[T]) indexedItems(ctx context.Context, index *Map[wire.Empty], prefix string, keys Keys) (items []Item[T], _ error) {
	entries := Keys{Prefix: prefix + keys.Prefix, Limit: keys.Limit}
	if keys.After != "" {
		entries.After = prefix + keys.After
	}
	for entry, err := range index.Range(ctx, entries) {
		if err != nil {
			return nil, err
		}
		items = append(items, Item[T]{Key: strings.TrimPrefix(entry.Key, prefix)})
	}
	failures := m.forEachKey(ctx, getMethod, len(items), func(ctx context.Context, i int) error {
		_, record, err := getStored(ctx, m.call, items[i].Key)
		if record != nil {
			items[i], err = m.itemOf(record)
		}
		return err
	})
	for _, err := range failures {
		if err != nil {
			return nil, err
		}
	}
	return items, nil
}

// ErrTaken is the error of [Map.Claim] if another key has the text.
var ErrTaken = errors.New("sharded: the value is taken")

// placeholderTTL is how long a placeholder stays if its Modify does not finish.
const placeholderTTL = time.Minute

// Claim keeps a field unique among the values of m. Call it in the function of [Map.Modify], with its item, once that has the new value.
// field returns the field, as a generated getter such as (*pb.User).GetEmail does. The error is ErrTaken if another key has the same
// text there. An empty text needs no claim. Every write that sets the field must call Claim, and its function must return any error.
//
// claims is another map, which has for each text the key that has last asked for it. A claim counts only while that key has the text.
// So a crash blocks nobody, and changing or deleting the value frees the text. Never delete or write a claim yourself.
func (m *Map[T]) Claim(ctx context.Context, claims *Map[wire.StringValue], field func(*T) string, item *Item[T]) error {
	if item.condition == nil {
		return errors.New("sharded: call Claim in the function of Modify, with its item")
	}
	if item.Value == nil || field(item.Value) == "" {
		return nil
	}
	text := field(item.Value)
	if *item.condition == 0 {
		if err := m.reserve(ctx, claims, field, item); err != nil {
			return err
		}
	}
	// The claim is written even if it stays the same, so that a rival fails who has overruled an earlier attempt of this key.
	return claims.Modify(ctx, text, func(claim *Item[wire.StringValue]) error {
		previous := claim.Value
		claim.Value = &wire.StringValue{Value: item.Key}
		if previous == nil || previous.Value == item.Key {
			return nil
		}
		return m.overrule(ctx, previous.Value, field, text)
	})
}

// reserve gives a missing key a placeholder, and makes its version the condition of Modify's write, so that overrule can stop that write.
// To all other requests, the key is still missing. reserve first looks whether the text is taken, so that a refusal seldom writes.
func (m *Map[T]) reserve(ctx context.Context, claims *Map[wire.StringValue], field func(*T) string, item *Item[T]) error {
	var rival *T
	text := field(item.Value)
	claim, err := claims.Get(ctx, text)
	if err == nil && claim.Value != item.Key {
		rival, err = m.Get(ctx, claim.Value)
	}
	if err != nil && err != ErrNotFound {
		return err
	}
	if rival != nil && field(rival) == text {
		return takenError(text)
	}
	*item.condition, err = writeIf(ctx, m.call, putIfMethod, item.Key, &shardedv1.MapPut{TTL: int64(placeholderTTL), IsPlaceholder: true})
	return readAgainAfterConflict(err)
}

func takenError(text string) error { return fmt.Errorf("%w: %.200q", ErrTaken, text) }

// overrule changes the version of a key, unless it has a text. If its Modify is about to write the text, that write then conflicts, however
// late it arrives.
func (m *Map[T]) overrule(ctx context.Context, key string, field func(*T) string, text string) error {
	return m.Modify(ctx, key, func(rival *Item[T]) error {
		switch {
		case rival.Value != nil && field(rival.Value) == text:
			return takenError(text)
		case rival.Value == nil && *rival.condition != 0: // it has a placeholder
			return readAgainAfterConflict(m.DeleteIf(ctx, key, *rival.condition))
		}
		return nil
	})
}

func readAgainAfterConflict(err error) error {
	if err == ErrConflict {
		return errReadAgain
	}
	return err
}
