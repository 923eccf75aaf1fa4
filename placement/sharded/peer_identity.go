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
}

// pairKeys has the secrets that this process shares with another one.
type pairKeys struct {
	// sent is the token of each call to that process, and expected the token of its calls.
	sent, expected []byte
	// instance is the suffix of its method names, so that a call cannot reach a later process.
	instance string
}

// secretBytes is the length of a salt and of a token.
const secretBytes = 16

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
		private: private, publicKey: private.PublicKey().Bytes(), salt: seed[32:][:secretBytes],
		store: binary.LittleEndian.Uint64(numbers), firstNumber: binary.LittleEndian.Uint64(numbers[8:]) >> 1,
	}, nil
}

// instanceOf returns a name for the process with a public key.
func instanceOf(publicKey []byte) string {
	return hex.EncodeToString(publicKey[:min(len(publicKey), 8)])
}

// derive returns the keys for the process with an advert.
func (i *identity) derive(other *advert) (*pairKeys, error) {
	public, err := ecdh.X25519().NewPublicKey(other.PublicKey)
	if err != nil {
		return nil, err
	}
	secret, err := i.private.ECDH(public)
	if err != nil {
		return nil, err
	}
	tokenFor := func(receiver, salt []byte) []byte {
		return macOf(macOf(salt, secret, receiver), []byte("call"))[:secretBytes]
	}
	return &pairKeys{tokenFor(other.PublicKey, other.Salt), tokenFor(i.publicKey, i.salt), instanceOf(other.PublicKey)}, nil
}

// with returns the keys for a member. There are none for a member that is too old, so no message goes to it or comes from it.
func (i *identity) with(m *member) (*pairKeys, error) {
	if m.isTooOld {
		return nil, m.refuseAsOld()
	}
	if keys := m.process.keys.Load(); keys != nil {
		return keys, nil
	}
	keys, err := i.derive(m.advert)
	if err != nil {
		return nil, refusef("%s publishes no valid key: %v", m.ID, err)
	}
	m.process.keys.Store(keys)
	return keys, nil
}

var errUnproven = errors.New("the sender has not proven that it belongs to this cluster, or addressed a different process")

// checkToken returns an error unless a token comes from the other process.
func (k *pairKeys) checkToken(token []byte) error {
	if subtle.ConstantTimeCompare(k.expected, token) != 1 {
		return errUnproven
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
