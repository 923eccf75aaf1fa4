package sharded

import (
	"context"
	"fmt"
	"iter"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// Keys selects keys of a [Map]. The zero value selects all.
type Keys struct {
	// Prefix is the text with which each key begins.
	Prefix string
	// After, unless it is empty, leaves out the keys up to this one. For the next page, give the last key of the previous one.
	// So a map with the empty key needs pages of at least two keys.
	After string
	// Limit, if it is positive, is the greatest number of keys.
	Limit int
}

// span is the keys from one up to, but without, another. If to is empty, it has no end.
type span struct{ from, to string }

func (s span) isBeyond(key string) bool { return s.to != "" && key >= s.to }

// successor returns the least key that is greater than a key.
func successor(key string) string { return key + "\x00" }

func (k Keys) span() span {
	s := span{from: k.Prefix}
	if k.After != "" {
		s.from = max(s.from, successor(k.After))
	}
	for end := []byte(k.Prefix); len(end) > 0 && s.to == ""; end = end[:len(end)-1] {
		if last := &end[len(end)-1]; *last < 0xff {
			*last++
			s.to = string(end)
		}
	}
	return s
}

// Range lists keys with their values, in ascending order of their bytes. Call it on any member. It continues through handovers and
// failovers. It costs what it returns, and a request to each member that holds shards. It keeps up to 256 KiB of each of them in memory.
//
// The body of the loop may wait, and may read, write and delete any key. Changing an Item does not change the map.
//
// It is not a snapshot: a key that exists throughout appears exactly once, and any other at most once. A value was confirmed
// at some moment of the loop, and may have changed since. Use [Map.PutIf] or an [Update] for a write that depends on it.
//
// An error comes with an empty Item, and ends the loop: ctx is done, any shard was unavailable for Config.Timeout, or a value
// cannot be decoded.
func (m *Map[T]) Range(ctx context.Context, keys Keys) iter.Seq2[Item[T], error] {
	return func(yield func(Item[T], error) bool) {
		for record, err := range m.records(ctx, listing{span: keys.span(), limit: keys.Limit, send: m.call}) {
			var item Item[T]
			if err == nil {
				item, err = m.itemOf(record)
			}
			if err != nil {
				yield(Item[T]{}, fmt.Errorf("sharded: list: %w", err))
				return
			}
			if !yield(item, nil) {
				return
			}
		}
	}
}

// All is [Map.Range] for all keys.
func (m *Map[T]) All(ctx context.Context) iter.Seq2[Item[T], error] { return m.Range(ctx, Keys{}) }

// records yields those of a listing. It skips the ones that have expired while its caller worked on earlier ones.
func (m *Map[T]) records(ctx context.Context, l listing) iter.Seq2[*shardedv1.MapRecord, error] {
	return func(yield func(*shardedv1.MapRecord, error) bool) {
		merged := m.s.newMerge(l)
		for count := 0; l.limit <= 0 || count < l.limit; {
			record, err := merged.next(ctx, l.limit-count)
			isExpired := false
			if record != nil {
				isExpired, err = m.isExpired(ctx, record)
			}
			switch {
			case ctx.Err() != nil:
				yield(nil, context.Cause(ctx))
				return
			case err != nil:
				yield(nil, err)
				return
			case isExpired:
				continue
			case record == nil || !yield(record, nil):
				return
			}
			count++
		}
	}
}

func (m *Map[T]) itemOf(record *shardedv1.MapRecord) (Item[T], error) {
	value, err := m.codec.decode(record.Message)
	if err != nil {
		return Item[T]{}, fmt.Errorf("key %.200q: %w", record.Key, err)
	}
	ttl := ttlUntil(record.Expires, m.s.clock.Now().Earliest)
	return Item[T]{Key: string(record.Key), Value: value, TTL: ttl, Version: Version(record.Version)}, nil
}
