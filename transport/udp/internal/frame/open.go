package frame

import (
	"crypto/cipher"
	"encoding/binary"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
)

// Open implements Format. It makes the cheapest checks first: the prefix, then
// the replay window, then the authentication tag. A datagram that fails a check
// adds no session and moves no window.
func (f *Sealed) Open(datagram []byte) (envelope []byte, version uint8, cause transport.DropCause, ok bool) {
	version, cause, ok = f.prefix.check(datagram)
	if !ok {
		return nil, 0, cause, false
	}
	if len(datagram) < minimumBytes {
		return nil, 0, transport.DropMalformed, false
	}
	envelope, cause, ok = f.unseal(datagram)
	return envelope, version, cause, ok
}

// unseal opens a datagram that has a complete header. It adds an unknown session
// when the first datagram of it is authentic.
func (f *Sealed) unseal(datagram []byte) ([]byte, transport.DropCause, bool) {
	id := sessionID(datagram[sessionOffset:])
	counter := binary.LittleEndian.Uint64(datagram[counterOffset:])
	if counter == 0 {
		return nil, transport.DropMalformed, false // counters begin at 1
	}
	session := f.sessions.get(id)
	if session != nil && !session.seen.isNew(counter) {
		return nil, transport.DropReplayed, false
	}
	f.releaseMemory()
	ring := f.keys.Load()
	for _, key := range ring.Keys {
		if key.ID[0] != datagram[keyOffset] {
			continue
		}
		aead, stored := f.cipher(session, id, key, ring)
		if aead == nil {
			return nil, transport.DropRateLimited, false
		}
		envelope, authentic := f.decrypt(aead, datagram)
		if !authentic {
			continue // the ID of another key may begin with the same byte
		}
		if session == nil {
			session = f.sessions.add(id)
		}
		if !stored {
			session.addCipher(key, aead, ring)
		}
		session.seen.mark(counter)
		return envelope, 0, true
	}
	return nil, transport.DropUnauthenticated, false
}

// releaseMemory frees what only past traffic has needed, at most once in a sweepInterval.
func (f *Sealed) releaseMemory() {
	now := time.Since(f.startedAt)
	if now < f.sweepAt {
		return
	}
	f.sweepAt = now + sweepInterval
	f.sessions.sweep()
	if len(f.envelope) < cap(f.envelope)/4 {
		f.envelope = nil
	}
}

// cipher returns the cipher of a session under a key, and whether the session has
// it stored. session is nil if it is unknown. The cipher is nil if too many were
// derived in the last second. An attacker with invented session IDs can reach that
// limit. Then datagrams of known sessions are still opened, and only members that
// have just started have to wait.
func (f *Sealed) cipher(session *peerSession, id sessionID, key *Key, ring *Ring) (aead cipher.AEAD, stored bool) {
	if session != nil {
		if known := session.cipher(key); known != nil {
			if known.aead == nil {
				// The cipher is stored before the datagram is checked, so forgeries cause at most one derivation per sweep.
				known.aead = f.derivers.get(key, ring).cipher(id, f.prefix.local.Cluster)
			}
			return known.aead, true
		}
	}
	now := time.Since(f.startedAt)
	if !f.derivations.Has(f.options.NewSessionsPerSecond, now) {
		return nil, false
	}
	f.derivations.Take(f.options.NewSessionsPerSecond, now)
	return f.derivers.get(key, ring).cipher(id, f.prefix.local.Cluster), false
}

// decrypt opens a datagram into f.envelope. It does not decrypt in place, because
// an attempt with a wrong key would destroy the datagram for the next key.
func (f *Sealed) decrypt(aead cipher.AEAD, datagram []byte) (envelope []byte, authentic bool) {
	header := datagram[:headerBytes]
	envelope, err := aead.Open(f.envelope[:0], header[nonceOffset:], datagram[headerBytes:], header)
	if err != nil {
		return nil, false
	}
	f.envelope = envelope
	return envelope, true
}
