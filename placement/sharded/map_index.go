package sharded

import (
	"context"
	"iter"
	"strings"

	"github.com/hearsay-gossip/hearsay/wire"
)

// This file finds the values of a Map by a field. The index is a second map, which is written first and only gives hints: the value
// decides. So a crash between the two writes needs no repair. All of it runs at the caller.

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
