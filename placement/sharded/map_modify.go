package sharded

import (
	"context"
	"errors"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// This file has the loop around the conditional writes of map_version.go. It runs at the caller alone, so other members need not
// know its function.

// firstConflictPause limits the random pause after the first conflict. The limit doubles with each further one.
const firstConflictPause = 2 * time.Millisecond

// errReadAgain makes Modify begin again, as after a conflict. It is the error of a Claim whose own write has had one.
var errReadAgain = errors.New("sharded: the key has changed: the function of Modify must return the error of Claim")

// attempt is what one run of Modify's function shares with [Unique.Claim].
type attempt[T any] struct {
	of *Map[T]
	// condition is the version that the write needs. It differs from Item.Version if the key has a placeholder.
	condition Version
	// lost is the time that earlier attempts have taken.
	lost time.Duration
	// claims has the text that Claim has granted for each unique field, or "" after a refusal.
	claims map[*Unique[T]]string
}

// Modify reads a key, lets a function change the item, and writes the result unless the key has been written meanwhile. In that
// case it begins again after a random pause, so change can run several times. If conflicts last for Config.Timeout, the error is
// ErrConflict.
//
// item.Value is nil if the key does not exist, and setting it to nil deletes the key. If item.TTL is left alone, so is the expiry. If
// change returns an error, Modify writes nothing, and returns that error. Otherwise a key with a value gets a new version, even if
// change has left it as it was. Conditional writes that began earlier then fail.
//
// Unlike an [Update], change runs on this member. It may wait and use any map, and a new one can be deployed in one release. But
// Modify needs two round trips, and is slow for a key that many write at once. See [Map.PutIf] for the other errors.
func (m *Map[T]) Modify(ctx context.Context, key string, change func(item *Item[T]) error) error {
	s := m.s
	began := s.node.Now()
	var lost time.Duration
	for limit := firstConflictPause; ; limit = min(2*limit, maxRequestRetryInterval) {
		item, stored, err := m.readItem(ctx, key)
		if err != nil {
			return err
		}
		item.attempt = &attempt[T]{of: m, condition: Version(stored.Version), lost: lost}
		before := item
		switch err = change(&item); {
		case err == nil:
			err = m.writeBack(ctx, before, item, stored.Expires)
		case errors.Is(err, errReadAgain):
			err = ErrConflict
		default:
			return err // even ErrConflict, which is then about another key
		}
		lost = s.node.Now().Sub(began)
		if err != ErrConflict || lost >= s.config.Timeout {
			return err
		}
		if err := s.pause(ctx, time.Duration(s.runtime.Rand().Int64N(int64(limit))), nil); err != nil {
			return methods.NotCalled(putIfMethod, err)
		}
	}
}

// writeBack writes an item on the condition that its key is still as it was read. expires is the MapValue.Expires of that read.
func (m *Map[T]) writeBack(ctx context.Context, before, after Item[T], expires uint64) error {
	if after.Value == nil {
		if before.Value == nil {
			return nil
		}
		return m.DeleteIf(ctx, before.Key, before.Version)
	}
	for unique, text := range before.attempt.claims {
		if unique.field(after.Value) != text {
			return errors.New("sharded: a unique field has an unclaimed text: call Claim once it has its new value, and return any error")
		}
	}
	put := shardedv1.MapPut{TTL: int64(after.TTL), IfVersion: uint64(before.attempt.condition)}
	if after.TTL == before.TTL {
		put.TTL, put.Expires = 0, expires // the TTL would begin anew, and so grow by the time since the read
	}
	response, err := m.write(ctx, putIfMethod, before.Key, after.Value, put)
	_, err = versionWritten(putIfMethod, response, err)
	return err
}
