package membership

import (
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/data/traffic"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// pathMTU finds black holes: paths that lose large datagrams without an error (as in RFC 8899, with only two sizes).
//
// It watches one exchange at a time that needs large datagrams. If no response comes, it sends the peer pairs of a large and a
// small probe, whose acks are padded to the same sizes. If only small acks come back, the node falls back to smallBudget, and a
// flag in its envelopes asks others to send it small datagrams too. The fallback applies to all peers, because a black hole is
// rarely on one path only, and small datagrams cost little more.
//
// Each envelope that is sent passes noteSent, and each that arrives passes noteEnvelope. Senders read the result from
// core.budget.
type pathMTU struct {
	*core
	// phase is the current step of the search.
	phase mtuPhase
	// endsAt is when the phase times out. It has no meaning in mtuIdle.
	endsAt Instant
	// peer is the node whose path is being watched or tested.
	peer destination
	// large is the sequence number of the watched exchange, and then of all large probes. Its ack shows that the path is good.
	large uint32
	// small is the sequence number of all small probes.
	small uint32
	// smallAcks counts the acks of small probes in this test. It never exceeds pairs.
	smallAcks int
	// pairs counts the pairs of probes that this test has sent.
	pairs int
	// pairAt is when the next pair is due.
	pairAt Instant
	// wantSmall has the keys of the nodes whose last envelope asked for small datagrams.
	wantSmall map[uint64]bool
}

// mtuPhase is how far the search for a black hole has come.
type mtuPhase uint8

const (
	mtuIdle       mtuPhase = iota // no exchange is being watched
	mtuWatching                   // an exchange waits for its response
	mtuGreeting                   // no response came, and a small probe asks whether the peer is there at all
	mtuTesting                    // the peer gets pairs of probes
	mtuResting                    // the test has found no black hole, and the next test must wait
	mtuFallenBack                 // the test has found a black hole, and the node sends only small datagrams
)

const (
	// smallBudget fits an MTU of 576 bytes, with the headers of IP, UDP and encryption.
	smallBudget = 448
	// blackHoleAcks small acks without a large one prove a black hole. Random loss of any rate does that in fewer than
	// one of 2^blackHoleAcks tests.
	blackHoleAcks = 20
	// A test lasts mtuTestPeriods probe intervals at most, with mtuPairsPerPeriod pairs in each.
	mtuTestPeriods    = 4
	mtuPairsPerPeriod = 20
	// mtuRestPeriods is the pause after a test, in probe intervals. A lossy network would otherwise cause constant tests.
	mtuRestPeriods = 10
	// fallbackPeriods is the number of probe intervals after which the node tries large datagrams again.
	fallbackPeriods = 600
	// maxWantSmall limits pathMTU.wantSmall. A node that is forgotten asks again with its next envelope.
	maxWantSmall = 1024
	// paddingOverhead is the encoded size of the protobuf tag and length of Envelope.padding.
	paddingOverhead = 4
)

// hasStreams reports whether the transport carries envelopes larger than a datagram. Such a transport handles the path MTU
// itself.
func (c *core) hasStreams() bool { return c.cfg.MaxEnvelopeBytes > c.cfg.DatagramBudget }

// isReliable reports whether the transport to a destination retransmits and orders data itself.
func (c *core) isReliable(to destination) bool {
	return slices.Contains(c.cfg.ReliableNetworks, to.network)
}

// budget returns the size of the largest envelope for one datagram to a destination.
func (c *core) budget(to destination) int {
	if c.mtu.hasFallenBack() || c.mtu.wantSmall[to.key] {
		return min(smallBudget, c.cfg.DatagramBudget)
	}
	return c.cfg.DatagramBudget
}

func (m *pathMTU) hasFallenBack() bool { return m.phase == mtuFallenBack }

// enter begins a phase that times out after a number of probe intervals.
func (m *pathMTU) enter(phase mtuPhase, periods time.Duration) {
	m.phase = phase
	m.endsAt = m.afterPeriods(periods)
}

// mayHelp reports whether a fallback would make the datagrams to a known node smaller.
func (m *pathMTU) mayHelp(to destination) bool {
	return to.key != 0 && !m.hasStreams() && m.budget(to) > smallBudget
}

// noteSent begins to watch an outgoing request that needs large datagrams, unless a search is under way.
// A probe for jumbo frames (call_jumbo.go) is bulk, and its loss says nothing about ordinary datagrams.
func (m *pathMTU) noteSent(d *draft) {
	if m.phase == mtuIdle && d.class != traffic.ClassBulk && needsLargeDatagrams(&d.envelope) && m.mayHelp(d.to) {
		m.peer = d.to
		m.large = d.envelope.Sequence
		m.enter(mtuWatching, 1)
	}
}

// needsLargeDatagrams reports whether an envelope expects an answer, and one of the two is likely to be large.
func needsLargeDatagrams(env *hearsayv1.Envelope) bool {
	switch {
	case env.Sequence == 0:
		return false
	// These requests compare or fetch the whole member table.
	case env.BucketFingerprints != nil, env.Listing != nil:
		return true
	case env.SyncRequest != nil:
		return len(env.SyncRequest.Fingerprints) > 0 || len(env.SyncRequest.States) > 0
	}
	return env.Probe != 0 && env.Size() > smallBudget
}

// suspect has the next step test the path to a peer, because repeated requests for member state make no progress. noteSent can
// miss that case: the short last datagram of each response may get through.
func (m *pathMTU) suspect(to destination) {
	// Only mtuIdle and mtuWatching give way: a test, its pause and a fallback run to their end.
	if m.phase <= mtuWatching && m.mayHelp(to) {
		m.peer = to
		m.large = 0
		m.enter(mtuWatching, 0)
	}
}

// noteEnvelope notes which size the sender wants, and what its ack proves.
func (m *pathMTU) noteEnvelope(env *hearsayv1.Envelope) {
	if env.Flags&uint32(hearsayv1.EnvelopeFlagSmallDatagrams) == 0 {
		delete(m.wantSmall, env.Sender)
	} else {
		if m.wantSmall == nil || len(m.wantSmall) == maxWantSmall {
			m.wantSmall = make(map[uint64]bool)
		}
		m.wantSmall[env.Sender] = true
	}
	switch {
	case env.Ack == 0 || env.Sender != m.peer.key: // not a response of the peer in question
	case m.phase == mtuWatching && env.Ack == m.large:
		m.phase = mtuIdle
	case m.phase == mtuGreeting && env.Ack == m.small:
		m.pairs = 0
		m.smallAcks = 0
		m.pairAt = m.now
		m.enter(mtuTesting, mtuTestPeriods)
	case m.phase == mtuTesting && env.Ack == m.large:
		m.enter(mtuResting, mtuRestPeriods)
	case m.phase == mtuTesting && env.Ack == m.small:
		m.smallAcks = min(m.smallAcks+1, m.pairs) // the network may duplicate them
		if m.smallAcks == blackHoleAcks {
			m.enter(mtuFallenBack, fallbackPeriods)
		}
	}
}

// step ends a phase or sends the probes that are due. It returns the time of the next call.
func (m *pathMTU) step() Instant {
	switch {
	case m.now < m.endsAt: // the phase goes on
	// No response came. Test the path, unless the load of many starting nodes explains that.
	case m.phase == mtuWatching && m.pace.MayInfer(pace.Failure):
		m.large = m.random.sequence()
		m.small = m.random.sequence()
		m.enter(mtuGreeting, 1)
		m.probe(m.small, 0)
	case m.phase == mtuTesting:
		m.enter(mtuResting, mtuRestPeriods)
	default:
		m.phase = mtuIdle
	}
	switch m.phase {
	case mtuIdle:
		return Never
	case mtuTesting:
		return m.sendPair()
	}
	return m.endsAt
}

// sendPair sends a pair of probes if it is due, and returns the time of the next one.
func (m *pathMTU) sendPair() Instant {
	if m.now >= m.pairAt {
		m.pairs++
		m.pairAt = m.now.Add(m.cfg.ProbeInterval / mtuPairsPerPeriod)
		m.probe(m.large, m.cfg.DatagramBudget)
		m.probe(m.small, 0)
	}
	return m.pairAt
}

// probe sends the peer a probe that is padded to size bytes, or as little as possible for 0.
func (m *pathMTU) probe(sequence uint32, size int) {
	d := m.openProbe(m.peer, sequence)
	d.padTo(size)
	m.post(d)
}

// answer acknowledges a padded probe with as many bytes, which tests the way back.
func (m *pathMTU) answer(from *sender) {
	d := m.openAnswer(m.replyTo(from), from.envelope.Sequence)
	d.padTo(min(from.envelope.Size(), m.cfg.DatagramBudget))
	m.postTo(from, d)
}

// padTo pads the envelope to a size, with at least one byte.
func (d *draft) padTo(size int) {
	d.envelope.Padding = make([]byte, max(size-d.envelope.Size()-paddingOverhead, 1))
}
