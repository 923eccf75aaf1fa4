package sharded

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// This file has the conditional writes of a Map, on both sides. They have methods of their own, because a member of release 0.6
// would ignore a further field of a put, and write in any case.

// Version identifies one write of a key of a [Map]. It is the same on all members, and survives failovers and restarts. Versions
// have no order. The version of a key that does not exist is 0.
type Version uint64

// String returns the version in hexadecimal, as the command and the admin API have it.
func (v Version) String() string { return strconv.FormatUint(uint64(v), 16) }

// ErrConflict is the error of [Map.PutIf] and [Map.DeleteIf] if the key has another version, and of [Map.Modify] if
// that happens in all its attempts. The write has had no effect.
var ErrConflict = errors.New("sharded: the key has another version")

// GetItem is [Map.Get] with the key's TTL and version. With ErrNotFound, the item has the version 0, so it suits [Map.PutIf] too.
func (m *Map[T]) GetItem(ctx context.Context, key string) (Item[T], error) {
	item, _, err := m.readItem(ctx, key)
	if err == nil && item.Value == nil {
		return item, ErrNotFound
	}
	return item, err
}

// readItem returns an item, which has no value if the key does not exist, and what the leaseholder has stored.
func (m *Map[T]) readItem(ctx context.Context, key string) (Item[T], shardedv1.MapValue, error) {
	stored, record, err := getStored(ctx, m.call, key)
	switch {
	case err != nil:
		return Item[T]{}, stored, err
	case record == nil:
		return Item[T]{Key: key}, stored, nil
	case record.Version == 0:
		return Item[T]{}, stored, errNoVersions(getMethod)
	}
	item, err := m.itemOf(record)
	if err != nil {
		return item, stored, fmt.Errorf("sharded: %w", err)
	}
	return item, stored, nil
}

// withVersion is the request of a get whose response is to have MapValue.Version, even that of a placeholder.
const withVersion = "v"

// getStored returns what the leaseholder has for a key, and the same as a record. The record is nil if the key does not exist.
func getStored(ctx context.Context, send mapSender, key string) (v shardedv1.MapValue, _ *shardedv1.MapRecord, _ error) {
	saved, err := send(ctx, getMethod, key, []byte(withVersion))
	if err != nil || len(saved) == 0 {
		return v, nil, err
	}
	v, err = decodeValue(saved)
	if err != nil {
		return v, nil, fmt.Errorf("sharded: key %.200q: %w", key, err)
	}
	if v.IsPlaceholder {
		return v, nil, nil
	}
	return v, &shardedv1.MapRecord{Key: []byte(key), Message: v.Message, Expires: v.Expires, Version: v.Version}, nil
}

// PutIf is like [Map.Put], but writes only if the key still has a version, or with 0 if it does not exist. It returns the new version.
// Otherwise the error is ErrConflict: read the key again, and decide anew, as [Map.Modify] does. After a failover, that can also
// happen although the key has the same value and nobody has written it.
//
// If the response is lost, PutIf is retried, and knows its own write. If it cannot tell, as when the key has been written again
// meanwhile, the error matches ErrUnconfirmed.
func (m *Map[T]) PutIf(ctx context.Context, key string, value *T, ttl time.Duration, version Version) (Version, error) {
	response, err := m.write(ctx, putIfMethod, key, value, shardedv1.MapPut{TTL: int64(ttl), IfVersion: uint64(version)})
	return versionWritten(putIfMethod, response, err)
}

// DeleteIf is like [Map.Delete], with the condition and the errors of [Map.PutIf].
func (m *Map[T]) DeleteIf(ctx context.Context, key string, version Version) error {
	_, err := writeIf(ctx, m.call, deleteIfMethod, key, &shardedv1.MapPut{IfVersion: uint64(version)})
	return err
}

func writeIf(ctx context.Context, send mapSender, method, key string, put *shardedv1.MapPut) (Version, error) {
	response, err := send(ctx, method, key, put.AppendTo(nil))
	return versionWritten(method, response, err)
}

// versionWritten interprets the result of a conditional method.
func versionWritten(method string, response []byte, err error) (Version, error) {
	if errors.Is(err, hearsay.ErrNoHandler) {
		return 0, errNoVersions(method)
	} else if err != nil {
		return 0, err
	}
	var written shardedv1.MapWritten
	if err := written.Unmarshal(response); err != nil {
		return 0, fmt.Errorf("%w: the response is unreadable: %v", ErrUnconfirmed, err)
	}
	if written.HasConflict {
		return 0, ErrConflict
	}
	return Version(written.Version), nil
}

func errNoVersions(method string) error {
	return methods.NotCalled(method, fmt.Errorf("%w: %w", hearsay.ErrNoHandler, mapcalls.ErrTooOld))
}

// versionOf returns the Version of a key. The caller has access to the shard.
func (h mapHandlers) versionOf(key string) uint64 {
	sh := h.s.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.Get(key).Tag()
}

// meetsCondition reports whether a key has the version that a write needs. A placeholder counts as 0 too, except for another placeholder:
// writers of one new key must share it, or each would undo the other's attempts.
func (h mapHandlers) meetsCondition(key string, put *shardedv1.MapPut) (bool, error) {
	isSame := h.versionOf(key) == put.IfVersion
	if isSame || put.IfVersion != 0 || put.IsPlaceholder {
		return isSame, nil
	}
	saved, err := h.read(key)
	return saved == nil, err
}

// onCondition returns a handler that runs another only if the key has the version in its MapPut.
func (h mapHandlers) onCondition(write func(context.Context, string, []byte) ([]byte, error)) keyHandler {
	handle := func(ctx context.Context, key string, request []byte) ([]byte, error) {
		var put shardedv1.MapPut
		_, rest := cutMessage(request)
		if err := put.Unmarshal(rest); err != nil {
			return nil, err
		}
		if isMet, err := h.meetsCondition(key, &put); err != nil {
			return nil, err
		} else if !isMet {
			return (&shardedv1.MapWritten{HasConflict: true}).AppendTo(nil), nil
		}
		return write(ctx, key, request)
	}
	return keyHandler{handle: handle, isAtomic: true, isConditional: true, tellsVersion: true}
}

// tellVersion is operation.done for a handler with tellsVersion.
func (k *keyRequest) tellVersion(version uint64) {
	if k.hasMetCondition {
		k.response.Response = (&shardedv1.MapWritten{Version: version}).AppendTo(nil)
	}
}
