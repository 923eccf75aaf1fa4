package sharded

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/data/backupfile"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// This file writes the many records of an import, for Map.Import and the admin API.

// importWeight limits the writes that imports have in flight to one step (background.go).
const importWeight = upkeepStepKeys * keyWeight

func (m *Map[T]) checkRecord(record *shardedv1.MapRecord) error {
	err := m.codec.check(record.Message)
	return cmp.Or(checkKey(string(record.Key)), err)
}

// isExpired reports whether the expiry of a record has passed.
func (m *Map[T]) isExpired(ctx context.Context, record *shardedv1.MapRecord) (bool, error) {
	if record.Expires == 0 {
		return false, nil
	}
	err := m.s.awaitClock(ctx)
	if err != nil {
		return false, fmt.Errorf("key %.200q: %v", record.Key, err)
	}
	return m.s.hasExpired(record.Expires), nil
}

// mapSender makes one request of a Map, as Map.call does.
type mapSender func(ctx context.Context, method, key string, request []byte) ([]byte, error)

// putBatch writes many records, in steps of importWeight, until one fails.
type putBatch[T any] struct {
	m    *Map[T]
	ctx  context.Context
	send mapSender
	// keys and puts are those of the next step, and weight is its share of budgets.importing.
	keys   []string
	puts   [][]byte
	weight int
	// confirmed counts the writes that have succeeded.
	confirmed int
}

// beginPuts returns a batch, which the caller must finish.
func (m *Map[T]) beginPuts(ctx context.Context, send mapSender) *putBatch[T] {
	return &putBatch[T]{m: m, ctx: ctx, send: send}
}

// add adds a record, unless it has expired. A positive ttl is for a record without a time of expiry.
func (b *putBatch[T]) add(record *shardedv1.MapRecord, ttl time.Duration) error {
	if err := cmp.Or(context.Cause(b.ctx), b.m.checkRecord(record)); err != nil {
		return fmt.Errorf("key %.200q: %w", record.Key, err)
	}
	isExpired, err := b.m.isExpired(b.ctx, record)
	if isExpired || err != nil {
		return err
	}
	weight := weightOf(1, len(record.Message))
	if b.weight+weight > importWeight {
		if err := b.step(); err != nil {
			return err
		}
	}
	put := shardedv1.MapPut{Message: record.Message, Expires: record.Expires, TTL: int64(ttl)}
	b.keys, b.puts = append(b.keys, string(record.Key)), append(b.puts, put.AppendTo(make([]byte, 0, put.Size())))
	b.weight += weight
	return nil
}

// addChange adds a line of a backup. The writes of one step have no order, so a change of an earlier key begins a new one.
func (b *putBatch[T]) addChange(r backupfile.Record) error {
	if r.Amends {
		if err := b.step(); err != nil {
			return err
		}
	}
	var err error
	if r.IsRemoved {
		_, err = b.send(b.ctx, deleteMethod, string(r.Key), nil)
	} else {
		err = b.add(&shardedv1.MapRecord{Key: r.Key, Message: r.Message, Expires: r.Expires}, 0)
	}
	return err
}

// step writes the records that were added.
func (b *putBatch[T]) step() error {
	s, keys, puts, weight := b.m.s, b.keys, b.puts, b.weight
	b.keys, b.puts, b.weight = nil, nil, 0
	if len(keys) == 0 {
		return nil
	}
	if err := s.budgets.importing.Acquire(b.ctx, s.node, weight); err != nil {
		return err
	}
	defer s.budgets.importing.Release(weight)
	failures := b.m.forEachKey(b.ctx, putMethod, len(keys), func(ctx context.Context, i int) error {
		_, err := b.send(ctx, putMethod, keys[i], puts[i])
		return err
	})
	for _, err := range failures {
		if err == nil {
			b.confirmed++
		}
	}
	return keyErrorsOf(keys, failures)
}

// finish writes the last records, and returns how many writes were confirmed. addErr is why the caller has stopped adding, or nil.
func (b *putBatch[T]) finish(addErr error) (keys int, err error) {
	err = b.step()
	if err != nil || addErr != nil {
		err = cmp.Or(context.Cause(b.ctx), err, addErr)
	}
	return b.confirmed, err
}
