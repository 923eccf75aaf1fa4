package sharded

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/stacks"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
)

// This file has the requests for many keys. Each key is an ordinary request, and their lanes join them (request_batch.go).

// maxKeysInFlight is the number of keys of one request that are under way at a time.
const maxKeysInFlight = 256

// KeyErrors is the error of [Map.GetMany] and [Map.PutMany]. It has the error of each key that has failed, as Get or Put would
// return it. All other keys have succeeded. Get it with errors.As.
//
// The error of such a request matches hearsay.ErrNotCalled only if that of every key does, so that nothing has changed. It matches
// any other error, such as ErrUnconfirmed or context.Canceled, if that of one key does.
type KeyErrors map[string]error

// Is reports whether the error of a key matches a target, unless that would claim that no key was written.
func (e KeyErrors) Is(target error) bool {
	if target == hearsay.ErrNotCalled || target == ErrMoved {
		return false
	}
	for _, err := range e {
		if errors.Is(err, target) {
			return true
		}
	}
	return false
}

// Error describes the failure of the first key.
func (e KeyErrors) Error() string {
	if len(e) == 0 {
		return "sharded: no key has failed"
	}
	first := slices.Min(slices.Collect(maps.Keys(e)))
	if len(e) == 1 {
		return fmt.Sprintf("key %.200q: %v", first, e[first])
	}
	return fmt.Sprintf("key %.200q and %d more: %v", first, len(e)-1, e[first])
}

// GetMany returns the values of those keys that exist. It costs much less than a Get for each. It is not a snapshot: each key is
// read at its own instant.
//
// The error is a [KeyErrors]. The result then still has the values of the other keys.
func (m *Map[T]) GetMany(ctx context.Context, keys []string) (map[string]*T, error) {
	found := make([]*T, len(keys))
	failures := m.forEachKey(ctx, getMethod, len(keys), func(ctx context.Context, i int) (err error) {
		found[i], err = m.Get(ctx, keys[i])
		if err == ErrNotFound {
			return nil
		}
		return err
	})
	values := make(map[string]*T, len(keys))
	for i, value := range found {
		if value != nil {
			values[keys[i]] = value
		}
	}
	return values, errorOfMany(getMethod, keys, failures)
}

// PutMany is [Map.Put] for each key, at a fraction of the cost. It is not atomic: the keys are written in any order, and some can
// fail while others succeed. The error is a [KeyErrors].
func (m *Map[T]) PutMany(ctx context.Context, values map[string]*T, ttl time.Duration) error {
	keys := slices.Sorted(maps.Keys(values)) // so that a simulation repeats
	failures := m.forEachKey(ctx, putMethod, len(keys), func(ctx context.Context, i int) error {
		return m.Put(ctx, keys[i], values[keys[i]], ttl)
	})
	return errorOfMany(putMethod, keys, failures)
}

// errorOfMany is keyErrorsOf for all keys of a request.
func errorOfMany(method string, keys []string, failures []error) error {
	err := keyErrorsOf(keys, failures)
	mayHaveRun := func(err error) bool { return !errors.Is(err, hearsay.ErrNotCalled) }
	if err != nil && !slices.ContainsFunc(failures, mayHaveRun) {
		return methods.NotCalled(method, err)
	}
	return err
}

// keyErrorsOf returns nil unless a key has failed.
func keyErrorsOf(keys []string, failures []error) error {
	all := KeyErrors{}
	for i, err := range failures {
		if err != nil {
			all[keys[i]] = err
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all
}

var (
	errEarlierTimeout = errors.New("another key of the request has timed out")
	errStopped        = inDoubt(errors.New("the node has stopped"))
)

// forEachKey calls do for a number of keys, side by side, and returns the error for each. Once a key has used up its time, no
// further one begins. Otherwise an outage would cost Config.Timeout again and again.
func (m *Map[T]) forEachKey(ctx context.Context, method string, count int, do func(ctx context.Context, i int) error) []error {
	s := m.s
	ctx = context.WithValue(ctx, manyKeys{}, true)
	failures := slices.Repeat([]error{errStopped}, count)
	var taken atomic.Int64
	var hasTimedOut atomic.Bool
	s.inParallel(ctx, min(count, maxKeysInFlight), func() {
		for i := int(taken.Add(1)) - 1; i < count; i = int(taken.Add(1)) - 1 {
			if hasTimedOut.Load() {
				failures[i] = methods.NotCalled(method, errEarlierTimeout)
				continue
			}
			began := s.node.Now()
			failures[i] = do(ctx, i)
			if failures[i] != nil && s.node.Now().Sub(began) > s.config.Timeout/2 {
				hasTimedOut.Store(true)
			}
		}
	})
	return failures
}

// inParallel runs a function in a number of goroutines, and waits for them. The panic of an interceptor goes on in the caller's
// goroutine, where a server can recover from it.
func (s *Service) inParallel(ctx context.Context, count int, work func()) {
	if count == 0 {
		return
	}
	var ended atomic.Int64
	var panicked atomic.Pointer[any]
	done := make(chan struct{})
	for range count {
		s.node.Go(func() {
			defer func() {
				if cause := recover(); cause != nil {
					panicked.Store(&cause)
				}
				if ended.Add(1) == int64(count) {
					close(done)
				}
			}()
			stacks.Grow()
			work()
		})
	}
	// The end of the node also ends the work. A simulated process has no other way to wait for that.
	if err := s.node.WaitSignal(context.WithoutCancel(ctx), done); err != nil && !s.runtime.Simulated() {
		<-done
	}
	if cause := panicked.Load(); cause != nil {
		panic(*cause)
	}
}
