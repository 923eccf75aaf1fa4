package sharded

import (
	"crypto/ecdh"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"

	"github.com/hearsay-gossip/hearsay"
)

// identity has the secrets with which a service proves who it is.
//
// A member publishes a public key and a salt with its placement, so they are as authentic as the gossip. For each
// direction, two processes derive a token from their shared X25519 secret and the salt of the receiver. Whoever has that token
// is in the cluster, because only members and observers see the salt: the admin API leaves it out. A token is good for one
// sender, one receiver and one placement. The calls of peer_calls.go carry it.
type identity struct {
	// private lives as long as the service.
	private   *ecdh.PrivateKey
	publicKey []byte
	// salt is random.
	salt []byte
	// store is the random ID of this member's data. A DurableStore keeps it over restarts.
	store uint64
	// firstNumber is the random start of Service.newNumber.
	firstNumber uint64

	// mu protects incoming.
	mu sync.Mutex
	// incoming caches the keys of the senders that have authenticated themselves, by their public key.
	incoming map[string]*pairKeys
}

// pairKeys has the secrets of one direction between two processes.
type pairKeys struct {
	// token is the secret that each call carries.
	token []byte
	// instance is the suffix of the receiver's method names, so that a call cannot reach a later process.
	instance string
}

const (
	// secretBytes is the length of a salt and of a token.
	secretBytes = 16
	// maxIncoming limits identity.incoming, which has a key for each restart of another member.
	maxIncoming = 4096
)

// newIdentity draws the secrets from the node's random source, which is reproducible in a simulation.
func newIdentity(node hearsay.AnyNode) (*identity, error) {
	seed := make([]byte, 32+secretBytes+16)
	random := hearsay.RuntimeOf(node).Rand()
	for at := 0; at < len(seed); at += 8 {
		binary.LittleEndian.PutUint64(seed[at:], random.Uint64())
	}
	private, err := ecdh.X25519().NewPrivateKey(seed[:32])
	if err != nil {
		return nil, fmt.Errorf("sharded: members prove their identity with X25519: %w: run the program with GODEBUG=fips140=on", err)
	}
	numbers := seed[32+secretBytes:]
	return &identity{
		private: private, publicKey: private.PublicKey().Bytes(), salt: seed[32:][:secretBytes], incoming: map[string]*pairKeys{},
		store: binary.LittleEndian.Uint64(numbers), firstNumber: binary.LittleEndian.Uint64(numbers[8:]) >> 1,
	}, nil
}

// instanceOf returns a name for the process with a public key.
func instanceOf(publicKey []byte) string {
	return hex.EncodeToString(publicKey[:min(len(publicKey), 8)])
}

// derive returns the keys of one direction. other is the public key of the remote process. receiver and salt are the public
// key and the salt of the receiving process, which may be this one.
func (i *identity) derive(other, receiver, salt []byte) (*pairKeys, error) {
	public, err := ecdh.X25519().NewPublicKey(other)
	if err != nil {
		return nil, err
	}
	secret, err := i.private.ECDH(public)
	if err != nil {
		return nil, err
	}
	root := macOf(salt, secret, receiver)
	return &pairKeys{macOf(root, []byte("call"))[:secretBytes], instanceOf(receiver)}, nil
}

// to returns the keys for messages to a member. There are none for a member that is too old, so nothing is sent to it.
func (i *identity) to(m *member) (*pairKeys, error) {
	if m.isTooOld {
		return nil, m.refuseAsOld()
	}
	if keys := m.process.keys.Load(); keys != nil {
		return keys, nil
	}
	keys, err := i.derive(m.advert.PublicKey, m.advert.PublicKey, m.advert.Salt)
	if err != nil {
		return nil, refusef("%s publishes no valid key: %v", m.ID, err)
	}
	m.process.keys.Store(keys)
	return keys, nil
}

var errUnproven = errors.New("the sender has not proven that it belongs to this cluster, or addressed a different process")

// checkToken returns an error unless a token comes from the process with a public key. Only keys that pass are cached.
func (i *identity) checkToken(publicKey, token []byte) error {
	i.mu.Lock()
	keys, isKnown := i.incoming[string(publicKey)]
	i.mu.Unlock()
	if !isKnown {
		keys, _ = i.derive(publicKey, i.publicKey, i.salt)
	}
	if keys == nil || subtle.ConstantTimeCompare(keys.token, token) != 1 {
		return errUnproven
	}
	if !isKnown {
		i.mu.Lock()
		defer i.mu.Unlock()
		if len(i.incoming) >= maxIncoming {
			clear(i.incoming)
		}
		i.incoming[string(publicKey)] = keys
	}
	return nil
}

// macOf returns the HMAC-SHA256 of some parts, each with its length.
func macOf(key []byte, parts ...[]byte) []byte {
	mac := hmac.New(sha256.New, key)
	var length [8]byte
	for _, part := range parts {
		binary.LittleEndian.PutUint64(length[:], uint64(len(part)))
		mac.Write(length[:])
		mac.Write(part)
	}
	return mac.Sum(nil)
}
