package membership

import (
	"maps"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/data/traffic"
	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
)

// jumboPaths decides which members get several fragments of a call in one datagram, of up to Config.JumboBytes.
//
// While large messages flow to a member, it gets probes of that size. An ack shows both that the path carries them and that the member
// accepts them, and counts for one probe interval. The fragments keep their size, so a call goes on in ordinary datagrams when the
// acks end.
type jumboPaths struct {
	base
	// paths has the members that have recently been sent fragments, by their keys.
	paths map[uint64]jumboPath
}

// jumboPath is what the probes have shown about the way to one member.
type jumboPath struct {
	// sequence is the random sequence number that all probes of the path share.
	sequence uint32
	// unanswered counts the probes since the last ack.
	unanswered int
	// probeAt is the earliest time of the next probe.
	probeAt Instant
	// provenUntil is when the last ack ceases to count.
	provenUntil Instant
}

const (
	// jumboProbesPerPeriod is the number of probes in a probe interval. The path loses its proof only if all of them are lost.
	jumboProbesPerPeriod = 4
	// jumboRestPeriods is the time between probes after that, in probe intervals. A member that refuses them counts each as a drop.
	jumboRestPeriods = 30
)

// bulkBudget returns the size of the largest envelope for a member that begins with a fragment. It sends a probe if one is due, and
// the message is so large that the probe adds little. No draft may be open.
func (j *jumboPaths) bulkBudget(to destination, fragment *hearsayv1.AppMessage) int {
	if j.cfg.JumboBytes <= j.cfg.MaxEnvelopeBytes {
		return j.cfg.MaxEnvelopeBytes
	}
	path := j.paths[to.key]
	if j.now >= path.probeAt && fragment.LastPiece >= calls.MaxRun {
		j.probe(to, path)
	}
	if j.now < path.provenUntil {
		return j.cfg.JumboBytes
	}
	return j.cfg.MaxEnvelopeBytes
}

func (j *jumboPaths) probe(to destination, path jumboPath) {
	if j.paths == nil {
		j.paths = make(map[uint64]jumboPath)
	}
	if path.sequence == 0 {
		path.sequence = j.random.sequence()
	}
	path.unanswered++
	path.probeAt = j.now.Add(j.probeGap())
	if path.unanswered > jumboProbesPerPeriod {
		path.probeAt = j.afterPeriods(jumboRestPeriods)
	}
	j.paths[to.key] = path

	d := j.openProbe(to, path.sequence)
	d.padTo(j.cfg.JumboBytes)
	d.class = traffic.ClassBulk
	j.post(d)
}

func (j *jumboPaths) probeGap() time.Duration { return j.cfg.ProbeInterval / jumboProbesPerPeriod }

// handleAck handles any ack, and takes that of a probe as proof.
func (j *jumboPaths) handleAck(env *hearsayv1.Envelope) {
	path, isProbed := j.paths[env.Sender]
	if !isProbed || env.Ack != path.sequence {
		return
	}
	path.unanswered = 0
	path.probeAt = min(path.probeAt, j.now.Add(j.probeGap()))
	path.provenUntil = j.afterPeriods(1)
	j.paths[env.Sender] = path
}

// sweep forgets the members that no longer get fragments. It runs once in each probe interval.
func (j *jumboPaths) sweep() {
	maps.DeleteFunc(j.paths, func(_ uint64, path jumboPath) bool { return path.probeAt < j.afterPeriods(-jumboRestPeriods) })
}
