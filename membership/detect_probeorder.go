package membership

import (
	"math/rand/v2"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

// This file chooses the target of the regular probe, which Coordinator.beginPeriod starts in each probe interval. The probes
// alternate between two choices:
//
//   - This node's successor, the next member on the ring of keys (peers_ring.go). That bounds how long a crash goes unnoticed.
//     After an isolation, it is also probed out of turn until there is news of it (partition_recovery.go).
//   - The next member in a random order (probeOrder). That tests all links in time.
//
// The record of an untrusted member may be forged, so such a member gets few probes and cannot be a successor.

// probeNext starts the regular probe of a probe interval. Its results have the same meaning as in prober.start.
func (p *prober) probeNext() (o suspicion.Outcome, isOver bool) {
	p.testSuccessor()
	p.startReservedProbe()
	p.turn++
	switch e := p.successorToProbe(); {
	case e == nil:
	case p.turn%2 == 1:
		return p.start(e)
	case p.partition.IsUnconfirmed(e.Key()):
		p.start(e) // out of turn, because all recovering nodes will soon take a member for live that nobody accuses
	}
	direct, indirect := p.nextInRandomOrder()
	if indirect != nil {
		p.start(indirect) // in addition, so that it does not delay the probes of the other members
	}
	if direct == nil {
		return o, false
	}
	return p.start(direct)
}

// nextInRandomOrder advances the random order to the next member that this node can probe directly. indirect is the last member
// on the way that shares no network with this node, so that only helpers can probe it. Either result can be nil.
func (p *prober) nextInRandomOrder() (direct, indirect *records.Entry) {
	// Forged records must not use up the probes of real members, so every second random probe skips untrusted members.
	skipsUntrusted := p.turn%4 == 2
	isWanted := func(key uint64) bool {
		e := p.livePeer(key)
		if e == nil || p.quarantine.has(e) {
			return false
		}
		if !p.peers.isDirect(e) {
			indirect = e
			return false
		}
		isSkipped := skipsUntrusted && !p.table.IsTrusted(e)
		return p.peers.getsProbes(e) && !isSkipped
	}
	appendAll := func(keys []uint64) []uint64 {
		keys = slices.Grow(keys, len(p.table.Peers()))
		for _, e := range p.table.Peers() {
			keys = append(keys, e.Key())
		}
		return keys
	}
	p.order.addNew(p.now, p.table)
	key, ok := p.order.next(isWanted, appendAll)
	if !ok {
		return nil, indirect
	}
	return p.table.Lookup(key), indirect
}

// successorToProbe returns the nearest successor that is neither accused nor quarantined, or nil. An accused member needs no
// regular probe, because the detector has already picked members to probe it.
func (p *prober) successorToProbe() *records.Entry {
	for _, key := range p.peers.successorKeys() {
		if e := p.livePeer(key); e != nil && !e.Accused() && !p.quarantine.has(e) {
			return e
		}
	}
	return nil
}

// testSuccessor lets an untrusted member that should be this node's successor prove that it exists. It sends the member one
// datagram, whose loss is no evidence. If the member is still untrusted at the next call, it gets a real probe.
//
// Accused members are passed over. So the member after a failing successor has become a successor by the time of the death,
// and learns of the death from this node. A node that talks only to overlay peers leaves all this to the greeter.
func (p *prober) testSuccessor() {
	if p.peers.usesOverlay() {
		return
	}
	p.peers.updateNeighbours()
	for _, key := range p.peers.neighbours.successorCandidates {
		e := p.livePeer(key)
		if e == nil || e.Accused() {
			continue
		}
		if key == p.testedSuccessor {
			p.reserveProbe(e)
		} else if to, ok := p.peers.route(e); ok && !p.table.IsTrusted(e) {
			p.testedSuccessor = key
			p.updates.sendProbe(to, p.random.sequence())
		}
		return
	}
}

// reserveProbe reserves the next permit of takeProbePermit for an untrusted member that follows this node on the ring of keys. If
// that member has crashed together with its predecessor, only chance would find it otherwise. There is one reservation at a time.
func (p *prober) reserveProbe(e *records.Entry) {
	if p.reservedFor == 0 && !p.table.IsTrusted(e) && !p.isPending(e) {
		p.reservedFor = e.Key()
	}
}

// startReservedProbe starts the probe that reserveProbe has reserved, if it is still needed and the rate limit allows it by now.
func (p *prober) startReservedProbe() {
	switch e := p.livePeer(p.reservedFor); {
	case e == nil || e.Accused() || p.table.IsTrusted(e):
		p.reservedFor = 0
	case p.now >= p.nextUntrustedProbeAt:
		p.reservedFor = 0
		p.start(e)
	}
}

// untrustedProbesWithOverlay is the number of untrusted members that a node with Config.Partners may contact in a probe interval.
// Such a node talks to a few overlay peers, and so never hears from most of the real members.
const untrustedProbesWithOverlay = 8

// takeProbePermit reports whether this node may probe a member now. Only untrusted members are limited, to one in each probe
// interval or untrustedProbesWithOverlay, because a forged record could direct the probes at a third party. next is the state of
// the limit: the earliest time of the next permit. Taking a permit advances it.
func (p *prober) takeProbePermit(e *records.Entry, next *Instant) bool {
	if p.table.IsTrusted(e) {
		return true
	}
	if p.now < *next {
		return false
	}
	gap := p.cfg.ProbeInterval
	if p.cfg.Partners {
		gap /= untrustedProbesWithOverlay
	}
	// Unused permits accumulate for one probe interval at most.
	*next = max(*next, p.now.Add(gap-p.cfg.ProbeInterval)).Add(gap)
	return true
}

// probeOrder is the random order of the probes: a shuffled list of the members, which is built and shuffled again after each pass.
// Of n members, each is therefore probed once in a pass, and is never left out for more than 2n−1 probes (SWIM §4.3).
type probeOrder struct {
	// keys has the members of the current pass. Some may have died since it began.
	keys []uint64
	// position is the index in keys of the next member, or len(keys) at the end of a pass.
	position int
	rng      *rand.Rand
	// version is the version of the member table that addNew has last read.
	version uint64
	// readAt is when addNew last ran.
	readAt Instant
}

const (
	// maxRestOfPass is the length of the rest of a pass from which new members must wait for the next pass.
	maxRestOfPass = 1 << 17
	// maxDuplicateSearch limits how far add looks ahead for a duplicate.
	maxDuplicateSearch = 1024
)

// addNew adds the members that have joined or returned since its last call to the current pass. At the end of a pass that is
// unnecessary, because the next pass has all members.
func (r *probeOrder) addNew(now Instant, table *records.Table) {
	if r.position < len(r.keys) {
		for e := range table.ChangedSince(r.version) {
			if e.Live() && e.VerdictChangedAt() > r.readAt {
				r.add(e.Key())
			}
		}
	}
	r.version = table.Version()
	r.readAt = now
}

// add inserts a member at a random position in the rest of the pass, unless it finds the member there. The search is limited, so
// in a large cluster a member can be in a pass twice.
func (r *probeOrder) add(key uint64) {
	rest := r.keys[r.position:]
	if len(rest) >= maxRestOfPass || slices.Contains(rest[:min(len(rest), maxDuplicateSearch)], key) {
		return
	}
	r.keys = append(r.keys, key)
	last := len(r.keys) - 1
	other := r.position + r.rng.IntN(last-r.position+1)
	r.keys[last], r.keys[other] = r.keys[other], r.keys[last]
}

// next returns the key of the next member for which isWanted is true, and whether there is one. It searches the rest of this
// pass and one whole further pass. refill appends the members of a new pass to keys.
func (r *probeOrder) next(isWanted func(key uint64) bool, refill func(keys []uint64) []uint64) (uint64, bool) {
	for range 2 {
		for r.position < len(r.keys) {
			key := r.keys[r.position]
			r.position++
			if isWanted(key) {
				return key, true
			}
		}
		r.keys = refill(r.keys[:0])
		r.position = 0
		r.rng.Shuffle(len(r.keys), func(i, j int) { r.keys[i], r.keys[j] = r.keys[j], r.keys[i] })
	}
	return 0, false
}
