package frame

import (
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/rate"
)

// Offsets and sizes in a sealed datagram: the prefix, the first byte of the key's
// ID, the session ID, a counter, the encrypted envelope, and an authentication
// tag.
const (
	keyOffset     = prefixBytes
	sessionOffset = keyOffset + 1
	sessionBytes  = 8
	counterOffset = sessionOffset + sessionBytes
	counterBytes  = 8
	headerBytes   = counterOffset + counterBytes
	// The nonce is the end of the header: the last four bytes of the session ID,
	// which are constant under one subkey, and the counter.
	nonceOffset  = headerBytes - nonceBytes
	nonceBytes   = 12
	sealTagBytes = 16
	minimumBytes = headerBytes + sealTagBytes
)

// maxPerSession is the number of datagrams that a sender seals under one subkey
// before it begins a new session. It is the limit of RFC 9001 §6.6 for AES-GCM
// with packets of at most 2¹¹ bytes. It is a power of two: see session.base.
const maxPerSession = 1 << 28

// maxSilence ends the session of a sender that has sealed nothing for this time. A member
// sends a probe each second, so its process has probably been paused. If it was restored from
// a snapshot, the old session would repeat nonces. The time is that of the system's clock,
// because the monotonic clock can stop during a pause.
const maxSilence = 10 * time.Second

// sessionID identifies a session. A sender begins a session when it starts, and a new one
// after maxPerSession datagrams or maxSilence. The ID is random, and the subkey of the session
// is derived from it.
type sessionID [sessionBytes]byte

// session is the current session of this node. Its counter is part of the nonce. When the
// cluster changes its key, the counter continues, also if the cluster returns to an earlier
// key. So no nonce repeats under any subkey.
type session struct {
	id sessionID
	// base is a random multiple of maxPerSession. Datagram n of the session, from 1, has the
	// counter base + n. So the nonces of two sessions differ even if their IDs are equal, unless
	// the bases are equal too: 99 random bits. With the 64 bits of the ID alone, a nonce would
	// repeat with a chance of 2⁻³², the limit of NIST SP 800-38D §8, after 2^16.5 sessions under
	// one key. With 99 bits, that takes 2³⁴ sessions.
	base  uint64
	count atomic.Uint64
	// usedAt is the time of the last datagram, in Unix nanoseconds.
	usedAt atomic.Int64
}

func newSession(now time.Time) *session {
	s := new(session)
	var base [counterBytes]byte
	_, _ = rand.Read(s.id[:]) // never fails, by its documentation
	_, _ = rand.Read(base[:])
	s.base = baseOf(binary.LittleEndian.Uint64(base[:]))
	s.usedAt.Store(now.UnixNano())
	return s
}

// baseOf makes a random number the base of a session. The highest bit is 0, so that the counter
// never wraps around.
func baseOf(random uint64) uint64 { return random >> 1 &^ (maxPerSession - 1) }

// sealer seals with the first key of a ring in one session. It never changes.
type sealer struct {
	ring    *Ring
	session *session
	aead    cipher.AEAD
}

// Options bounds the work and the memory of a Sealed format.
type Options struct {
	// Sessions is the largest number of senders' sessions to remember.
	Sessions int
	// NewSessionsPerSecond is the largest number of ciphers per second that are
	// derived for unknown sessions. To derive one takes ten times as long as to
	// reject a forged datagram of a known session.
	NewSessionsPerSecond float64
}

// Sealed is the encrypted and authenticated format.
type Sealed struct {
	prefix prefix
	keys   *atomic.Pointer[Ring]

	// Finish uses these fields on any goroutine.
	maxPerSession uint64
	mu            sync.Mutex // held while a sealer is replaced
	sealer        atomic.Pointer[sealer]

	// Open uses these fields on one goroutine.
	options     Options
	sessions    *peerSessions
	derivers    derivers
	derivations rate.Bucket
	startedAt   time.Time     // the origin of time for derivations and sweepAt
	sweepAt     time.Duration // the earliest time at which releaseMemory acts again
	envelope    []byte        // the result of the last Open
}

// NewSealed returns the sealed format of a node. keys holds the current ring,
// which the caller may replace at any time. It is never nil and never empty.
func NewSealed(local transport.LocalNode, keys *atomic.Pointer[Ring], options Options) *Sealed {
	f := &Sealed{
		prefix: newPrefix(local, flagSealed), keys: keys, maxPerSession: maxPerSession,
		options: options, sessions: newPeerSessions(options.Sessions), startedAt: time.Now(),
	}
	f.sealer.Store(f.newSealer(newSession(f.startedAt)))
	return f
}

func (f *Sealed) newSealer(s *session) *sealer {
	ring := f.keys.Load()
	return &sealer{ring: ring, session: s, aead: newDeriver(ring.Keys[0]).cipher(s.id, f.prefix.local.Cluster)}
}

// Overhead implements Format.
func (f *Sealed) Overhead() int { return headerBytes + sealTagBytes }

// Begin implements Format. It leaves room for the key, the session and the
// counter. Finish writes them, because they must come from the same sealer.
func (f *Sealed) Begin(dst []byte, version uint8) []byte {
	dst = f.prefix.appendTo(dst, version)
	return append(dst, make([]byte, headerBytes-prefixBytes)...)
}

// Finish implements Format. It encrypts in place. The nonce and the associated
// data are parts of the datagram, so that nothing is copied or allocated.
func (f *Sealed) Finish(datagram []byte) []byte {
	s, counter := f.next()
	datagram[keyOffset] = s.ring.Keys[0].ID[0]
	copy(datagram[sessionOffset:], s.session.id[:])
	binary.LittleEndian.PutUint64(datagram[counterOffset:], counter)
	header := datagram[:headerBytes]
	return s.aead.Seal(header, header[nonceOffset:], datagram[headerBytes:], header)
}

// next returns a sealer for the current ring, and a counter that is unique in its
// session.
func (f *Sealed) next() (*sealer, uint64) {
	now := time.Now()
	for {
		s := f.sealer.Load()
		if s.ring != f.keys.Load() {
			s = f.replace(s, s.session)
		}
		if now.UnixNano()-s.session.usedAt.Load() <= int64(maxSilence) {
			if count := s.session.count.Add(1); count <= f.maxPerSession {
				s.session.usedAt.Store(now.UnixNano())
				return s, s.session.base + count
			}
		}
		f.replace(s, newSession(now))
	}
}

// replace replaces old with a sealer for the current ring, and returns it. If
// another goroutine has replaced old already, replace returns that sealer.
func (f *Sealed) replace(old *sealer, s *session) *sealer {
	f.mu.Lock()
	defer f.mu.Unlock()
	if current := f.sealer.Load(); current != old {
		return current
	}
	created := f.newSealer(s)
	f.sealer.Store(created)
	return created
}
