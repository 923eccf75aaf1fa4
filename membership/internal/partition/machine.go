package partition

import (
	"maps"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// This file decides what a node does when it is cut off from its cluster, and when it returns. The machine is pure: package
// membership reports what the node observes, asks what the node may do, and sends the probes.
//
// # The problem
//
// A node has a table of members, which it shares with other nodes by gossip, and a view, which it shows to its application.
// If no member answers, either all of them have died or the node is cut off, and it cannot tell which.
//
// The view must show the members as dead in both cases, because the application cannot reach them. The table must not. A death
// in the table is a verdict that spreads, so after each loose cable, one node would declare the whole healthy cluster dead.
//
// A node that is cut off therefore has members that are live in its table and dead in its view. Some may really have died
// meanwhile. The phases serve one aim: nobody learns from this table that such a member is live, until there is
// new evidence. The table has two kinds of readers, and each has a phase that gets the evidence first: verifying for other
// processes, and recovering for the node's own application.
//
// # The phases
//
//	connected  --no member is heard for long-->  isolated
//	isolated   --an outsider wants the table-->  verifying
//	verifying  --no member answers the probes->  connected, with the members declared dead
//	isolated or verifying  --a member is heard-> recovering
//	recovering --every member is accounted for-> connected
//	recovering --no member is heard for long-->  isolated
//
// Connected. The view follows the table. The node counts the probe intervals in which it hears no member. After the pause
// tolerance (a setting), it marks its view as stale. Silence alone never makes it declare a death, because a suspicion ages
// only while some member answers. Shortly before the limit, it probes every member once, to find any that are cut off with it.
//
// Isolated. The limit is five times the pause tolerance, which is how long any suspicion without a second accuser lasts. A
// cluster of two has no second accuser to wait for, so there it is about the tolerance itself. The node emits the
// event Isolated and shows all other members as dead. It leaves its table as it is, and keeps contacting its members and seeds.
//
// Verifying. An outsider is a process that the table did not have: a joining node, a restarted seed or an observer,
// which reads the table without joining. If an outsider reaches the node, the network works, and the members are probably dead. The
// outsider waits while the node probes them all. If none answers, the node declares them dead in its table, and then serves the outsider.
// A member that does run refutes that verdict later.
//
// Two outsiders do get unverified members as live (membership/partition_outsider.go). An observer on the node's own host proves
// nothing about the network, so the members on other hosts get no verdict, and the next outsider is verified anew. And a seed that
// has restarted alone, and already trusts its view, gets the table at once. Only by seeing the members fall silent can it learn
// that it may be on the smaller side of a partition, and mark its view as stale.
//
// Recovering. The first datagram of a member ends the isolation, but says nothing about the other members. Each is unconfirmed,
// and stays dead in the view, until it is heard or its record changes. The node probes them all, if they are at most 128.
// It trusts its table about the rest, apart from suspects, once it has the news of an informant, which is a member from before the
// isolation whose datagrams do not say that it lacks members itself.
// If the whole network was down, there is no informant, and the node waits until its probes
// have stopped finding silent members. By then, the node before each dead member on the ring of keys should have accused it. That is
// an estimate: a node cannot notice an outage between two of its probes. If such outages delay the accusation,
// the node shows the dead member as live until it arrives. The view stays stale throughout the recovery.
//
// # The smaller side
//
// Nodes that are cut off together hear each other, so they stay connected, and declare the rest dead. The rest does the same
// to them. When the partition heals, every node refutes the verdict against itself. A node that is also told that applications have
// seen its death steps out for at least half a probe interval: it shows itself as dead and gives up its work, which others
// have taken over (membership/own_selfstate.go). A node that returns from an isolation steps out as soon as it meets a verdict
// against itself, because its own silence confirms the verdict.
//
// If both sides told the other that its deaths were seen, a heal would make the whole cluster step out. So only a node that speaks
// for the majority tells that: it is connected, and has not lately missed more members than it reaches (Count, in count.go).
// Of two equal halves, the one with the smallest node ID speaks. If no side has half of the members, none does.
// A node that joins the smaller side does not make it the larger one, because the other side cannot know of that join.

// phase is one of the phases above.
type phase uint8

const (
	connected phase = iota
	isolated
	verifying
	recovering
)

// These times are in periods. A period is one probe interval.
const (
	// CalmPeriods without a new suspect show that no silent member is left undetected. Each member is probed by
	// another within two periods, and accused within two more. After an isolation, the probe comes within one, and can take longer.
	CalmPeriods = 4
	// InformantPeriods is the time to get the news of an informant, if the tables change too often to become equal.
	InformantPeriods = 2
	// HealPeriods is the time that the members of the larger side need to refute their verdicts when a partition heals.
	HealPeriods = 5
)

// maxProbesAtOnce limits the burst with which the node probes all members.
const maxProbesAtOnce = 512

// Machine is the phase of one node, with the evidence for leaving it. Members are named by their keys in the table.
type Machine struct {
	// period is the probe interval.
	period time.Duration
	phase  phase

	// silentPeriods counts the consecutive periods in which the node has probed and has heard no member.
	silentPeriods int
	// hasHeard is true if a member was heard in the running period.
	hasHeard bool
	// probed is the number of members that NextProbes has handed out, since the silence or the verification began.
	probed int

	// newProcesses has the processes that have entered the table during the isolation. Their records are newer than the
	// silence, so they need no evidence. It is nil unless the node is isolated or verifying.
	newProcesses map[uint64]bool
	// answersDueAt is when the probes of the verification have had their time. It is valid only while verifying.
	answersDueAt records.Instant

	// recovery is the zero value unless the node is recovering.
	recovery recovery

	// minorityUntil is the time until which the node's verdicts may be those of a smaller side. It is independent of the phase.
	minorityUntil records.Instant
}

// recovery is the state of the phase recovering.
type recovery struct {
	// former has the members from before the isolation, with the versions that their records had at its end.
	former map[uint64]records.Subject
	// unconfirmed has the former members for which there is no new evidence. It is never empty: the last confirmation ends the phase.
	unconfirmed map[uint64]bool
	// beganAt is when the isolation ended.
	beganAt records.Instant
	// trustAt is when the node trusts its table about the members that nobody accuses.
	trustAt records.Instant
	// hasInformant is true once an informant was heard. From then on, nothing postpones trustAt.
	hasInformant bool
}

// New returns the machine of a connected node.
func New(probeInterval time.Duration) Machine { return Machine{period: probeInterval} }

// What the node may do.

// IsIsolated reports whether the node is isolated or verifying: it hears no member, and shows all as dead.
func (m *Machine) IsIsolated() bool { return m.phase == isolated || m.phase == verifying }

// IsRecovering reports whether an isolation has ended, and some members are still unconfirmed.
func (m *Machine) IsRecovering() bool { return m.phase == recovering }

// IsUnconfirmed reports whether a recovering node still waits for evidence about a member.
func (m *Machine) IsUnconfirmed(key uint64) bool { return m.recovery.unconfirmed[key] }

// Unconfirmed returns the number of unconfirmed members.
func (m *Machine) Unconfirmed() int { return len(m.recovery.unconfirmed) }

// ShowsAsDead reports whether the view must show another member as dead, whatever the table says.
func (m *Machine) ShowsAsDead(key uint64) bool { return m.IsIsolated() || m.IsUnconfirmed(key) }

// SpeaksForMajority reports whether the deaths that the node shows are probably those that most members show.
func (m *Machine) SpeaksForMajority(now records.Instant) bool {
	return m.phase == connected && now >= m.minorityUntil
}

// NoteMinority notes that the node is on the smaller side now. That counts for HealPeriods longer, because the count
// improves with the first members that return, while the verdicts against the others are still in the table.
func (m *Machine) NoteMinority(now records.Instant) {
	m.minorityUntil = now.Add(HealPeriods * m.period)
}

// From connected to isolated.

// SilentPeriods returns the number of consecutive periods that have ended without a member being heard.
func (m *Machine) SilentPeriods() int { return m.silentPeriods }

// IsSilentFor reports whether a silence of at least that many periods still lasts.
func (m *Machine) IsSilentFor(periods int) bool { return !m.hasHeard && m.silentPeriods >= periods }

// Probes is what the node's probes have found in one period.
type Probes uint8

const (
	// Inconclusive means that the node has sent no probe, or was itself too slow to read the answers in time.
	Inconclusive Probes = iota
	// Answered means that a probe has got an answer, from its target or from a member that was asked to try too.
	Answered
	// Unanswered means that all probes have failed without any answer.
	Unanswered
)

// EndPeriod counts a period, and reports whether the node has become isolated, which takes limit silent periods.
// Failed probes alone are no silence: on the smaller side of a partition, most probes fail, but some members are still heard.
func (m *Machine) EndPeriod(probes Probes, limit int) (hasBecomeIsolated bool) {
	switch {
	case m.hasHeard || probes == Answered:
		m.silentPeriods = 0
		m.probed = 0
	case probes == Unanswered:
		m.silentPeriods++
	}
	m.hasHeard = false
	if m.IsIsolated() || m.silentPeriods < limit {
		return false
	}
	m.phase = isolated
	m.newProcesses = make(map[uint64]bool)
	m.recovery = recovery{}
	return true
}

// NoteAlone notes that the table has no other live member, so that there is no silence to count.
func (m *Machine) NoteAlone() { m.silentPeriods = 0 }

// NextProbes returns which of the node's members to probe now, as a range of positions in their list, so that all have
// had a probe after a number of rounds. The count is not positive if all have.
func (m *Machine) NextProbes(members, rounds int) (first, count int) {
	first = m.probed
	count = min((members-first+rounds-1)/rounds, maxProbesAtOnce)
	m.probed += max(count, 0)
	return first, count
}

// From isolated to verifying.

// Step is what an isolated node must do next about an outsider that wants its table.
type Step uint8

const (
	// Probe the members of NextProbes, and let the outsider wait.
	Probe Step = iota
	// Wait for the answers to the probes.
	Wait
	// Declare the members dead, except the new processes, and then serve the outsider. The caller calls EndIsolation
	// once the table has no other live member, or only new processes.
	Declare
)

// Verify returns the next step of an isolated node. members is the number of other live members in the table, and
// answerTime is how long a probe may take.
func (m *Machine) Verify(now records.Instant, members int, answerTime time.Duration) Step {
	isResultOutdated := now.Sub(m.answersDueAt) > m.period
	switch {
	case m.phase == isolated || isResultOutdated:
		m.phase = verifying
		m.probed = 0
	case now < m.answersDueAt:
		return Wait
	case m.probed+len(m.newProcesses) >= members: // new processes are among the members, and need no probe
		return Declare
	}
	m.answersDueAt = now.Add(answerTime)
	return Probe
}

// AwaitsAnswers reports whether the probes of a verification are under way, and until when.
func (m *Machine) AwaitsAnswers(now records.Instant) (until records.Instant, ok bool) {
	return m.answersDueAt, m.phase == verifying && now < m.answersDueAt
}

// NoteNewProcess notes that the first record of a process has entered the table.
func (m *Machine) NoteNewProcess(key uint64) {
	if m.IsIsolated() {
		m.newProcesses[key] = true
	}
}

// IsNewProcess reports whether a process has entered the table during the present isolation.
func (m *Machine) IsNewProcess(key uint64) bool { return m.newProcesses[key] }

// HasNewProcesses reports whether any process has entered the table during the present isolation.
func (m *Machine) HasNewProcesses() bool { return len(m.newProcesses) > 0 }

// From isolated to recovering, and on to connected.

// NoteHeard notes a datagram of a live member. An isolated node calls EndIsolation instead.
func (m *Machine) NoteHeard() { m.hasHeard = true }

// EndIsolation begins the recovery. members are the other live members in the table. If none of them is from
// before the isolation, the node is connected at once.
func (m *Machine) EndIsolation(now records.Instant, members []records.Subject) {
	r := recovery{
		former:      make(map[uint64]records.Subject),
		unconfirmed: make(map[uint64]bool),
		beganAt:     now,
		trustAt:     now.Add(CalmPeriods * m.period),
	}
	for _, member := range members {
		if !m.newProcesses[member.Key] {
			r.former[member.Key] = member
			r.unconfirmed[member.Key] = true
		}
	}
	*m = Machine{period: m.period, phase: recovering, recovery: r, minorityUntil: m.minorityUntil}
	m.finishRecovery()
}

// Confirm notes new evidence about a member, and reports whether the member was unconfirmed.
func (m *Machine) Confirm(key uint64) bool {
	if !m.IsUnconfirmed(key) {
		return false
	}
	delete(m.recovery.unconfirmed, key)
	m.finishRecovery()
	return true
}

// DropUnconfirmed stops waiting for the members that the table no longer has.
func (m *Machine) DropUnconfirmed(isGone func(key uint64) bool) {
	maps.DeleteFunc(m.recovery.unconfirmed, func(key uint64, _ bool) bool { return isGone(key) })
	m.finishRecovery()
}

// finishRecovery makes the node connected if no member is left to confirm.
func (m *Machine) finishRecovery() {
	if m.phase == recovering && len(m.recovery.unconfirmed) == 0 {
		m.phase = connected
		m.recovery = recovery{}
	}
}

// Former returns the version that a member's record had when the isolation ended. It is the zero value for a new process.
func (m *Machine) Former(key uint64) records.Subject { return m.recovery.former[key] }

// NoteInformant notes that an informant was heard whose table differs. Its news will arrive within InformantPeriods.
func (m *Machine) NoteInformant(now records.Instant) {
	if m.phase == recovering && !m.recovery.hasInformant {
		m.recovery.hasInformant = true
		m.recovery.trustAt = now.Add(InformantPeriods * m.period)
	}
}

// HasInformant reports whether a recovering node has heard an informant.
func (m *Machine) HasInformant() bool { return m.recovery.hasInformant }

// NoteSilentMembers postpones the trust in the table, because probes still find silent members. More of them may be
// undetected, or the network has failed again. A node with an informant learns of these from it instead.
func (m *Machine) NoteSilentMembers(now records.Instant) {
	if m.phase == recovering && !m.recovery.hasInformant {
		m.recovery.trustAt = now.Add(CalmPeriods * m.period)
	}
}

// NoteLateAnswer notes a member that has answered a probe only after helpers were asked. The network may have failed again for a
// moment, and the probes of the dead members would then have proved nothing. This postpones the trust only in the first
// CalmPeriods of the recovery, because a blocked or lossy link causes late answers without end.
func (m *Machine) NoteLateAnswer(now records.Instant) {
	if now.Sub(m.recovery.beganAt) <= CalmPeriods*m.period {
		m.NoteSilentMembers(now)
	}
}

// TrustsTable reports whether a recovering node has waited long enough to confirm all members that nobody accuses.
func (m *Machine) TrustsTable(now records.Instant) bool {
	return m.phase == recovering && now >= m.recovery.trustAt
}
