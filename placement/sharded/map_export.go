package sharded

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"sync/atomic"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// importsAtOnce is the number of writes that Import has in flight, so that they share commits.
const importsAtOnce = 64

// Export writes the keys of the whole map with their values and expiry, and returns their number. Call it on any one member.
// The map keeps serving, and the export continues through handovers and failovers. It holds one page in memory at a time.
//
// It is not a snapshot: each key has a confirmed value from some moment of the export. A key that exists throughout appears
// exactly once, and any other at most once.
//
// It fails if a shard is unavailable for Config.Timeout. Import then rejects the output as truncated.
func (m *Map[T]) Export(ctx context.Context, w io.Writer) (keys int, err error) {
	file := exportWriter{w: w}
	if err := file.begin(m.codec.name()); err != nil {
		return 0, fmt.Errorf("sharded: export: %w", err)
	}
	for shard := range m.s.all {
		err := m.scanShard(ctx, shard, func(records []shardedv1.MapRecord) error {
			keys += len(records)
			return file.write(&shardedv1.MapFrame{Records: records})
		})
		if err != nil {
			return keys, fmt.Errorf("sharded: export shard %d: %w", shard, err)
		}
	}
	if err := file.write(&shardedv1.MapFrame{IsLast: true}); err != nil {
		return keys, fmt.Errorf("sharded: export: %w", err)
	}
	return keys, nil
}

// Import puts the keys of an export into the map while that serves, and returns how many writes were confirmed. Call it on
// any one member. It overwrites these keys, and leaves all others. Each keeps its time of expiry, and is skipped if that
// has passed. The map must have the message type of the export, but can have any number of shards.
//
// If r can seek, as a file can, Import checks all of it first, so a truncated or damaged export changes nothing. From a stream,
// it writes the intact keys before the fault. After any error, it can be run again.
func (m *Map[T]) Import(ctx context.Context, r io.Reader) (keys int, err error) {
	if err = m.checkExport(ctx, r); err == nil {
		keys, err = m.putRecords(ctx, r)
	}
	if err != nil {
		return keys, fmt.Errorf("sharded: import: %w", err)
	}
	return keys, nil
}

// checkExport reads an export and returns to its start, if the reader allows that.
func (m *Map[T]) checkExport(ctx context.Context, r io.Reader) error {
	seeker, ok := r.(io.Seeker)
	if !ok {
		return nil
	}
	start, err := seeker.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil // a pipe is a file that cannot seek
	}
	err = readExport(r, m.codec.name(), func(record *shardedv1.MapRecord) error {
		return cmp.Or(context.Cause(ctx), m.checkRecord(record))
	})
	if err == nil {
		_, err = seeker.Seek(start, io.SeekStart)
	}
	return err
}

func (m *Map[T]) checkRecord(record *shardedv1.MapRecord) error {
	_, err := m.codec.decode(record.Message)
	return cmp.Or(checkKey(string(record.Key)), err)
}

// isExpired reports whether the expiry of a record has passed.
func (m *Map[T]) isExpired(ctx context.Context, record *shardedv1.MapRecord) (bool, error) {
	if record.Expires == 0 {
		return false, nil
	}
	err := m.s.clock.awaitChecked(ctx)
	if err != nil {
		return false, fmt.Errorf("key %.200q: %v", record.Key, err)
	}
	return m.s.clock.hasReached(record.Expires), nil
}

// putRecords writes the records of an export until one fails, and waits for all writes that it has begun.
func (m *Map[T]) putRecords(ctx context.Context, r io.Reader) (keys int, err error) {
	s, running := m.s, &semaphore{capacity: importsAtOnce}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var confirmed atomic.Int64
	err = readExport(r, m.codec.name(), func(record *shardedv1.MapRecord) error {
		if err := cmp.Or(ctx.Err(), m.checkRecord(record)); err != nil {
			return err
		}
		isExpired, err := m.isExpired(ctx, record)
		if isExpired || err != nil {
			return err
		}
		if err := s.acquire(ctx, running, 1); err != nil {
			return err
		}
		s.node.Go(func() {
			defer running.release(1)
			put := shardedv1.MapPut{Message: record.Message, Expires: record.Expires}
			if _, err := m.call(ctx, putMethod, string(record.Key), put.AppendTo(nil)); err != nil {
				// Do not wrap err. It may match hearsay.ErrNotCalled, which would claim that the whole import had no effect.
				fail(fmt.Errorf("key %.200q: %v", record.Key, err))
				return
			}
			confirmed.Add(1)
		})
		return nil
	})
	stopped := s.acquire(context.WithoutCancel(ctx), running, importsAtOnce) // waits for all writes
	return int(confirmed.Load()), cmp.Or(context.Cause(ctx), err, stopped)
}
