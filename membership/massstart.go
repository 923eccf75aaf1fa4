package membership

import (
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// massStart connects the node to package pace, which slows the protocol down while many nodes start at the same time. The
// Coordinator passes it received envelopes and changed records, and massStart reports the signs of load in them to core.pace.
type massStart struct {
	*core
	// busySeed is the last node whose envelope said that many nodes are joining through it. It has a meaning only while this node
	// waits for that seed, that is, while pace.OthersThanSeed may not be contacted.
	busySeed destination
	// mustSendDead is true if this node, as a busy seed over connections, has put off sending the list of dead members to the new
	// nodes (deadRelay). takeMustSendDead clears it after the mass start.
	mustSendDead bool
}

// isStart reports whether a record may be one of the two that a member publishes when it starts: Joining, and then Up. Their
// incarnation is 0, because the member has not had to refute a suspicion yet.
func isStart(e *records.Entry) bool {
	isJoiningOrUp := e.Status() == StatusJoining || e.Status() == StatusUp
	return isJoiningOrUp && e.Incarnation() == 0
}

// noteRecord counts a changed record if it shows that a member has started. It reports whether the record belongs to a mass start.
func (m *massStart) noteRecord(e *records.Entry, outcome records.Outcome) bool {
	if !isStart(e) || outcome.Has(records.StateVersionOnly) {
		return false
	}
	isUp := e.Status() == StatusUp
	if isUp {
		m.pace.NoteJoinFinished()
	}
	// All members are new to a node that is joining itself, although those that are Up may have started long ago.
	isNewMember := m.isJoined && outcome.Has(records.Started)
	if !isUp || m.pace.InMassStart() || isNewMember {
		m.pace.NoteStarts(1)
	}
	return m.pace.InMassStart()
}

// noteAnswer reports how long the member with the key took to answer a probe. A time of 0 means unknown, and is ignored.
func (m *massStart) noteAnswer(key uint64, took time.Duration) {
	if took != 0 {
		m.pace.NoteAnswer(m.describeAnswer(key, took))
	}
}

// noteJoinAnswer reports how long the node with the key took to answer this node's Join, or its first requests for records.
func (m *massStart) noteJoinAnswer(key uint64, took time.Duration) {
	m.pace.NoteJoinAnswer(m.describeAnswer(key, took))
}

func (m *massStart) describeAnswer(key uint64, took time.Duration) pace.Answer {
	e := m.table.Lookup(key)
	return pace.Answer{Took: took, MaxRoundTrip: m.rtt.MaxTimeout(), IsFromOtherZone: e != nil && e.Zone() != m.cfg.Zone}
}

// noteBusy reads the flag with which the sender of an envelope says that it is a busy seed.
func (m *massStart) noteBusy(from *sender) {
	if !hasFlag(from, hearsayv1.EnvelopeFlagBusy) {
		m.pace.NoteNotBusy(from.envelope.Sender)
		return
	}
	m.pace.NoteBusySeed(from.envelope.Sender)
	m.busySeed = m.replyTo(from)
}

// noteJoin counts a Join from the new node with the key. It reports whether more nodes are joining than this seed should serve.
func (m *massStart) noteJoin(key uint64) bool {
	isOverloaded, isNewlyBusy := m.pace.NoteJoin(key)
	if isNewlyBusy {
		m.emit(SeedBusy{})
	}
	// Config.Partners is set if each peer needs a connection.
	if m.pace.IsBusy() && m.cfg.Partners {
		m.mustSendDead = true
	}
	return isOverloaded
}

// takeMustSendDead reports, once, that a mass start has ended whose nodes still need the list of dead members from this seed.
// since is when that mass start began.
func (m *massStart) takeMustSendDead() (since Instant, isDue bool) {
	if !m.mustSendDead || m.pace.InMassStart() {
		return 0, false
	}
	m.mustSendDead = false
	return m.pace.MassStartSince(), true
}

// isJoiningHere reports whether a member is joining with this node as its seed. Only the sender of the last Join is remembered,
// and in a mass start the result is always false.
func (m *massStart) isJoiningHere(e *records.Entry) bool {
	return e.Key() == m.pace.LastJoiner() && e.Status() == StatusJoining && !m.pace.InMassStart()
}
