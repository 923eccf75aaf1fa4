package membership

import (
	"net/netip"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// reconciler repairs what gossip has missed (anti-entropy). Every message carries a digest, the hash of its sender's member table.
// If a member's digest differs for longer than gossip needs, the two nodes run a "comparison", which is a range-based set
// reconciliation with two levels. Members are grouped into buckets by their keys, the hashes of their IDs:
//
//  1. A sends a fingerprint of each bucket (startComparison).
//  2. B answers with a fingerprint of each record in the buckets that differ (answerBucketFingerprints).
//  3. A sends the records that B lacks, and requests the records that it lacks itself (handleRecordFingerprints).
//  4. B sends these records (answerSyncRequest).
//
// Each message is complete by itself, so lost, repeated and late messages do no harm. The reconciler also requests and corrects
// single records. The Coordinator calls it for received messages; it has no timer.
//
// A source address can be forged, so a sender gets no more bytes than it has sent (its "allowance") until it has proven its address,
// for example by repeating a token. See core_addressproof.go.
type reconciler struct {
	base
	// updates knows which updates are still being gossiped.
	updates *broadcaster
	// observer replaces the sending of records in step 3, if this node is an observer.
	observer *observer
	// differsSince is when the current series of differing digests began. It is Never if none has differed since the last comparison.
	differsSince Instant
	// differedAt is when a digest last differed. Two probe intervals without a difference end the series.
	differedAt Instant
	// otherZoneSince is when a digest from another zone first differed, in this series and since the table last changed.
	otherZoneSince Instant
	// nextAt is the earliest time at which noteDifference begins another comparison: one probe interval after the last.
	nextAt Instant
	// requested limits the requests for single records.
	requested requestedKeys

	// bucketAnswer is a buffer for step 2.
	bucketAnswer records.BucketAnswer
	// recordAnswer is a buffer for step 3.
	recordAnswer records.RecordAnswer
	// entries is a buffer for step 4.
	entries []*records.Entry
}

const (
	// quietIntervals is the number of gossip intervals without a change after which gossip no longer explains a differing digest.
	quietIntervals = 2
	// maxSyncPeriods is the number of probe intervals after which a difference is repaired even if the table keeps changing.
	maxSyncPeriods = 5
	// maxQuestions is how many of its latest requests a node remembers, to recognize their answers (questionLog).
	maxQuestions = 64
	// maxTokens is how many tokens from other nodes a node remembers.
	maxTokens = 16
	// refutationQueries is how often a node asks for records that it must not miss, such as a refutation. With 20 % packet loss, one
	// request in three remains without an answer.
	refutationQueries = 3

	// maxBulkBytes limits each message of an answer if the transport accepts messages that are larger than a datagram.
	maxBulkBytes = 16 << 10
	// headerBytes is the most that a message needs besides the content of an answer: header 35, ack and sequence 10, tags and lengths.
	headerBytes = 64
	// recordRequestBytes is the size of a request for one record, without a token: sender, generation, incarnation, sequence, flags,
	// and the key in its list.
	recordRequestBytes = 9 + 5 + 5 + 5 + 2 + 2 + 10
)

// noteDifference is called when a member's digest differs from this node's. It begins a comparison unless gossip may still remove
// the difference.
func (c *reconciler) noteDifference(from *sender) {
	// While this node's seed is busy with many joins, pace forbids contact with other members, and repairs wait.
	if c.isInExchange(from) || !c.pace.MayContact(pace.OthersThanSeed) {
		return
	}
	if c.differsSince == Never || c.now.Sub(c.differedAt) > 2*c.cfg.ProbeInterval {
		c.differsSince = c.now
	}
	c.differedAt = c.now
	isGossipOver := c.updates.waiting() == 0 && c.now >= c.changedAt.Add(quietIntervals*c.cfg.GossipInterval)
	if isGossipOver && c.peers.isInOtherZone(from.envelope.Sender) {
		// The sender's zone may have a write of member state that is still on its way to this zone.
		if c.otherZoneSince <= c.changedAt || c.otherZoneSince < c.differsSince {
			c.otherZoneSince = c.now
		}
		isGossipOver = c.now >= c.otherZoneSince.Add(c.crossingWait(from.entry))
	}
	needsRepair := isGossipOver || c.now >= c.differsSince.Add(maxSyncPeriods*c.cfg.ProbeInterval)
	if needsRepair && c.now >= c.nextAt {
		c.startComparison(c.replyTo(from))
	}
}

// isInExchange reports whether a message is a probe, a step of a comparison, or an answer to this node's request. None of them should
// begin a comparison. After a probe, its sender sees the difference in the ack, and one side is enough.
func (c *reconciler) isInExchange(from *sender) bool {
	env := from.envelope
	isComparison := env.BucketFingerprints != nil || env.RecordFingerprints != nil || env.SyncRequest != nil
	return env.Probe != 0 || isComparison || c.questionOf(from) != nil
}

// startComparison does step 1.
func (c *reconciler) startComparison(to destination) {
	c.differsSince = Never
	c.nextAt = c.now.Add(c.cfg.ProbeInterval)
	c.stats.ComparisonsSent++
	d := c.newEnvelope(to)
	d.envelope.Sequence = c.expect(questionBuckets, 0, to.address)
	c.table.FillBucketFingerprints(&d.buckets, c.random.salt(), c.budget(d.to))
	d.envelope.BucketFingerprints = &d.buckets
	d.token = append(d.token, c.questions.tokenFor(c.now, to.address)...)
	d.envelope.Token = d.token
	c.post(d)
}

// admitOrChallenge reports whether a request may get a large answer. If the sender has not proven its address, it gets a
// challenge: a token with which to repeat the request.
func (c *reconciler) admitOrChallenge(from *sender) bool {
	if from.envelope.Sequence == 0 {
		return false // an answer could not refer to the request
	}
	if c.hasValidatedAddress(from) {
		return true
	}
	c.stats.Challenges++
	d := c.openAnswer(c.replyTo(from), from.envelope.Sequence)
	// Without these two fields, the challenge is shorter than the shortest request.
	d.envelope.Digest = 0
	d.envelope.Incarnation = 0
	d.token = c.tokens.appendToken(d.token, c.now, from.in.Source)
	d.envelope.Challenge = d.token
	c.postTo(from, d)
	return false
}

// answerBucketFingerprints does step 2, and sends at once any records that the sender evidently lacks. It answers even if nothing
// differs, because a joining node waits for that answer.
func (c *reconciler) answerBucketFingerprints(from *sender) {
	env := from.envelope
	if !c.admitOrChallenge(from) {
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

// handleRecordFingerprints does step 3.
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
		d.envelope.Ack = env.Sequence
		d.syncRequest.Salt = env.RecordFingerprints.Salt
		d.syncRequest.Fingerprints = append(d.syncRequest.Fingerprints, answer.Missing...)
		c.post(d)
	}
	if c.cfg.Observer {
		c.observer.askAbout(to, env.Sequence, answer.Records)
		return
	}
	c.sendRecords(to, env.Sequence, answer.Records)
}

// answerSyncRequest does step 4, and also answers requests for single records. It reports whether the sender has proven its address,
// so that the caller may send it member state too.
func (c *reconciler) answerSyncRequest(from *sender) bool {
	env := from.envelope
	if !c.admitOrChallenge(from) {
		return false
	}
	room := c.cfg.AnswerDatagrams * (c.bulkBytes(c.replyTo(from)) - headerBytes)
	c.entries = c.table.AnswerSyncRequest(env.SyncRequest, room, c.entries[:0])
	c.sendRecords(c.replyTo(from), env.Sequence, c.entries)
	clear(c.entries)
	if hasFlag(from, hearsayv1.EnvelopeFlagNoRecord) {
		// An observer gets no gossip, so this is how it learns which members were found to have a closed port.
		c.sendHardAccusations(c.replyTo(from))
	}
	return true
}

// bulkBytes returns the size limit for each message of a large answer.
func (c *core) bulkBytes(to destination) int {
	if !c.hasStreams() {
		// The transport accepts no message that is larger than a datagram.
		return c.budget(to)
	}
	return max(c.cfg.DatagramBudget, min(c.cfg.MaxEnvelopeBytes, maxBulkBytes))
}

// sendRecords answers the request with the sequence number ack. It sends as many entries as fit into Config.AnswerDatagrams messages.
func (c *reconciler) sendRecords(to destination, ack uint32, entries []*records.Entry) {
	sent := c.postBulk(to, ack, c.cfg.AnswerDatagrams, len(entries), func(d *draft, i int) bool { return d.addEntry(entries[i]) })
	c.stats.RecordsAnswered += uint64(sent)
}

// sendVerdict tells the sender that this node holds it to be dead or removed, so that it can refute that. It is for messages that get
// no other answer, and does so at most once per sender and probe interval.
func (c *reconciler) sendVerdict(from *sender) {
	if !c.hasValidatedAddress(from) {
		return
	}
	// This borrows the rate limit of requests. The key is inverted, so that a real request for the sender's record stays possible.
	if c.takeRequestPermit(from, ^from.envelope.Sender) {
		c.postAccusationsAndVerdict(c.newEnvelope(c.replyTo(from)), from.entry)
	}
}

// requestRecord asks the sender of a message for the record with the key, within the limits of requestedKeys.
func (c *reconciler) requestRecord(from *sender, key uint64) {
	if from.envelope.BucketFingerprints != nil && !c.hasValidatedAddress(from) {
		return // the allowance is needed for the challenge; the sender will repeat its message, and can be asked then
	}
	if c.amplificationBudget(from) < recordRequestBytes {
		c.stats.AnswersWithheld++
		return
	}
	if c.takeRequestPermit(from, key) {
		c.postTo(from, c.newSyncRequest(c.replyTo(from), key, nil))
	}
}

// requestRecords asks a few unsuspected members for the records with the keys. The failure detector uses it to look for refutations
// that have not reached this node, as happens when many members refute their deaths after a partition.
func (c *reconciler) requestRecords(keys []uint64) {
	if len(keys) == 0 {
		return
	}

	for _, e := range c.peers.pickPeers(refutationQueries, hasSomethingToRefute) {
		c.requestRecordsAt(c.peers.addressOf(e), keys, nil)
	}
}

// requestRecordsAt requests the records of as many keys as fit into a datagram, and returns that number. keys must not be empty.
// token may be nil.
func (c *reconciler) requestRecordsAt(to destination, keys []uint64, token []byte) int {
	// A key takes 8 bytes.
	room := (c.budget(destination{}) - headerBytes - records.SyncRequestOverhead - len(token)) / 8
	count := min(len(keys), room)
	d := c.newSyncRequest(to, keys[0], token)
	d.syncRequest.Keys = append(d.syncRequest.Keys, keys[1:count]...)
	c.post(d)
	return count
}

// newSyncRequest returns a message that requests the record with the key. token may be nil. The digest is left out, so that the
// request fits the allowance of even the shortest probe.
func (c *reconciler) newSyncRequest(to destination, key uint64, token []byte) *draft {
	d := c.openRequest(to, questionRequest, key, token)
	d.envelope.Digest = 0
	d.syncRequest.Keys = append(d.syncRequest.Keys, key)
	return d
}

// answerStale sends the current records of the members with the IDs in stale, about which the sender's message was outdated. It
// skips records that this node is still gossiping, because a live sender is about to get them anyway.
//
// The exception is a reminder, in which the sender repeats its own accusation (suspicion) of this node. A reminder always gets the
// refutation, because during a partition all gossip may happen to go to members that cannot be reached.
func (c *reconciler) answerStale(from *sender, stale []string) {
	d := c.newEnvelope(c.replyTo(from))
	d.measure(min(c.budget(d.to), c.amplificationBudget(from)))
	env := from.envelope
	isReminder := env.Probe == 0 && slices.ContainsFunc(env.Accusations, func(a hearsayv1.Accusation) bool {
		return a.Subject == c.key && a.Accuser == env.Sender
	})
	getsGossip := from.isKnownProcess && from.entry.Live() && !isReminder
	for _, id := range stale {
		if e := c.table.LookupID(id); e != nil && getsGossip && c.updates.records.Has(sendqueue.ID{Subject: e.Key()}) {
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

const (
	// maxRequested limits each of the two lists of requestedKeys.
	maxRequested = 256
	// maxRequestedAt limits the entries of requestedKeys.ofOthers for one IP address.
	maxRequestedAt = maxRequested / 4
)

// requestedKeys has the records that were requested singly in this probe interval. Each is requested only once per interval.
type requestedKeys struct {
	// ofMembers has the requests to live members with a proven address.
	ofMembers []requestedKey
	// ofOthers has the requests to all other senders. They can invent any number of keys, and must not use up the members' limit.
	ofOthers []requestedKey
}

type requestedKey struct {
	key uint64
	// at is the IP address to which the request went.
	at netip.Addr
}

// clear is called at the start of each probe interval.
func (a *requestedKeys) clear() {
	a.ofMembers = a.ofMembers[:0]
	a.ofOthers = a.ofOthers[:0]
}

// takeRequestPermit reports whether the key may be requested from the sender in this probe interval, and if so counts the request.
func (c *reconciler) takeRequestPermit(from *sender, key uint64) bool {
	r, at := &c.requested, from.in.Source.Addr()
	list := &r.ofMembers
	if from.entry == nil || !from.entry.Live() || !c.hasValidatedAddress(from) {
		list = &r.ofOthers
		if countFunc(r.ofOthers, func(k requestedKey) bool { return k.at == at }) == maxRequestedAt {
			return false
		}
	}
	isKey := func(k requestedKey) bool { return k.key == key }
	if len(*list) == maxRequested || slices.ContainsFunc(r.ofMembers, isKey) || slices.ContainsFunc(r.ofOthers, isKey) {
		return false
	}
	*list = append(*list, requestedKey{key, at})
	return true
}
