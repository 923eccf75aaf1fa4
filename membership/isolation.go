package membership

import (
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// isolation detects that this node receives nothing from other members. Either all of
// them died or this node is cut off, which is more likely. So it accuses no member.
//
// Failed probes alone do not prove an isolation. On the small side of a split, most
// probes fail, but neighbours still send datagrams.
type isolation struct {
	isOn bool
	// silentPeriods counts the periods since the last datagram from a member. hasReceived:
	// there was one in this period.
	silentPeriods int
	hasReceived   bool
	// probed counts the members that probeAll has probed in this silence.
	probed int
	// verifiedAt is when the probes of verifyMembers have had their time, or 0.
	verifiedAt Instant
	// newcomers has the keys of the processes that have entered the table during the isolation, and arrivals of those that
	// did during the probes.
	newcomers, arrivals map[uint64]bool
}

func (s *isolation) isVerifying(now Instant) bool { return s.isOn && now < s.verifiedAt }

// noteArrival notes the first record of a process.
func (s *isolation) noteArrival(now Instant, key uint64) {
	if s.isOn {
		s.newcomers[key] = true
	}
	if s.isVerifying(now) {
		s.arrivals[key] = true
	}
}

// isCutOff reports whether no member has answered for the pause tolerance.
func (c *core) isCutOff() bool {
	s := &c.isolation
	return s.isOn || !s.hasReceived && s.silentPeriods >= c.cfg.tolerancePeriods() && c.pace.IsEvidence(pace.OfFailure)
}

// endPeriod ends a period with its results, and reports whether the isolation begins.
// It begins after limit silent periods. A period without a probe, or in which the
// driver called too late for an answer, proves nothing.
func (s *isolation) endPeriod(report suspicion.Report, limit int) bool {
	switch {
	case s.hasReceived || report.HasAnswers():
		s.silentPeriods, s.probed = 0, 0
	case report.Sent > 0 && report.Voided == 0:
		s.silentPeriods++
	}
	s.hasReceived = false
	if s.isOn || s.silentPeriods < limit {
		return false
	}
	s.isOn, s.newcomers = true, map[uint64]bool{}
	return true
}

// stepIsolation ends a period, and reports whether an isolation has begun. The limit is the time after which a
// lone accuser declares a death. With a single other member there is no helper and no
// other accuser, and the pause tolerance is enough.
func (d *detector) stepIsolation() (hasBegun bool) {
	live := d.table.LiveCount()
	if live < 2 {
		d.isolation.silentPeriods = 0
		d.noteReceived()
		return false
	}
	limit := suspicion.LonePeriods(d.cfg.tolerancePeriods())
	if live == 2 {
		limit = d.patienceWithOnlyPeer()
	}
	if d.isolation.endPeriod(d.prober.report, limit) {
		d.emit(Isolated{})
		d.recompute(d.table.Peers()...)
		return true
	}
	if left := limit - d.isolation.silentPeriods; live > 2 && !d.isolation.isOn && left <= d.cfg.tolerancePeriods() {
		d.probeAll(left)
	}
	return false
}

// patienceWithOnlyPeer returns the periods for which the other member of two may be silent.
func (d *detector) patienceWithOnlyPeer() int {
	c := suspicion.Case{Accusers: 1, Live: 2}
	for _, e := range d.table.Peers() {
		c.WasSlow = d.wasSlow(e)
		if d.tracked(e.Key()).isPortClosed {
			c.Proofs = 1
		}
	}
	return c.Patience(d.cfg.tolerancePeriods())
}

// wasOnlyPeerSlow reports whether an envelope ends a brief silence of the other member of two, which nobody can accuse.
func (d *detector) wasOnlyPeerSlow() bool {
	silent := d.isolation.silentPeriods
	return silent > 1 && len(d.table.Peers()) == 1 && silent <= d.cfg.tolerancePeriods()+suspicion.BriefPeriods(d.cfg.tolerancePeriods())
}

// noteReceived reacts to a datagram from a live member. A node without other members is
// not isolated either.
func (d *detector) noteReceived() {
	d.isolation.hasReceived = true
	if d.isolation.isOn {
		d.beginRecovery()
		d.isolation = isolation{}
		d.emit(Isolated{Recovered: true})
		d.recompute(d.table.Peers()...)
	}
}

// verifyMembers handles a question of a node that is no member to an isolated node: of a joining node or an
// observer. The node can be reached, so the others are more likely dead than itself cut off. The
// first question makes it probe all of them. If none has answered within verificationTime, it declares them
// dead, and verifyMembers returns true: the node can answer. Otherwise, a new member would see the dead as up.
// A live member refutes the verdict.
//
// A question from the own host says nothing about members on others. A process that becomes a member ends the isolation
// all the same, so it asks from anotherHost.
func (d *detector) verifyMembers(from netip.Addr) (isOver bool) {
	s := &d.isolation
	switch {
	case !s.isOn:
		return true
	case s.verifiedAt == 0 || d.now.Sub(s.verifiedAt) > d.cfg.ProbeInterval:
		s.verifiedAt, s.probed = d.now.Add(d.verificationTime()), 0
		s.arrivals = map[uint64]bool{}
		d.probeAll(1)
		return false
	case d.now < s.verifiedAt:
		return false
	case s.probed+len(s.arrivals) < len(d.table.Peers()):
		s.verifiedAt = d.now.Add(d.verificationTime())
		d.probeAll(1)
		return false
	}
	isFromHere := d.isOnOwnHost(from)
	for _, e := range slices.Clone(d.table.Peers()) {
		if s.arrivals[e.Key()] {
			continue
		}
		if endpoints := e.Endpoints(); !isFromHere || len(endpoints) > 0 && d.isOnOwnHost(endpoints[0].Address.Addr()) {
			d.accuse(e, hearsayv1.EvidenceSilence)
			d.declare(e)
		}
	}
	if len(s.arrivals) > 0 {
		d.noteReceived()
	}
	return true
}

// anotherHost is an address that the own host does not have.
var anotherHost netip.Addr

// verificationTime is half a period, or up to a whole one if distant members need that for a handshake and an answer.
func (d *detector) verificationTime() time.Duration {
	return min(max(d.cfg.ProbeInterval/2, pace.HandshakeTrips*d.distances.Farthest()), d.cfg.ProbeInterval)
}

// declareAll declares all other members dead, on the word of an operator. That ends an isolation.
func (d *detector) declareAll() {
	for _, e := range slices.Clone(d.table.Peers()) {
		d.accuse(e, hearsayv1.EvidenceSilence)
		d.publishVerdict(e, hearsayv1.VerdictDead) // also if this node delays its return, which nobody else can end
	}
	d.noteReceived()
}

// isOnOwnHost reports whether an address is that of this node or a loopback address.
func (d *detector) isOnOwnHost(ip netip.Addr) bool {
	return ip.IsLoopback() || slices.ContainsFunc(d.cfg.Endpoints, func(e Endpoint) bool { return e.Address.Addr() == ip })
}

// maxProbesPerPeriod limits the probes of probeAll in one period.
const maxProbesPerPeriod = 512

// probeAll probes every member once in the periods that are left before the isolation.
// If two of many members are cut off together, their normal probes rarely find each
// other in this time.
func (d *detector) probeAll(periodsLeft int) {
	s, peers := &d.isolation, d.table.Peers()
	for range min((len(peers)-s.probed+periodsLeft-1)/periodsLeft, maxProbesPerPeriod) {
		d.updates.greet(peers[s.probed%len(peers)])
		s.probed++
	}
}
