package main

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
)

const (
	keyCount   = 2000
	valueBytes = 100
)

// result has the CPU time for each change in µs, and the changes per second.
type result struct{ cpu, rate float64 }

// measure makes changes for a time. A quarter of that time precedes it, in which connections open and buffers grow.
func (r row) measure(ctx context.Context, clients int, d time.Duration) (result, error) {
	runtime.GC() // of the row before
	if _, err := r.run(ctx, clients, d/4); err != nil {
		return result{}, err
	}
	before, err := r.cpu()
	if err != nil {
		return result{}, err
	}
	begin := time.Now()
	changes, err := r.run(ctx, clients, d)
	if err != nil {
		return result{}, err
	}
	took := time.Since(begin)
	after, err := r.cpu()
	return result{float64((after - before).Microseconds()) / float64(changes), float64(changes) / took.Seconds()}, err
}

func (r row) cpu() (time.Duration, error) {
	if r.otherCPU == nil {
		return rusage.CPU(), nil
	}
	other, err := r.otherCPU()
	return rusage.CPU() + other, err
}

// run makes changes for a time, and returns their number. The first one that fails ends the others.
func (r row) run(ctx context.Context, clients int, d time.Duration) (int64, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var changes atomic.Int64
	var all sync.WaitGroup
	end := time.Now().Add(d)
	for client := range clients {
		all.Go(func() {
			for isDue := true; isDue; isDue = ctx.Err() == nil && time.Now().Before(end) {
				value := make([]byte, valueBytes)
				binary.LittleEndian.PutUint64(value, rand.Uint64()) // equal data would need no copy
				if err := r.change(ctx, client, r.keys[rand.IntN(len(r.keys))], value); err != nil {
					fail(err)
				}
				changes.Add(1)
			}
		})
	}
	all.Wait()
	return changes.Load(), context.Cause(ctx)
}

// await waits until a condition holds.
func await(ctx context.Context, holds func() bool) error {
	for ; !holds(); time.Sleep(20 * time.Millisecond) {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}
