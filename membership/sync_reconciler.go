package membership

import (
	"net/netip"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// When tables are compared.
const (
	// quietIntervals is how many gossip intervals a table must be unchanged, without
	// waiting updates, before another digest counts as a difference.
	quietIntervals = 2
	// maxSyncPeriods is how many periods digests may differ while updates are on their
	// way.
	maxSyncPeriods = 5
	// maxQuestions is how many of its latest questions a node remembers, and maxTokens
	// how many tokens.
	maxQuestions = 64
	maxTokens    = 16
)

// reconciler finds and repairs differences between tables (anti-entropy). Every
// envelope carries the digest of its sender's table. If two digests differ for longer
// than updates need, the nodes compare their tables by bucket fingerprints, then by
// record fingerprints, and send each other the missing records (range-based set
// reconciliation, with two levels). Each step merges or sends and nothing else, so
// lost, repeated and late messages do no harm.
type reconciler struct {
	base
	updates  *broadcaster
	observer *observer
	// differsSince is when another digest was first seen, and differedAt when it was
	// last seen.
	differsSince, differedAt Instant
	// farSince is when another zone first had another digest since the last change of the table.
	farSince Instant
	// nextAt is the earliest time of the next comparison: one per period.
	nextAt Instant
	// requested are the keys that were requested in this period.
	requested requestedKeys

	bucketAnswer records.BucketAnswer
	recordAnswer records.RecordAnswer
	entries      []*records.Entry
}

// noteDifference handles another digest in a member's header. It starts a comparison of the tables if
// the digests have differed for longer than updates need.
func (c *reconciler) noteDifference(from *sender) {
	if c.isInExchange(from) || !c.pace.MayContact(pace.OthersThanSeed) {
		return
	}
	if c.differsSince == Never || c.now.Sub(c.differedAt) > 2*c.cfg.ProbeInterval {
		c.differsSince = c.now
	}
	c.differedAt = c.now
	still := c.updates.waiting() == 0 && c.now >= c.changedAt.Add(quietIntervals*c.cfg.GossipInterval) && !c.mayBeCrossing(from)
	if c.now >= c.nextAt && (still || c.now >= c.differsSince.Add(maxSyncPeriods*c.cfg.ProbeInterval)) {
		c.startComparison(c.replyTo(from))
	}
}

// mayBeCrossing reports whether the digest of a member in another zone may differ because of a write that is on its way here.
func (c *reconciler) mayBeCrossing(from *sender) bool {
	if !c.peers.isInOtherZone(from.envelope.Sender) {
		return false
	}
	if c.farSince <= c.changedAt || c.farSince < c.differsSince {
		c.farSince = c.now
	}
	return c.now < c.farSince.Add(c.crossingWait(from.entry))
}

// isInExchange reports whether an envelope belongs to a comparison, or asks a question.
// The answer then shows the sender the difference, so a second comparison is
// unnecessary.
func (c *reconciler) isInExchange(from *sender) bool {
	env := from.envelope
	return env.Probe != 0 || env.BucketFingerprints != nil || env.RecordFingerprints != nil || env.SyncRequest != nil || c.questionOf(from) != nil
}

// startComparison sends the fingerprints of this table's buckets to a peer.
func (c *reconciler) startComparison(to destination) {
	c.differsSince, c.nextAt = Never, c.now.Add(c.cfg.ProbeInterval)
	c.stats.ComparisonsSent++
	d := c.open(to)
	d.envelope.Sequence = c.expect(questionBuckets, 0, to.address)
	c.table.FillBucketFingerprints(&d.buckets, c.random.salt(), c.budget(d.to))
	d.envelope.BucketFingerprints = &d.buckets
	d.token = append(d.token, c.questions.tokenFor(c.now, to.address)...)
	d.envelope.Token = d.token
	c.post(d)
}

// admit reports whether a question may get a large answer. A sender that has not proven its address gets a
// challenge instead, which is shorter than the shortest question.
func (c *reconciler) admit(from *sender) bool {
	if from.envelope.Sequence == 0 || c.hasProvenAddress(from) {
		return from.envelope.Sequence != 0
	}
	c.stats.Challenges++
	d := c.openAnswer(c.replyTo(from), from.envelope.Sequence)
	d.envelope.Digest, d.envelope.Incarnation = 0, 0
	d.token = c.tokens.appendToken(d.token, c.now, from.in.Source)
	d.envelope.Challenge = d.token
	c.postTo(from, d)
	return false
}

// answerBucketFingerprints compares the sender's buckets with this table's. It answers
// also if there is no difference, because a joining node waits for it.
func (c *reconciler) answerBucketFingerprints(from *sender) {
	env := from.envelope
	if !c.admit(from) {
		return
	}
	c.stats.ComparisonsAnswered++
	answer := &c.bucketAnswer
	size := c.bulkBytes(c.replyTo(from)) - headerBytes
	if err := c.table.AnswerBucketFingerprints(env.BucketFingerprints, size, c.cfg.AnswerDatagrams, answer); err != nil {
		c.stats.EnvelopesRefused++
		return
	}
	to := c.replyTo(from)
	for i := range answer.Fingerprints {
		d := c.openAnswer(to, env.Sequence)
		d.envelope.Sequence = c.expect(questionRecords, 0, to.address)
		d.fingerprints = hearsayv1.RecordFingerprints{
			Salt: answer.Fingerprints[i].Salt, Buckets: answer.Fingerprints[i].Buckets,
			Covered:      append(d.fingerprints.Covered[:0], answer.Fingerprints[i].Covered...),
			Fingerprints: append(d.fingerprints.Fingerprints[:0], answer.Fingerprints[i].Fingerprints...),
		}
		d.envelope.RecordFingerprints = &d.fingerprints
		c.post(d)
	}
	if len(answer.Fingerprints) == 0 && len(answer.Records) == 0 {
		c.post(c.openAnswer(to, env.Sequence))
		return
	}
	c.sendRecords(to, env.Sequence, answer.Records)
}

// handleRecordFingerprints handles the answer to a comparison. It sends the records
// that the other side lacks, and requests those that this side lacks.
func (c *reconciler) handleRecordFingerprints(from *sender) {
	env := from.envelope
	asked := c.questionOf(from)
	if asked == nil || asked.kind != questionBuckets || env.Sequence == 0 {
		return
	}
	answer := &c.recordAnswer
	size := c.budget(c.replyTo(from)) - headerBytes
	room := (c.bulkBytes(c.replyTo(from)) - headerBytes) * c.cfg.AnswerDatagrams
	if err := c.table.AnswerRecordFingerprints(env.RecordFingerprints, size, room, answer); err != nil {
		c.stats.EnvelopesRefused++
		return
	}
	to := c.replyTo(from)
	if len(answer.Missing) > 0 {
		d := c.openRequest(to, questionRecords, 0, nil)
		d.envelope.Ack, d.syncRequest.Salt = env.Sequence, env.RecordFingerprints.Salt
		d.syncRequest.Fingerprints = append(d.syncRequest.Fingerprints, answer.Missing...)
		c.post(d)
	}
	if c.cfg.Observer {
		c.observer.askAbout(to, env.Sequence, answer.Records)
		return
	}
	c.sendRecords(to, env.Sequence, answer.Records)
}

// answerSyncRequest sends the requested records. It reports whether the sender has
// proven its address, so that it may receive state too.
func (c *reconciler) answerSyncRequest(from *sender) bool {
	env := from.envelope
	if !c.admit(from) {
		return false
	}
	room := c.cfg.AnswerDatagrams * (c.bulkBytes(c.replyTo(from)) - headerBytes)
	c.entries = c.table.AnswerSyncRequest(env.SyncRequest, room, c.entries[:0])
	c.sendRecords(c.replyTo(from), env.Sequence, c.entries)
	clear(c.entries)
	if hasFlag(from, hearsayv1.EnvelopeFlagNoRecord) {
		c.sendProofs(c.replyTo(from))
	}
	return true
}

// maxBulkBytes limits the envelopes of an answer if the transport accepts larger ones
// than a datagram.
const maxBulkBytes = 16 << 10

// bulkBytes returns the size of the envelopes in which answers go out.
func (c *core) bulkBytes(to destination) int {
	if !c.hasStreams() {
		return c.budget(to)
	}
	return max(c.cfg.DatagramBudget, min(c.cfg.MaxEnvelopeBytes, maxBulkBytes))
}

// headerBytes is the most that an envelope uses besides the content of an answer:
// header 35, ack and sequence 10, tags and lengths.
const headerBytes = 64

// sendRecords sends records as an answer, in as few datagrams as possible and at most
// AnswerDatagrams.
func (c *reconciler) sendRecords(to destination, ack uint32, entries []*records.Entry) {
	sent := c.postBulk(to, ack, c.cfg.AnswerDatagrams, len(entries), func(d *draft, i int) bool { return d.addEntry(entries[i]) })
	c.stats.RecordsAnswered += uint64(sent)
}

// sendVerdict sends a node that is dead here, and sends without a request, the verdict
// against it. Because nothing asked for it, it is sent once per period.
func (c *reconciler) sendVerdict(from *sender) {
	// The inverted key: its own key may be requested in addition.
	if c.hasProvenAddress(from) && c.mayRequest(from, ^from.envelope.Sender) {
		c.postAccusationsAndVerdict(c.open(c.replyTo(from)), from.entry)
	}
}

// requestRecord requests the record of a key from the sender, at most once per period.
// A sender that must prove its address first is asked after that, because a challenge
// and a request together would be longer than its envelope. Other members can be asked
// for the same key.
func (c *reconciler) requestRecord(from *sender, key uint64) {
	switch {
	case from.envelope.BucketFingerprints != nil && !c.hasProvenAddress(from):
	case c.allowance(from) < recordRequestBytes:
		c.stats.AnswersWithheld++
	case c.mayRequest(from, key):
		c.postTo(from, c.newSyncRequest(c.replyTo(from), key, nil))
	}
}

// refutationQueries is how many members are asked whether a member refuted. With 20 %
// packet loss, one request in three remains without an answer.
const refutationQueries = 3

// requestRecords requests the records of members from other members. Of the many
// refutations after a split, some may not have reached this node.
func (c *reconciler) requestRecords(keys []uint64) {
	if len(keys) == 0 {
		return
	}
	isUnfit := func(e *records.Entry) bool { return !e.Live() || e.Accused() }
	for _, e := range c.peers.pickPeers(refutationQueries, isUnfit) {
		c.requestRecordsAt(c.peers.addressOf(e), keys, nil)
	}
}

// requestRecordsAt requests the records of as many keys as fit into a datagram, and returns their number. There must be one.
// token may be nil.
func (c *reconciler) requestRecordsAt(to destination, keys []uint64, token []byte) int {
	room := (c.budget(destination{}) - headerBytes - records.SyncRequestOverhead - len(token)) / 8
	d, count := c.newSyncRequest(to, keys[0], token), min(len(keys), room)
	d.syncRequest.Keys = append(d.syncRequest.Keys, keys[1:count]...)
	c.post(d)
	return count
}

// recordRequestBytes is the size of an envelope that requests one record, without a
// token: sender, generation, incarnation, sequence, flags, and the key in its list.
const recordRequestBytes = 9 + 5 + 5 + 5 + 2 + 2 + 10

// newSyncRequest returns an envelope that requests the record of a key. token may be
// nil. Without the digest it is shorter than the shortest probe.
func (c *reconciler) newSyncRequest(to destination, key uint64, token []byte) *draft {
	d := c.openRequest(to, questionRequest, key, token)
	d.envelope.Digest = 0
	d.syncRequest.Keys = append(d.syncRequest.Keys, key)
	return d
}

// answerStale answers outdated records with the present ones. It skips records whose
// update is about to reach the sender anyway. A reminder always gets the refutation: in a split, the
// update may go only to members on the other side.
func (c *reconciler) answerStale(from *sender, stale []string) {
	d := c.open(c.replyTo(from))
	d.measure(min(c.budget(d.to), c.allowance(from)))
	env := from.envelope
	isReminder := env.Probe == 0 && slices.ContainsFunc(env.Accusations, func(a hearsayv1.Accusation) bool {
		return a.Subject == c.key && a.Accuser == env.Sender
	})
	hears := from.isCurrent && from.entry.Live() && !isReminder
	for _, id := range stale {
		if e := c.table.LookupID(id); e != nil && hears && c.updates.records.Has(sendqueue.ID{Subject: e.Key()}) {
			continue
		}
		if rec, ok := c.table.RecordOf(id); ok {
			d.addRecord(&rec)
		}
	}
	if !d.empty() {
		c.postTo(from, d)
	}
}

// Limits on the records that are requested in one period: maxRequested keys from
// members, and as many from other senders, of which at most maxRequestedAt go to one
// address.
const (
	maxRequested   = 256
	maxRequestedAt = maxRequested / 4
)

// requestedKeys are the keys that were requested in this period, each at most once.
// Senders that are no members can name any number of keys. Their separate limit keeps
// requests to members possible. A key that such a sender did not deliver is requested
// from a member in the next period.
type requestedKeys struct {
	ofMembers, ofStrangers []requestedKey
}

type requestedKey struct {
	key uint64
	at  netip.Addr
}

func (a *requestedKeys) clear() { a.ofMembers, a.ofStrangers = a.ofMembers[:0], a.ofStrangers[:0] }

// mayRequest reports whether a key may be requested from the sender in this period, and
// records the request.
func (c *reconciler) mayRequest(from *sender, key uint64) bool {
	a, at := &c.requested, from.in.Source.Addr()
	isKey := func(k requestedKey) bool { return k.key == key }
	of, isFull := &a.ofMembers, false
	if from.entry == nil || !from.entry.Live() || !c.hasProvenAddress(from) {
		of, isFull = &a.ofStrangers, countFunc(a.ofStrangers, func(k requestedKey) bool { return k.at == at }) == maxRequestedAt
	}
	if isFull || len(*of) == maxRequested || slices.ContainsFunc(a.ofMembers, isKey) || slices.ContainsFunc(a.ofStrangers, isKey) {
		return false
	}
	*of = append(*of, requestedKey{key, at})
	return true
}
