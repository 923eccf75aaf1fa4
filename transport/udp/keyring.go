package udp

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/frame"
)

// MaxKeys is the largest number of keys in a Keyring. A rotation needs two keys.
const MaxKeys = 8

// Errors of a Keyring. If a method returns one of them, the Keyring is unchanged.
var (
	// ErrKeyringFull means that the keyring would have more than MaxKeys keys.
	ErrKeyringFull = errors.New("udp: the keyring is full: remove a key that no member uses as its primary key")
	// ErrUnknownKey means that the keyring has no key with the given ID.
	ErrUnknownKey = errors.New("udp: no such key in the keyring")
	// ErrKeyInUse means that the primary key cannot be removed.
	ErrKeyInUse = errors.New("udp: this is the primary key: call Use with another key before you remove it")
)

// Keyring holds the keys of a cluster. The primary key seals every datagram that a
// node sends. All keys open datagrams that the node receives.
//
// To replace a key without losing a datagram, take three steps. Complete each step
// on every node before you begin the next:
//
//  1. Add the new key.
//  2. Use the new key.
//  3. Remove the old key.
//
// All methods are safe for concurrent use, also while transports use the Keyring.
// Several transports may share one Keyring. Create a Keyring with NewKeyring.
type Keyring struct {
	mu      sync.Mutex // held while current is replaced
	current atomic.Pointer[frame.Ring]
}

// NewKeyring returns a Keyring with a primary key and other keys.
func NewKeyring(primary Key, others ...Key) (*Keyring, error) {
	k := new(Keyring)
	if err := k.Replace(primary, others...); err != nil {
		return nil, err
	}
	return k, nil
}

// Replace replaces all keys in one step. It returns an error if a key is not
// random or if there are more than MaxKeys.
func (k *Keyring) Replace(primary Key, others ...Key) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	next := new(frame.Ring)
	for _, key := range append([]Key{primary}, others...) {
		if err := key.validate(); err != nil {
			return fmt.Errorf("udp: %v %w", key, err)
		}
		if next.Find(key.ID()) == nil {
			next.Keys = append(next.Keys, k.find(key))
		}
	}
	if len(next.Keys) > MaxKeys {
		return ErrKeyringFull
	}
	k.current.Store(next)
	return nil
}

// Add adds a key that opens received datagrams, and returns its ID. If the keyring
// has the key already, Add changes nothing.
func (k *Keyring) Add(key Key) (KeyID, error) {
	if err := key.validate(); err != nil {
		return KeyID{}, fmt.Errorf("udp: %v %w", key, err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	ring := k.current.Load()
	id := key.ID()
	switch {
	case ring.Find(id) != nil:
		return id, nil
	case len(ring.Keys) == MaxKeys:
		return KeyID{}, ErrKeyringFull
	}
	k.current.Store(&frame.Ring{Keys: append(slices.Clone(ring.Keys), k.find(key))})
	return id, nil
}

// Use makes a key of the keyring the primary key. Call it when every member has the
// key.
func (k *Keyring) Use(id KeyID) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	ring := k.current.Load()
	primary := ring.Find(id)
	if primary == nil {
		return fmt.Errorf("%w: %v", ErrUnknownKey, id)
	}
	others := slices.DeleteFunc(slices.Clone(ring.Keys), func(key *frame.Key) bool { return key == primary })
	k.current.Store(&frame.Ring{Keys: slices.Insert(others, 0, primary)})
	return nil
}

// Remove removes a key. The node then drops datagrams that are sealed with it. Call
// it when every member has another primary key. The primary key cannot be removed.
func (k *Keyring) Remove(id KeyID) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	ring := k.current.Load()
	at := slices.IndexFunc(ring.Keys, func(key *frame.Key) bool { return key.ID == id })
	switch at {
	case -1:
		return fmt.Errorf("%w: %v", ErrUnknownKey, id)
	case 0:
		return fmt.Errorf("%w: %v", ErrKeyInUse, id)
	}
	k.current.Store(&frame.Ring{Keys: slices.Delete(slices.Clone(ring.Keys), at, at+1)})
	return nil
}

// Primary returns the ID of the primary key.
func (k *Keyring) Primary() KeyID { return k.current.Load().Keys[0].ID }

// IDs returns the IDs of all keys, the primary key first.
func (k *Keyring) IDs() []KeyID {
	ring := k.current.Load()
	ids := make([]KeyID, len(ring.Keys))
	for i, key := range ring.Keys {
		ids[i] = key.ID
	}
	return ids
}

// String returns the IDs of all keys, the primary key first.
func (k *Keyring) String() string { return fmt.Sprint(k.IDs()) }

// describe describes the keys, the primary key first. k may be nil. With encrypts, the
// primary key encrypts sent datagrams.
func (k *Keyring) describe(encrypts bool) []transport.Key {
	if k == nil {
		return nil
	}
	ids := k.IDs()
	all := make([]transport.Key, len(ids))
	for i, id := range ids {
		all[i] = transport.Key{Network: NetworkName, Fingerprint: id.String(), Use: transport.KeyDecrypts}
	}
	if encrypts {
		all[0].Use = transport.KeyEncrypts
	}
	return all
}

// isEmpty reports whether k is the zero Keyring, which has no keys.
func (k *Keyring) isEmpty() bool { return k.current.Load() == nil }

// find returns the pointer that the current ring has for key, or a new one. The
// pointer identifies the ciphers that were derived from the key. k.mu is held.
func (k *Keyring) find(key Key) *frame.Key {
	if ring := k.current.Load(); ring != nil {
		for _, existing := range ring.Keys {
			if existing.Secret == key {
				return existing
			}
		}
	}
	return &frame.Key{Secret: key, ID: key.ID()}
}
