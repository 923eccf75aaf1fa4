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

// This file prevents traffic amplification. The source address of a UDP datagram can be forged, so a large response to a small
// request would let an attacker flood a third party. A node therefore sends no more bytes than it has received (postTo), unless
// the sender has proven that it receives at its source address (hasValidatedAddress).
//
// If a request needs a large response and has no proof, the node responds with a challenge that contains a token (tokenMint). The
// sender repeats its request with that token. questionLog is the sender's side: it remembers requests and the tokens for them.

// hasValidatedAddress reports whether the sender is known to receive at the source address of its envelope. It caches the
// result in from.
func (c *core) hasValidatedAddress(from *sender) bool {
	if !from.isChecked {
		from.isChecked = true
		from.isProven = c.checkAddress(from)
	}
	return from.isProven
}

// checkAddress looks for any of the four proofs of a source address.
func (c *core) checkAddress(from *sender) bool {
	switch token := from.envelope.Token; {
	case from.in.Identity != "":
		return true // the transport has authenticated the sender
	case from.entry != nil && from.isKnownProcess && from.entry.ListensAt(from.in.Network, withoutZone(from.in.Source)):
		return true // the member advertises this address
	case len(token) > 0 && c.tokens.valid(c.now, from.in.Source, token):
		return true // it has received a challenge there
	}
	return c.questionOf(from) != nil // it has received a request there
}

// withoutZone removes the interface from a link-local address. The source of an envelope has one, and an endpoint does not.
func withoutZone(address netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(address.Addr().WithZone(""), address.Port())
}

// questionOf returns the request of this node to which an envelope responds, or nil. It also marks the sender's address as
// proven, because new requests may push this request out of the log while the envelope is still being handled.
func (c *core) questionOf(from *sender) *question {
	q := c.questions.find(from.envelope.Ack, from.in.Source)
	if q != nil {
		from.isChecked = true
		from.isProven = true
	}
	return q
}

// noteTableRoundTrip records how long a request for a part of the member table took. A joining node has no other measured
// round trip.
func (c *core) noteTableRoundTrip(q *question) { c.tableRoundTrip = c.now.Sub(q.askedAt) }

// amplificationBudget returns how many more bytes may go to the sender of an envelope. All
// answers together to an unproven address are at most as long as the envelope. An
// attacker therefore cannot use this node to amplify traffic to a third party.
func (c *core) amplificationBudget(from *sender) int {
	if c.hasValidatedAddress(from) {
		return math.MaxInt
	}
	return from.envelope.Size() - from.answeredBytes
}

// postTo sends an answer to the sender of an envelope, within its allowance.
func (c *core) postTo(from *sender, d *draft) {
	if !c.hasValidatedAddress(from) {
		size := d.envelope.Size()
		if size > c.amplificationBudget(from) {
			c.stats.AnswersWithheld++
			return
		}
		from.answeredBytes += size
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
	// mac is HMAC-SHA256, keyed with the secret.
	mac hash.Hash
	// scratch is reused for the input and output of mac.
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

// epochOf returns the coarse time that goes into a token. A token is valid in its own epoch and in the next.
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
	questionBuckets questionKind = iota + 1 // first step of anti-entropy: compare the hashes of groups of records
	questionRecords                         // second step: compare the hashes of the single records in the groups that differ
	questionRequest                         // send particular records
	questionState                           // send member state
	questionListing                         // send pages of the whole member table
	questionDead                            // send the dead members to an observer
)

// question is a request for data that this node has sent. It serves to recognise the responses, whose source is proven, and whose
// records are no news that must be gossiped. It holds no state of the exchange, because each message is complete by itself.
type question struct {
	// sequence is the random number that a response repeats in Envelope.Ack. It is 0 in an unused slot of the log.
	sequence uint32
	// kind tells how to repeat the request after a challenge.
	kind questionKind
	// isChallenged is true if the request was repeated with a token, or is such a repetition. It is not repeated again.
	isChallenged bool
	// key identifies the member whose record a questionRequest asks for, so that the request can be repeated.
	key uint64
	// address is where the request went. A response must come from there.
	address netip.AddrPort
	askedAt Instant
}

// questionLog remembers the node's latest questions, to recognise their answers, and
// the tokens that other nodes have issued to it.
type questionLog struct {
	// questions is a ring buffer of the latest questions. It grows to maxQuestions.
	questions []question
	// at is the index in questions that the next question overwrites.
	at int
	// tokens is a ring buffer with at most one token for each address. It grows to maxTokens.
	tokens []heldToken
	// tokenAt is the index in tokens that the token of the next new address overwrites.
	tokenAt int
	// listing is a copy of the latest questionListing. Its first pages can cause so many requests for member state that
	// questions has lost it before its last pages arrive.
	listing question
	// displaced has the latest questions that the ring buffer has lost. It is nil unless a download has a large window, in which
	// each page can cause a request.
	displaced []question
}

// maxDisplaced covers the pages of two answers.
const maxDisplaced = 2 * maxDoubledPages

// keepDisplaced lengthens the log until the download ends.
func (r *questionLog) keepDisplaced() {
	if r.displaced == nil {
		r.displaced = make([]question, maxDisplaced)
	}
}

// heldToken is a token from another node. Questions to that node repeat it.
type heldToken struct {
	// address belongs to the node that issued the token.
	address netip.AddrPort
	bytes   [tokenBytes]byte
	// since is when the token arrived.
	since Instant
}

// expect logs a new question, and returns the sequence number to send with it.
func (c *core) expect(kind questionKind, key uint64, address netip.AddrPort) uint32 {
	r, sequence := &c.questions, c.random.sequence()
	if r.at == len(r.questions) {
		r.questions = append(r.questions, question{})
	}
	if r.displaced != nil {
		r.displaced = append(r.displaced[1:], r.questions[r.at])
	}
	r.questions[r.at] = question{sequence: sequence, kind: kind, key: key, address: withoutZone(address), askedAt: c.now}
	if kind == questionListing {
		r.listing = r.questions[r.at]
	}
	r.at = (r.at + 1) % maxQuestions
	return sequence
}

// find returns the question that an envelope from address answers, or nil.
func (r *questionLog) find(ack uint32, address netip.AddrPort) *question {
	if ack == 0 {
		return nil // the envelope is no response
	}
	address = withoutZone(address)
	for _, log := range [][]question{r.questions, r.displaced} {
		for i := range log {
			if e := &log[i]; e.sequence == ack && e.address == address {
				return e
			}
		}
	}
	if r.listing.sequence == ack && r.listing.address == address {
		return &r.listing
	}
	return nil
}

func (r *questionLog) holdToken(now Instant, address netip.AddrPort, token []byte) {
	if len(token) != tokenBytes {
		return
	}
	address = withoutZone(address)
	i := slices.IndexFunc(r.tokens, func(t heldToken) bool { return t.address == address })
	// A new address takes the next slot. If a renewed token is in that slot, tokenAt moves on too, so the token stays.
	if i < 0 || i == r.tokenAt {
		i = r.tokenAt
		r.tokenAt = (r.tokenAt + 1) % maxTokens
	}
	if i == len(r.tokens) {
		r.tokens = append(r.tokens, heldToken{})
	}
	r.tokens[i] = heldToken{address, [tokenBytes]byte(token), now}
}

// tokenFor returns a token for an address that is probably still valid, or nil.
func (r *questionLog) tokenFor(now Instant, address netip.AddrPort) []byte {
	for i := range r.tokens {
		if t := &r.tokens[i]; t.address == withoutZone(address) && now.Sub(t.since) < tokenLife {
			return t.bytes[:]
		}
	}
	return nil
}
