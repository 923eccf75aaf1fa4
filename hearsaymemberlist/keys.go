package hearsaymemberlist

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"sync"

	"github.com/hashicorp/memberlist"

	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// keyPrefix and a key of the original are hashed to a key of hearsay, so that no key serves two ciphers.
const keyPrefix = "hearsay-memberlist"

// keys keeps hearsay's keyring equal to that of the original, which reports no changes.
type keys struct {
	original *memberlist.Keyring // may be nil
	derived  *udp.Keyring        // nil if the node has started without a key

	mu   sync.Mutex
	last [][]byte
}

// configure gives c the keys of conf, and its rules for plaintext.
func (k *keys) configure(c *udp.Config, conf *memberlist.Config) {
	if k.original, c.Insecure = conf.Keyring, !conf.EncryptionEnabled(); c.Insecure {
		return
	}
	k.derived = new(udp.Keyring)
	k.follow()
	if c.Keys = k.derived; !conf.GossipVerifyIncoming && conf.GossipVerifyOutgoing {
		c.Plaintext = udp.PlaintextAccept
	} else if !conf.GossipVerifyIncoming {
		c.Plaintext = udp.PlaintextSend
	}
}

// follow runs for each datagram. It reports false if the original has got its first key after the start: hearsay cannot
// begin to encrypt then, and must not continue in plaintext.
func (k *keys) follow() bool {
	if k.original == nil {
		return true
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	all := k.original.GetKeys()
	if k.derived == nil || slices.EqualFunc(all, k.last, bytes.Equal) {
		return k.derived != nil || len(all) == 0
	}
	k.last = slices.Clone(all)
	var derived []udp.Key
	for i, key := range k.last {
		// In a rotation, the old key is among the first two, and the new one among those or the last.
		if i < 2 || len(all)-i <= udp.MaxKeys-2 {
			derived = append(derived, sha256.Sum256(append([]byte(keyPrefix), key...)))
		}
	}
	return len(derived) > 0 && k.derived.Replace(derived[0], derived[1:]...) == nil
}
