package hearsaymemberlist

import (
	"crypto/sha256"

	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// followKeys makes hearsay's keys those of the original, which reports no changes. It reports false if that has got its
// first key after the start: hearsay cannot begin to encrypt then, and must not continue in plaintext.
func (m *Memberlist) followKeys() bool {
	if m.keys == nil {
		return !m.conf.EncryptionEnabled()
	}
	all := m.conf.Keyring.GetKeys()
	var derived []udp.Key
	for i, key := range all {
		if i < 2 || len(all)-i <= udp.MaxKeys-2 { // the keys of a rotation are among these
			derived = append(derived, sha256.Sum256(append([]byte("hearsay-memberlist"), key...))) // no key serves two ciphers
		}
	}
	if len(derived) == 0 {
		return false
	}
	err := m.keys.Replace(derived[0], derived[1:]...)
	return err == nil
}
