package membership

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"math"
	"net/netip"
	"slices"
	"time"
)

// hasProvenAddress reports whether the sender is known to receive at the source address
// of its envelope, which can be forged over UDP. Proof is an identity that the
// transport verified, the member's own endpoint, or a repeated token.
func (c *core) hasProvenAddress(from *sender) bool {
	if env := from.envelope; !from.isChecked {
		from.isChecked = true
		from.isProven = from.in.Identity != "" ||
			from.entry != nil && from.isCurrent && from.entry.ListensAt(from.in.Network, from.in.Source) ||
			len(env.Token) > 0 && c.tokens.valid(c.now, from.in.Source, env.Token) ||
			c.questionOf(from) != nil
	}
	return from.isProven
}

// questionOf returns the question that an envelope answers, or nil. An answer proves the sender's address, even if
// new questions replace this one while the envelope is handled.
func (c *core) questionOf(from *sender) *question {
	q := c.questions.find(from.envelope.Ack, from.in.Source)
	if q != nil {
		from.isChecked, from.isProven = true, true
	}
	return q
}

// noteTableRoundTrip notes how long the answer to a question for a part of a table has taken.
func (c *core) noteTableRoundTrip(q *question) { c.tableRoundTrip = c.now.Sub(q.askedAt) }

// allowance returns how many more bytes may go to the sender of an envelope. All
// answers together to an unproven address are at most as long as the envelope. An
// attacker therefore cannot use this node to amplify traffic to a third party.
func (c *core) allowance(from *sender) int {
	if c.hasProvenAddress(from) {
		return math.MaxInt
	}
	return from.envelope.Size() - from.spent
}

// postTo sends an answer to the sender of an envelope, within its allowance.
func (c *core) postTo(from *sender, d *draft) {
	if !c.hasProvenAddress(from) {
		size := d.envelope.Size()
		if size > c.allowance(from) {
			c.stats.AnswersWithheld++
			return
		}
		from.spent += size
	}
	c.post(d)
}

// tokenBytes is the size of a token: 64 bits cannot be guessed in the minute of its
// life, and keep a challenge shorter than the shortest question.
const tokenBytes = 8

// tokenLife is the minimum time for which a token is valid. The maximum is twice as
// long.
const tokenLife = 30 * time.Second

// tokenMint makes tokens: a MAC over an address and the coarse time, with a secret of
// the process. A sender that repeats the token of its address has proven that it
// receives there, and may get large answers. The node keeps no state about issued
// tokens (like the cookies of RFC 9000, section 8.1).
type tokenMint struct {
	mac     hash.Hash
	scratch []byte
}

func newTokenMint(secret [sha256.Size]byte) tokenMint {
	return tokenMint{mac: hmac.New(sha256.New, secret[:])}
}

// appendToken appends the token of an address at a time.
func (m *tokenMint) appendToken(dst []byte, now Instant, address netip.AddrPort) []byte {
	return append(dst, m.sum(epochOf(now), address)...)
}

// valid reports whether the token was made for the address recently.
func (m *tokenMint) valid(now Instant, address netip.AddrPort, token []byte) bool {
	if len(token) != tokenBytes {
		return false
	}
	epoch := epochOf(now)
	return hmac.Equal(token, m.sum(epoch, address)) || hmac.Equal(token, m.sum(epoch-1, address))
}

func epochOf(now Instant) int64 { return int64(now) / int64(tokenLife) }

// sum returns the token; it is valid until the next call.
func (m *tokenMint) sum(epoch int64, address netip.AddrPort) []byte {
	ip := address.Addr().As16()
	m.scratch = binary.BigEndian.AppendUint64(m.scratch[:0], uint64(epoch))
	m.scratch = append(m.scratch, ip[:]...)
	m.scratch = binary.BigEndian.AppendUint16(m.scratch, address.Port())
	m.mac.Reset()
	m.mac.Write(m.scratch)
	m.scratch = m.mac.Sum(m.scratch[:0])
	return m.scratch[:tokenBytes]
}

// questionKind is what a question requests.
type questionKind uint8

const (
	questionBuckets questionKind = iota + 1
	questionRecords
	questionRequest
	questionState
	questionListing
)

// question is a question that was sent. It identifies answers: they come from a proven
// address, and their records are no updates. It holds no state of the exchange, because
// each message is complete by itself.
type question struct {
	sequence     uint32
	kind         questionKind
	isChallenged bool
	key          uint64
	address      netip.AddrPort
	askedAt      Instant
}

// questionLog remembers the node's latest questions, to recognise their answers, and
// the tokens that other nodes have issued to it.
type questionLog struct {
	questions [maxQuestions]question
	at        int
	tokens    [maxTokens]heldToken
	tokenAt   int
	// listing is the latest request of a download. The requests of state that its first pages cause can fill the log.
	listing question
}

// heldToken is a token from another node. Questions to that node repeat it.
type heldToken struct {
	address netip.AddrPort
	bytes   [tokenBytes]byte
	since   Instant
}

// expect returns the sequence for a new question and remembers it.
func (c *core) expect(kind questionKind, key uint64, address netip.AddrPort) uint32 {
	r, sequence := &c.questions, c.random.sequence()
	r.questions[r.at] = question{sequence: sequence, kind: kind, key: key, address: address, askedAt: c.now}
	if kind == questionListing {
		r.listing = r.questions[r.at]
	}
	r.at = (r.at + 1) % maxQuestions
	return sequence
}

// find returns the question that an envelope from address answers, or nil.
func (r *questionLog) find(ack uint32, address netip.AddrPort) *question {
	if ack == 0 {
		return nil // no answer, as most envelopes
	}
	for i := range r.questions {
		if e := &r.questions[i]; e.sequence == ack && e.address == address {
			return e
		}
	}
	if r.listing.sequence == ack && r.listing.address == address {
		return &r.listing
	}
	return nil
}

// holdToken remembers the token of an address.
func (r *questionLog) holdToken(now Instant, address netip.AddrPort, token []byte) {
	if len(token) != tokenBytes {
		return
	}
	i := slices.IndexFunc(r.tokens[:], func(t heldToken) bool { return t.address == address })
	if i < 0 || i == r.tokenAt {
		i, r.tokenAt = r.tokenAt, (r.tokenAt+1)%maxTokens
	}
	r.tokens[i] = heldToken{address, [tokenBytes]byte(token), now}
}

// tokenFor returns a token for an address that is probably still valid, or nil.
func (r *questionLog) tokenFor(now Instant, address netip.AddrPort) []byte {
	for i := range r.tokens {
		if t := &r.tokens[i]; t.address == address && now.Sub(t.since) < tokenLife {
			return t.bytes[:]
		}
	}
	return nil
}
