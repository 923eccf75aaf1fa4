package keyindex

import (
	"encoding/binary"

	"github.com/hearsay-gossip/hearsay/wire"
)

// digests has sums of hashes of the entries. A sum does not depend on the order of the changes.
type digests struct {
	// upTo is the last change that the sums include.
	upTo uint64
	// versions covers the keys and their versions, and data also covers their data.
	versions, data uint64
}

// hashesOf returns what a record adds to the two sums.
func hashesOf(key []byte, r *record) (version, data uint64) {
	text := append(make([]byte, 0, 64), key...)
	text = binary.LittleEndian.AppendUint64(text, r.Fence)
	text = binary.LittleEndian.AppendUint64(text, r.Time)
	version = wire.Key(string(text))
	return version, mix(version + r.sum)
}

// subtract takes a record out of the sums, if they include it.
func (d *digests) subtract(key []byte, r *record) {
	if r.change <= d.upTo {
		version, data := hashesOf(key, r)
		d.versions -= version
		d.data -= data
	}
}

// Digest returns a hash of the keys and versions of all entries. It only hashes the keys that have changed since its last call.
func (e *Index) Digest() uint64 {
	d := &e.digests
	for at, r := range e.log.liveRecordsAfter(d.upTo) {
		version, data := hashesOf(e.log.key(at), r)
		d.versions += version
		d.data += data
	}
	d.upTo = e.Changes
	return d.versions
}

// DataDigest is like Digest, but also covers the data. A crash between writing data and writing its version can leave two
// replicas with different data under one version.
func (e *Index) DataDigest() uint64 {
	e.Digest()
	return e.digests.data
}
