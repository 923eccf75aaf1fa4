package sharded

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file serves the pages of a listing (map_merge.go), which are sorted by key. Each page is one request to the leaseholder of a
// shard, and includes the further shards that this member serves. In place of a key, that request has the number of the first shard
// in decimal.

const (
	// pageKeys limits the keys that one page covers, deleted ones included.
	pageKeys = 1024
	// maxScannedShards limits the shards of one page.
	maxScannedShards = 256
	// pageBytes limits the records of a page. The rest of a call is for MapPage.Next and MapPage.MoreShards.
	pageBytes = fragmentBytes - maxMapKeyBytes - 3*maxScannedShards - 16
)

// pageLimits bound the decoding of a page, or of a frame of an export.
var pageLimits = wire.Limits{Memory: 8 * fragmentBytes, Items: pageKeys + maxScannedShards}

// scannedShard returns the shard that the key of a scan names, or nil.
func (s *Service) scannedShard(key string) *shard {
	number, err := strconv.Atoi(key)
	if err != nil || number < 0 || number >= len(s.all) {
		return nil
	}
	return s.all[number]
}

func (s *Service) errOtherShards(count uint32) error {
	return fmt.Errorf("%s has %d shards, not %d: use the same Placement.Shards on all members", s.node.ID(), len(s.all), count)
}

func (h mapHandlers) scan(ctx context.Context, key string, request []byte) ([]byte, error) {
	var scan shardedv1.MapScan
	if err := scan.Unmarshal(request); err != nil {
		return nil, err
	}
	sh := h.s.scannedShard(key)
	if sh == nil || int(scan.Shards) != len(h.s.all) {
		return nil, h.s.errOtherShards(scan.Shards)
	}
	keys, page := nextKeys{span: span{string(scan.From), string(scan.To)}}, &shardedv1.MapPage{}
	if err := keys.add(sh, keys.from); err != nil {
		return nil, retryableError{err}
	}
	for _, number := range scan.MoreShards[:min(len(scan.MoreShards), maxScannedShards-1)] {
		if number < scan.Shards && keys.add(h.s.all[number], keys.from) == nil {
			page.MoreShards = append(page.MoreShards, number)
		}
	}
	if err := h.fillPage(ctx, page, &keys, &scan); err != nil {
		return nil, err
	}
	return page.AppendTo(make([]byte, 0, page.Size())), nil
}

// nextKeys merges the keys of some shards. It includes deleted keys, because a scan may only leave a key out once its deletion is
// confirmed.
type nextKeys struct {
	span
	// least has the next key of each shard that has one, in descending order.
	least []string
}

// add takes the least key of a shard from one on. It fails unless this member serves the shard.
func (n *nextKeys) add(sh *shard, from string) error {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if err := sh.checkListing(from); err != nil {
		return err
	}
	if keys := sh.LeastKeys(from, 1); len(keys) > 0 && !n.isBeyond(keys[0]) {
		at, _ := slices.BinarySearchFunc(n.least, keys[0], func(a, b string) int { return strings.Compare(b, a) })
		n.least = slices.Insert(n.least, at, keys[0])
	}
	return nil
}

// checkListing returns an error unless the index has all keys of the shard. The caller holds sh.mu.
func (sh *shard) checkListing(from string) error {
	if _, err := sh.checkAdmission(&operation{key: from}); err != nil {
		return err
	}
	if sh.tenure.lacksKeys() {
		return refusef("%s lacks some keys of shard %d: run hearsay doctor", sh.s.node.ID(), sh.number)
	}
	return nil
}

// fillPage reads keys until the page is full or has taken long.
func (h mapHandlers) fillPage(ctx context.Context, page *shardedv1.MapPage, keys *nextKeys, scan *shardedv1.MapScan) error {
	size, end := 0, h.s.node.Now().Add(h.s.config.Timeout/20)
	for covered := 0; len(keys.least) > 0; covered++ {
		last := len(keys.least) - 1
		key := keys.least[last]
		hasEnough := scan.Limit > 0 && len(page.Records) >= int(scan.Limit) || scan.Bytes > 0 && size >= int(scan.Bytes)
		if covered > 0 && (hasEnough || covered == pageKeys || h.s.node.Now().After(end)) {
			page.Next = []byte(key)
			return nil
		}
		record, err := h.readRecord(ctx, key)
		if err != nil {
			return err
		}
		if record != nil {
			size += 1 + wire.SizeBytes(record.Size())
			if size > pageBytes && covered > 0 {
				page.Next = []byte(key)
				return nil
			}
			page.Records = append(page.Records, *record)
		}
		keys.least = keys.least[:last]
		if err := keys.add(h.s.shardOf(key), successor(key)); err != nil {
			return retryableError{err}
		}
	}
	return nil
}

// readRecord reads a key as Get does, so it waits until the last write is confirmed. It returns nil if there is no value.
// Damage seldom hits one value alone, so after an error it checks the next keys of the shard.
func (h mapHandlers) readRecord(ctx context.Context, key string) (record *shardedv1.MapRecord, err error) {
	read := &operation{key: key}
	read.run = func(uint64) (replaces bool) {
		record, err = h.storedRecord(key)
		read.hasHandlerError = err != nil
		if read.hasHandlerError {
			sh := h.s.shardOf(key)
			sh.mu.Lock()
			next := sh.LeastKeys(successor(key), pageKeys)
			sh.mu.Unlock()
			sh.checkValues(next)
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
	return &shardedv1.MapRecord{Key: []byte(key), Message: bytes.Clone(v.Message), Expires: v.Expires, Version: h.versionOf(key)}, nil
}
