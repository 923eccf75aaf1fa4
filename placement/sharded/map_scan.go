package sharded

import (
	"bytes"
	"context"
	"fmt"
	"strconv"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file serves the pages of a shard, which are sorted by key. Each page is one request to the shard's leaseholder. In place of a
// key, that request has the number of the shard in decimal. Its position is a key, so any leaseholder can continue.

const (
	// pageKeys limits the keys that one page covers, deleted ones included.
	pageKeys = 1024
	// pageBytes limits the records of a page. The rest of a call is for MapPage.Next, the key at which the next page begins.
	pageBytes = fragmentBytes - maxMapKeyBytes - 16
)

// pageLimits bound the decoding of a page, or of a frame of an export.
var pageLimits = wire.Limits{Memory: 8 * fragmentBytes, Items: pageKeys}

// scannedShard returns the shard that the key of a scan names, or nil.
func (s *Service) scannedShard(key string) *shard {
	number, err := strconv.Atoi(key)
	if err != nil || number < 0 || number >= len(s.all) {
		return nil
	}
	return s.all[number]
}

func (h mapHandlers) scan(ctx context.Context, key string, request []byte) ([]byte, error) {
	var scan shardedv1.MapScan
	if err := scan.Unmarshal(request); err != nil {
		return nil, err
	}
	sh := h.s.scannedShard(key)
	if sh == nil || int(scan.Shards) != len(h.s.all) {
		return nil, fmt.Errorf("%s has %d shards, not %d: use the same Placement.Shards on all members",
			h.s.node.ID(), len(h.s.all), scan.Shards)
	}
	keys, err := sh.keysFrom(string(scan.From))
	if err != nil {
		return nil, retryableError{err}
	}
	page, err := h.readPage(ctx, keys)
	if err != nil {
		return nil, err
	}
	return page.AppendTo(nil), nil
}

// keysFrom returns the keys of a page and the first of the next, if this member serves the shard. It includes deleted
// keys, because the scan may only leave a key out once its deletion is confirmed.
func (sh *shard) keysFrom(from string) ([]string, error) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if _, err := sh.checkAdmission(&operation{key: from}); err != nil {
		return nil, err
	}
	if sh.tenure.lacksKeys() {
		return nil, refusef("%s lacks some keys of shard %d: run hearsay doctor", sh.s.node.ID(), sh.number)
	}
	return sh.LeastKeys(from, pageKeys+1), nil
}

// readPage reads keys until the page is full or has taken long.
func (h mapHandlers) readPage(ctx context.Context, keys []string) (*shardedv1.MapPage, error) {
	page, size := &shardedv1.MapPage{}, 0
	end := h.s.node.Now().Add(h.s.config.Timeout / 20)
	for i, key := range keys {
		record, err := h.readRecord(ctx, key, keys[i+1:])
		if err != nil {
			return nil, err
		}
		if record != nil {
			size += 1 + wire.SizeBytes(record.Size())
		}
		isFull := i == pageKeys || size > pageBytes || h.s.node.Now().After(end)
		if isFull && i > 0 {
			page.Next = []byte(key)
			break
		}
		if record != nil {
			page.Records = append(page.Records, *record)
		}
	}
	return page, nil
}

// readRecord reads a key as Get does, so it waits until the last write is confirmed. It returns nil if there is no value.
// Damage seldom hits one value alone, so after an error it checks the next keys of the page.
func (h mapHandlers) readRecord(ctx context.Context, key string, next []string) (record *shardedv1.MapRecord, err error) {
	read := &operation{key: key}
	read.run = func(uint64) (replaces bool) {
		record, err = h.storedRecord(key)
		read.hasHandlerError = err != nil
		if read.hasHandlerError {
			h.s.shardOf(key).checkValues(next)
		}
		return false
	}
	if refused := h.s.execute(ctx, read); refused != nil {
		return nil, retryableError{refused}
	}
	return record, err
}

func (h mapHandlers) storedRecord(key string) (*shardedv1.MapRecord, error) {
	saved, err := h.read(key)
	if saved == nil {
		return nil, err
	}
	v, err := decodeValue(saved)
	if err != nil {
		return nil, fmt.Errorf("key %.200q: %w", key, err)
	}
	return &shardedv1.MapRecord{Key: []byte(key), Message: bytes.Clone(v.Message), Expires: v.Expires}, nil
}
