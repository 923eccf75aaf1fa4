//go:build linux

package main

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"syscall"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/diskstore"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file writes keys straight into the stores of a stopped map, in a fraction of the time of as many puts. It repeats the
// stored formats MapValue and KeyNote, whose code is internal to package sharded.

const (
	// seedBatchBytes is the size of the values in a commit that fills a store.
	seedBatchBytes = 512 << 10
	// overwriteBatch is the number of keys in a commit that overwrites, as with that many clients.
	overwriteBatch = 64
)

func (c *cluster) storeDir(name string) string { return filepath.Join(c.dir, name, storeName) }

func withStore(dir string, use func(*diskstore.Store) error) error {
	store, err := diskstore.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(use(store), store.Close())
}

// seed stops all members, and adds the dataset to the store of the first, shard by shard.
func (c *cluster) seed(ctx context.Context) error {
	c.killAll()
	var byShard [shards][]int
	for number := range c.keys {
		shard := placement.ShardOf([]byte(keyOf(number)), shards)
		byShard[shard] = append(byShard[shard], number)
	}
	return withStore(c.storeDir(memberName(0)), func(store *diskstore.Store) error {
		for numbers := range slices.Chunk(slices.Concat(byShard[:]...), seedBatchBytes/c.bytes) {
			if err := c.commit(ctx, store, numbers); err != nil {
				return err
			}
		}
		return nil
	})
}

// overwrite gives new values to a number of random keys.
func (d dataset) overwrite(ctx context.Context, store *diskstore.Store, count int) error {
	for ; count > 0; count -= overwriteBatch {
		numbers := make([]int, min(count, overwriteBatch))
		for i := range numbers {
			numbers[i] = rand.IntN(d.keys)
		}
		if err := d.commit(ctx, store, numbers); err != nil {
			return err
		}
	}
	return nil
}

// commit writes new values for the keys with some numbers, as a member does.
func (d dataset) commit(ctx context.Context, store *diskstore.Store, numbers []int) error {
	batch := sharded.Batch{Data: make(map[string][]byte, len(numbers)), Notes: make(map[string][]byte, len(numbers))}
	for _, number := range numbers {
		key := keyOf(number)
		value, note := d.newRecord()
		batch.Data[key] = value
		batch.Notes["k"+key] = note
		if err := store.Load(key, value); err != nil {
			return err
		}
	}
	return errors.Join(store.Commit(batch), ctx.Err())
}

// newRecord returns a random value and its note, as if it was written between an hour and a day ago.
func (d dataset) newRecord() (value, note []byte) {
	const valueFormat, firstFence = 1, 1
	var expires uint64
	if !d.expires.IsZero() {
		expires = uint64(d.expires.UnixMicro())
	}
	value = protowire.AppendTag([]byte{valueFormat}, 1, protowire.BytesType)
	value = protowire.AppendBytes(value, (&wire.BytesValue{Value: randomValue(d.bytes)}).AppendTo(nil))
	value = appendNumber(value, 2, expires)

	sum := sha256.Sum256(value)
	written := time.Now().Add(-time.Hour - rand.N(23*time.Hour))
	note = appendNumber(make([]byte, 0, 48), 1, firstFence)
	note = appendNumber(note, 2, uint64(written.UnixMicro()))
	note = protowire.AppendFixed64(protowire.AppendTag(note, 3, protowire.Fixed64Type), binary.LittleEndian.Uint64(sum[:]))
	note = appendNumber(note, 4, uint64(keyBytes+len(value)))
	return value, appendNumber(note, 5, expires)
}

func appendNumber(b []byte, field protowire.Number, value uint64) []byte {
	if value == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), value)
}

// copySeeded gives the other members a copy of the first one's store.
func (c *cluster) copySeeded() error {
	for number := 1; number < replicas; number++ {
		if err := replaceStore(c.storeDir(memberName(number)), c.storeDir(memberName(0))); err != nil {
			return err
		}
	}
	syscall.Sync() // or the members' first syncs would wait for the copies
	debug.FreeOSMemory()
	return nil
}

// replaceStore replaces a store with a copy of another. It keeps the notes, which have the identity of the member.
func replaceStore(dir, source string) error {
	var own sharded.Batch
	err := withStore(dir, func(store *diskstore.Store) (err error) {
		own.Notes, err = store.Notes()
		return err
	})
	if err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(source))); err != nil {
		return err
	}
	return withStore(dir, func(store *diskstore.Store) error { return store.Commit(own) })
}
