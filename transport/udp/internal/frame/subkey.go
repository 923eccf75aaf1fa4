package frame

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"hash"
	"slices"
)

// subkeyLabel is the first part of the input from which a subkey is derived. The
// session ID and the name of the cluster follow. So datagrams of another cluster
// do not open, even if both clusters use the same key.
const subkeyLabel = "hearsay udp v1 "

// deriver derives the ciphers of sessions from one key. It is not safe for
// concurrent use.
//
// A subkey is HKDF-Expand of the key (RFC 5869 §2.3). The key is random, so
// Extract is not needed (§3.3). One block of output is enough, which takes one
// HMAC. The HMAC is kept, because creating it costs more than using it.
type deriver struct {
	key     *Key
	mac     hash.Hash
	scratch []byte
}

func newDeriver(key *Key) *deriver {
	return &deriver{key: key, mac: hmac.New(sha256.New, key.Secret[:])}
}

func (d *deriver) cipher(id sessionID, cluster string) cipher.AEAD {
	d.scratch = append(d.scratch[:0], subkeyLabel...)
	d.scratch = append(d.scratch, id[:]...)
	d.scratch = append(d.scratch, cluster...)
	d.scratch = append(d.scratch, 1) // the number of the block
	d.mac.Reset()
	d.mac.Write(d.scratch)
	d.scratch = d.mac.Sum(d.scratch[:0])
	block, err := aes.NewCipher(d.scratch)
	if err != nil {
		panic("BUG: udp: cipher of a subkey: " + err.Error())
	}
	clear(d.scratch)
	aead, err := cipher.NewGCM(block)
	if err != nil {
		panic("BUG: udp: GCM: " + err.Error())
	}
	return aead
}

// derivers holds one deriver for each key of the ring that was needed.
type derivers []*deriver

// get returns the deriver of a key in ring. When it adds one, it removes the
// derivers of keys that have left the ring.
func (ds *derivers) get(key *Key, ring *Ring) *deriver {
	for _, d := range *ds {
		if d.key == key {
			return d
		}
	}
	*ds = slices.DeleteFunc(*ds, func(d *deriver) bool { return !ring.contains(d.key) })
	d := newDeriver(key)
	*ds = append(*ds, d)
	return d
}
