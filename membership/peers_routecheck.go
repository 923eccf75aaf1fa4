package membership

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// routeCheck chooses the network for a member that shares several with this node. Regular probes do that too, but in a large
// cluster they come too late for a call, and with partners most members get none.
//
// A check probes a member on all networks at once, and the first in this node's order that brings an ack becomes the route.
// Silence is no evidence for the detector.
type routeCheck struct {
	*peers
	// sequence is that of all probes, or 0 before the first one.
	sequence uint32
	// asked has the time of the last question to each member that has sent no ack since.
	asked map[uint64]Instant
	// checks has the last check of each member, for routeCheckPeriods.
	checks map[uint64]checkedRoute
	// begun counts the checks of this period.
	begun int
}

type checkedRoute struct {
	at Instant
	// best is the index in Config.Endpoints of the first network that has answered, or their number.
	best int
}

const (
	// maxRouteChecks limits the checks in a period, each of which can cost a handshake.
	maxRouteChecks = 256
	// routeCheckPeriods is how long questions and checks are remembered.
	routeCheckPeriods = 5
	// The preferred network of a member with a fallback route is tried every healPeriods, for at most maxHealProbes members
	// in a period.
	healPeriods   = 5
	maxHealProbes = 16
)

// noteQuestion notes that a member is asked for an ack, and checks its route if the last question has got none.
func (r *routeCheck) noteQuestion(key uint64) {
	if len(r.cfg.Endpoints) < 2 {
		return
	}
	if _, isRepeated := r.asked[key]; isRepeated {
		r.check(r.member(key))
	}
	r.prepare()
	r.asked[key] = r.now
}

// noteGreeting handles the greeting of a caller, which misses answers. They take this node's route, of which the ack of
// a greeting on another network proves nothing.
func (r *routeCheck) noteGreeting(from *sender) {
	if from.isCurrent && from.entry.Live() && r.addressOf(from.entry).network != from.in.Network {
		r.check(from.entry)
	}
}

// check probes a member on all networks, unless it has just done so. e may be nil.
func (r *routeCheck) check(e *records.Entry) {
	if e == nil || !e.Live() || !r.hasSecondRoute(e) || r.begun == maxRouteChecks {
		return
	}
	if last, ok := r.checks[e.Key()]; !ok || r.now.Sub(last.at) >= r.cfg.GossipInterval {
		r.begun++
		r.probe(e, len(r.cfg.Endpoints))
	}
}

// probe probes a member on the first networks of this node.
func (r *routeCheck) probe(e *records.Entry, networks int) {
	r.prepare()
	r.checks[e.Key()] = checkedRoute{r.now, len(r.cfg.Endpoints)}
	for _, own := range r.cfg.Endpoints[:networks] {
		if to, ok := r.routeVia(own.Network, e); ok {
			r.post(r.openProbe(to, r.sequence))
		}
	}
}

func (r *routeCheck) prepare() {
	if r.sequence == 0 {
		r.sequence, r.asked, r.checks = r.random.sequence(), make(map[uint64]Instant), make(map[uint64]checkedRoute)
	}
}

// rank returns the index of a network in Config.Endpoints, or -1.
func (r *routeCheck) rank(network string) int {
	return slices.IndexFunc(r.cfg.Endpoints, func(own Endpoint) bool { return own.Network == network })
}

// handleAck handles any ack, and reports whether it has changed the route of its sender.
func (r *routeCheck) handleAck(from *sender) (hasChanged bool) {
	if r.sequence == 0 || !from.isCurrent || !from.entry.Live() {
		return false
	}
	e, rank := from.entry, r.rank(from.in.Network)
	delete(r.asked, e.Key())
	last, ok := r.checks[e.Key()]
	if !ok || from.envelope.Ack != r.sequence || rank < 0 || rank >= last.best {
		return false
	}
	r.checks[e.Key()] = checkedRoute{last.at, rank}
	before := r.addressOf(e)
	r.noteAnswerVia(e, from.in.Network)
	return r.addressOf(e) != before
}

// explains reports whether a notice is probably about a check that has waited for a connection. It must not void the probes
// of a member that has crashed.
func (r *routeCheck) explains(in *Inbound) bool {
	if in.Notice != NoticeExpired {
		return false
	}
	for key := range r.checks {
		if e := r.table.Lookup(key); e != nil && e.ListensAt(in.Network, in.Source) {
			return true
		}
	}
	return false
}

// beginPeriod tries the better networks of the members with a fallback route, those first that have waited longest. A new
// fallback route gets a whole check in each period, until it has ended or is reported.
func (r *routeCheck) beginPeriod() {
	if len(r.cfg.Endpoints) < 2 {
		return
	}
	oldest := r.afterPeriods(-routeCheckPeriods)
	maps.DeleteFunc(r.asked, func(_ uint64, at Instant) bool { return at < oldest })
	maps.DeleteFunc(r.checks, func(_ uint64, c checkedRoute) bool { return c.at < oldest })
	r.begun = 0

	var due []*trackedMember
	for i := range r.trackedMembers.Len() {
		if w := r.trackedMembers.At(i); w.fallback.times > 0 && w.fallback.retryAt <= r.now {
			due = append(due, w)
		}
	}
	slices.SortStableFunc(due, func(a, b *trackedMember) int { return cmp.Compare(a.fallback.retryAt, b.fallback.retryAt) })
	for _, w := range due[:min(len(due), maxHealProbes)] {
		w.fallback.retryAt = r.now
		switch e := r.member(w.Key); {
		case e == nil || r.quarantine.has(e):
		case w.fallback.times < reportedAnswers:
			r.check(e)
		default:
			w.fallback.retryAt = r.afterPeriods(healPeriods)
			r.probe(e, max(0, r.rank(w.fallback.network)))
		}
	}
}

// reported returns the fallback routes in use that an event has reported, sorted by member.
func (r *routeCheck) reported() (all []FallbackRouteUsed) {
	for i := range r.trackedMembers.Len() {
		w := r.trackedMembers.At(i)
		if e := r.member(w.Key); e != nil && w.fallback.times >= reportedAnswers && r.hasSecondRoute(e) {
			first, _ := r.preferredRoute(e)
			all = append(all, FallbackRouteUsed{Member: e.ID(), Network: first.network, Fallback: w.fallback.network})
		}
	}
	slices.SortFunc(all, func(a, b FallbackRouteUsed) int { return cmp.Compare(a.Member, b.Member) })
	return all
}
