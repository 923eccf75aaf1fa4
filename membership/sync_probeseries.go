package membership

import "time"

// probeSeries helps to probe every member until it responds. It spreads the probes over rounds, and recognizes their acks. The probes
// have consecutive sequence numbers, so nothing is stored for each of them. Its users decide what a probe asks and which answer is
// enough: the wait for convergence (tally, checklist), and the probes of hearsay doctor (examiner).
//
// There are two kinds:
//
//   - An open series probes whoever is a member at the time, and numbers the probes as it sends them (probe).
//   - A listed series goes through a fixed list that its user keeps. Each index in the list has a sequence number for each kind of
//     question, so an ack shows who has answered what (askNext, sequence, find).
//
// The zero value recognizes no ack.
type probeSeries struct {
	// first is the first sequence number. It is random, so that acks are hard to forge.
	first uint32
	// count is how many sequence numbers belong to the series. It grows with each probe of an open series.
	count   uint32
	roundAt Instant
	// length is the length of the list, or 0 in an open series.
	length int
	// turn counts the steps through the list, over all rounds. Modulo length, it is the next index.
	turn int
}

// newOpenSeries returns an open series whose first round is due now.
func (c *core) newOpenSeries() probeSeries {
	return probeSeries{first: c.random.sequence(), roundAt: c.now}
}

// newListedSeries returns a series for a list of that length, with that many kinds of question. Its first round is due now.
func (c *core) newListedSeries(length, questions int) probeSeries {
	first := c.random.sequence()>>1 + 1 // halved, so that the numbers do not wrap to 0, which means "no sequence"
	return probeSeries{first: first, count: uint32(length * questions), roundAt: c.now, length: length}
}

// isAnswer reports whether an ack has one of the sequence numbers of the series.
func (r *probeSeries) isAnswer(ack uint32) bool { return ack-r.first < r.count }

// tryBeginRound reports whether a round is due. If so, it schedules the next round after the interval.
func (r *probeSeries) tryBeginRound(now Instant, interval time.Duration) bool {
	if now < r.roundAt {
		return false
	}
	r.roundAt = now.Add(interval)
	return true
}

// probe sends the next probe of an open series to one member, and returns its sequence number.
func (r *probeSeries) probe(updates *broadcaster, to destination) uint32 {
	sequence := r.first + r.count
	r.count++
	updates.sendProbe(to, sequence)
	updates.peers.routes.noteQuestion(to.key) // if the member stays silent, another transport is tried
	return sequence
}

// askNext runs one round of a listed series. It calls ask for the next indexes, at most steps times, until the round has sent
// probesAtOnce probes. ask reports whether it has sent a probe.
func (r *probeSeries) askNext(steps int, ask func(index int) bool) {
	left := probesAtOnce(r.length)
	for end := r.turn + steps; r.turn < end && left > 0; r.turn++ {
		if ask(r.turn % r.length) {
			left--
		}
	}
}

// passes returns how often the series has gone through its whole list.
func (r *probeSeries) passes() int { return r.turn / r.length }

// sequence returns the sequence number for one kind of question to the member at an index.
func (r *probeSeries) sequence(index, question int) uint32 {
	return r.first + uint32(index*r.questions()+question)
}

// find is the reverse of sequence. ok is false if the ack does not belong to the series.
func (r *probeSeries) find(ack uint32) (index, question int, ok bool) {
	if !r.isAnswer(ack) {
		return 0, 0, false
	}
	offset := int(ack - r.first)
	return offset / r.questions(), offset % r.questions(), true
}

// questions returns the number of kinds of question in a listed series.
func (r *probeSeries) questions() int { return int(r.count) / r.length }

// A round probes one in probeShare members, but no fewer than minDigestProbes and no more than maxDigestProbes.
const (
	probeShare      = 8
	minDigestProbes = 32
	maxDigestProbes = 256
)

// probesAtOnce returns the limit for the probes of one round in a cluster with that many members.
func probesAtOnce(members int) int {
	return min(max(members/probeShare, minDigestProbes), maxDigestProbes)
}
