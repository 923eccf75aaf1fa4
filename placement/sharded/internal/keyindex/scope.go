package keyindex

import (
	"bytes"
	"encoding/binary"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file finds the keys in which two replicas differ, without sending all keys. One replica hashes its keys into
// buckets, and sends a digest of each (Buckets). The other compares them with its own (Differences).

// Scope is a set of keys, as a bitmap of their buckets. An empty Scope has all keys.
type Scope []byte

const (
	// keysPerBucket is the average that Buckets aims at.
	keysPerBucket = 2
	// maxBuckets limits the size of the digests in a message.
	maxBuckets  = 1 << 16
	bucketBytes = 8
	// allBuckets is the shortest Scope that is not empty, and has all keys.
	allBuckets = "\xff"
)

// Has reports whether a key is in the scope.
func (s Scope) Has(key string) bool {
	hasAll := len(s) == 0 || string(s) == allBuckets
	return hasAll || locks.Bitmap(s).Has(bucketOf(key, 8*len(s)))
}

// bucketOf returns the bucket of a key. It mixes the key's hash, because that has also chosen the shard, and so is not uniform.
func bucketOf(key string, buckets int) int { return int(mix(wire.Key(key)) % uint64(buckets)) }

// mix is the finalizer of SplitMix64.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// Buckets returns the digests of all buckets, back to back. Their number is a multiple of 8, so that a Scope fills whole bytes.
func (e *Index) Buckets() []byte {
	return e.bucketDigests(min(e.Len()/keysPerBucket/8*8+8, maxBuckets))
}

func (e *Index) bucketDigests(buckets int) []byte {
	all := make([]byte, buckets*bucketBytes)
	for at, r := range e.log.liveRecordsAfter(0) {
		key := e.log.key(at)
		digest := all[bucketOf(string(key), buckets)*bucketBytes:]
		binary.LittleEndian.PutUint64(digest, binary.LittleEndian.Uint64(digest)+hashOf(key, r))
	}
	return all
}

// Differences compares the entries with another replica's result of Buckets. Unreadable keys always count as different, and
// so do all keys if other is empty or malformed.
func (e *Index) Differences(other []byte) Scope {
	if len(other) == 0 || len(other)%(8*bucketBytes) != 0 {
		return Scope(allBuckets)
	}
	buckets := len(other) / bucketBytes
	own, differing := e.bucketDigests(buckets), locks.NewBitmap(buckets)
	for i := range buckets {
		if at := i * bucketBytes; !bytes.Equal(own[at:at+bucketBytes], other[at:at+bucketBytes]) {
			differing.Add(i)
		}
	}
	for at, r := range e.log.liveRecordsAfter(0) {
		if r.sum == UnknownSum {
			differing.Add(bucketOf(string(e.log.key(at)), buckets))
		}
	}
	return Scope(differing)
}
