package keyindex

import (
	"encoding/binary"

	"github.com/hearsay-gossip/hearsay/wire"
)

// digest is the sum of the hashes of the entries, which does not depend on the order of the changes.
type digest struct {
	// upTo is the last change that the sum includes.
	upTo uint64
	sum  uint64
}

// hashOf returns what a record adds to the sum. It covers the data, because a crash between writing data and writing its version
// can leave two replicas with different data under one version.
func hashOf(key []byte, r *record) uint64 {
	text := append(make([]byte, 0, 64), key...)
	text = binary.LittleEndian.AppendUint64(text, r.Fence)
	text = binary.LittleEndian.AppendUint64(text, r.Time)
	return mix(wire.Key(string(text)) + r.sum)
}

// subtract takes a record out of the sum, if that includes it.
func (d *digest) subtract(key []byte, r *record) {
	if r.change <= d.upTo {
		d.sum -= hashOf(key, r)
	}
}

// Digest returns a hash of the keys, versions and data of all entries. It only hashes the keys that have changed since its last call.
func (e *Index) Digest() uint64 {
	d := &e.digest
	for at, r := range e.log.liveRecordsAfter(d.upTo) {
		d.sum += hashOf(e.log.key(at), r)
	}
	d.upTo = e.Changes
	return d.sum
}
