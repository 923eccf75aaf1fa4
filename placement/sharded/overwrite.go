package sharded

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/wire"
)

// scope is a set of keys: those whose buckets are in a bitmap. Two replicas exchange only the buckets in which they differ. A nil
// scope has all keys.
type scope []byte

const (
	keysPerBucket = 2
	maxBuckets    = 1 << 16
	// bucketBytes is the size of a bucket's digest.
	bucketBytes = 8
)

func (s scope) has(key string) bool {
	return len(s) == 0 || locks.Bitmap(s).Has(bucketOf(key, 8*len(s)))
}

// bucketOf mixes the hash of a key, because the keys of a shard have similar ones.
func bucketOf(key string, buckets int) int { return int(mix(wire.Key(key)) % uint64(buckets)) }

// mix is the finalizer of SplitMix64.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// buckets returns the digests of as many buckets as suit the entries. Their number is a multiple of 8.
func (e *entries) buckets() []byte {
	return e.bucketDigests(min(len(e.byKey)/keysPerBucket/8*8+8, maxBuckets))
}

func (e *entries) bucketDigests(buckets int) []byte {
	e.digest()
	all := make([]byte, buckets*bucketBytes)
	for key, found := range e.byKey { // the order does not matter
		digest := all[bucketOf(key, buckets)*bucketBytes:]
		binary.LittleEndian.PutUint64(digest, binary.LittleEndian.Uint64(digest)+found.dataHash())
	}
	return all
}

// differences compares the entries with another replica's result of buckets.
func (e *entries) differences(other []byte) scope {
	if len(other) == 0 || len(other)%(8*bucketBytes) != 0 {
		return scope{0xff}
	}
	buckets := len(other) / bucketBytes
	own, differing := e.bucketDigests(buckets), locks.NewBitmap(buckets)
	for i := range buckets {
		if at := i * bucketBytes; !bytes.Equal(own[at:at+bucketBytes], other[at:at+bucketBytes]) {
			differing.Add(i)
		}
	}
	for key, found := range e.byKey { // the order does not matter
		if found.sum == unknownSum {
			differing.Add(bucketOf(key, buckets))
		}
	}
	return scope(differing)
}

// beginOverwrite marks the entries in a scope, so that any version replaces them. They stay until then, so an overwrite that breaks
// off leaves the replica no worse than it was. The caller holds sh.mu.
func (sh *shard) beginOverwrite(s scope) {
	sh.overwritten = map[string]bool{}
	for key := range sh.byKey { // the order does not matter
		if s.has(key) {
			sh.overwritten[key] = true
		}
	}
}

// endOverwrite gives up the overwrite of an earlier session or term. The caller has exclusive access.
func (sh *shard) endOverwrite() {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.scope, sh.overwritten = nil, nil
}

// prune deletes the overwritten entries that nothing has replaced, and what is left of a dropped replica. After a time, it leaves
// the rest. The caller has exclusive access.
func (sh *shard) prune() (isDone bool, err error) {
	sh.mu.Lock()
	for key := range sh.overwritten { // the order does not matter
		if e := sh.remove(key); e != nil {
			if sh.garbage == nil {
				sh.garbage = map[string]*entry{}
			}
			sh.garbage[key] = e
		}
	}
	sh.overwritten = nil
	keys := slices.Sorted(maps.Keys(sh.garbage))
	sh.mu.Unlock()
	for end := sh.s.node.Now().Add(maxBusy); len(keys) > 0 && sh.s.node.Now().Before(end); keys = keys[1:] {
		if err := sh.removeGarbage(keys[0]); err != nil {
			return false, err
		}
	}
	return len(keys) == 0, nil
}
