package membership

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// probeSeries asks all members in rounds, and recognizes their acks. Its probes have consecutive sequences, so it stores
// nothing for each of them. What is asked, and which answer is enough, is up to its owner: the tally, a checklist, the
// poll of the lease, or a checkup.
//
// An open roll call asks whoever is a member at the time, and numbers its probes as it sends them. A listed one goes
// through a fixed list, in which each place has its own sequences. The zero value recognizes no ack.
type probeSeries struct {
	// The sequences are the count numbers from first on.
	first, count uint32
	// roundAt is when the next round is due.
	roundAt Instant
	// places is the length of the list, and turn counts the steps through it, over all rounds.
	places, turn int
}

// newOpenSeries begins an open roll call.
func (c *core) newOpenSeries() probeSeries {
	return probeSeries{first: c.random.sequence(), roundAt: c.now}
}

// newListedSeries begins a listed roll call with a number of different questions for each place.
func (c *core) newListedSeries(places, questions int) probeSeries {
	return probeSeries{first: c.random.sequence()>>1 + 1, count: uint32(places * questions), roundAt: c.now, places: places}
}

// hasAsked reports whether any ack can count.
func (r *probeSeries) hasAsked() bool { return r.count > 0 }

// cancel makes all acks void.
func (r *probeSeries) cancel() { r.count = 0 }

// isAnswer reports whether an ack belongs to this roll call.
func (r *probeSeries) isAnswer(ack uint32) bool { return ack-r.first < r.count }

// beginRound reports whether a round is due. If so, the next one is due after the interval.
func (r *probeSeries) beginRound(now Instant, interval time.Duration) bool {
	if now < r.roundAt {
		return false
	}
	r.roundAt = now.Add(interval)
	return true
}

// probe asks one member of an open roll call, and returns the sequence.
func (r *probeSeries) probe(updates *broadcaster, to destination) uint32 {
	sequence := r.first + r.count
	r.count++
	updates.sendProbe(to, sequence)
	updates.peers.routes.noteQuestion(to.key)
	return sequence
}

// probeMissing asks up to limit random members of an open roll call.
func (r *probeSeries) probeMissing(updates *broadcaster, limit int, isDone func(*records.Entry) bool) {
	for _, e := range updates.peers.pickAny(limit, isDone) {
		r.probe(updates, updates.peers.addressOf(e))
	}
}

// askNext goes through the next places of the list, at most steps, until the round is full. ask reports
// whether the place needed a question.
func (r *probeSeries) askNext(steps int, ask func(place int) bool) {
	left := probesAtOnce(r.places)
	for end := r.turn + steps; r.turn < end && left > 0; r.turn++ {
		if ask(r.turn % r.places) {
			left--
		}
	}
}

// passes returns how often the roll call has gone through its whole list.
func (r *probeSeries) passes() int { return r.turn / r.places }

// sequence returns the sequence of a question to a place.
func (r *probeSeries) sequence(place, question int) uint32 {
	return r.first + uint32(place*r.questions()+question)
}

// find returns the place and the question that an ack answers.
func (r *probeSeries) find(ack uint32) (place, question int, ok bool) {
	if !r.isAnswer(ack) {
		return 0, 0, false
	}
	offset := int(ack - r.first)
	return offset / r.questions(), offset % r.questions(), true
}

func (r *probeSeries) questions() int { return int(r.count) / r.places }

// A node that wants all members asks an eighth of them in each gossip interval, within these limits.
const (
	digestProbeShare = 8
	minDigestProbes  = 32
	maxDigestProbes  = 256
)

func probesAtOnce(members int) int {
	return min(max(members/digestProbeShare, minDigestProbes), maxDigestProbes)
}
