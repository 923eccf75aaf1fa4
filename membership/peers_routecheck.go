package membership

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// routeCheck finds a working network for a member that shares several networks with this node, such as QUIC and TCP, when a
// firewall blocks the preferred one. Regular probes find that too. But in a large cluster they come too late for a waiting
// call, and over connections most members get none.
//
// A check probes the member on all networks at once. Of the networks that bring an ack, the first in Config.Endpoints
// becomes the route (peers_route.go). If that is not the preferred network, it is a fallback route, and beginPeriod keeps
// trying the better ones. A check without any ack is no evidence for the failure detector. Calls, and parts that probe all
// members, start the checks.
type routeCheck struct {
	*peers
	// sequence is the random number that the probes of all checks share, and by which handleAck recognises their acks. It is 0,
	// and the maps are nil, until prepare runs.
	sequence uint32
	// asked has, by key, the time of the last noteQuestion for each member that has sent no ack since.
	asked map[uint64]Instant
	// checks has, by key, the latest check of each member.
	checks map[uint64]checkedRoute
	// begun counts the checks in the current probe interval, up to maxRouteChecks.
	begun int
}

type checkedRoute struct {
	// at is when the probes were sent.
	at Instant
	// best is the lowest index in Config.Endpoints whose network has brought an ack, or len(Config.Endpoints) if none has.
	best int
}

const (
	// maxRouteChecks limits the checks in a probe interval, because each can cost a handshake.
	maxRouteChecks = 256
	// routeCheckPeriods is the number of probe intervals after which the entries of asked and checks expire.
	routeCheckPeriods = 5
	// healPeriods is the number of probe intervals between two tries to leave a lasting fallback route.
	healPeriods = 5
	// maxHealProbes limits the members with a fallback route that are probed in one probe interval.
	maxHealProbes = 16
)

// noteQuestion records that another part has sent a member a probe. If the previous such probe got no ack, it checks the route.
func (r *routeCheck) noteQuestion(key uint64) {
	if len(r.cfg.Endpoints) < 2 {
		return
	}
	if _, isRepeated := r.asked[key]; isRepeated {
		r.check(r.livePeer(key))
	}
	r.prepare()
	r.asked[key] = r.now
}

// noteGreeting handles a greeting: the probe of a member that has called this node and gets no response (call_greeter.go).
// Responses to calls take this node's route to the member. If the greeting came on another network, that route may be
// blocked, so it is checked.
func (r *routeCheck) noteGreeting(from *sender) {
	if from.isKnownProcess && from.entry.Live() && r.addressOf(from.entry).network != from.in.Network {
		r.check(from.entry)
	}
}

// check probes a member on all networks, unless it has just done so or the member is quarantined. e may be nil.
func (r *routeCheck) check(e *records.Entry) {
	hasChoice := e != nil && e.Live() && r.hasSecondRoute(e)
	if !hasChoice || r.begun == maxRouteChecks {
		return
	}
	if last, ok := r.checks[e.Key()]; !ok || r.now.Sub(last.at) >= r.cfg.GossipInterval {
		r.begun++
		r.probe(e, len(r.cfg.Endpoints))
	}
}

// probe begins a check that probes a member on each network of Config.Endpoints[:networks].
func (r *routeCheck) probe(e *records.Entry, networks int) {
	r.prepare()
	r.checks[e.Key()] = checkedRoute{r.now, len(r.cfg.Endpoints)}
	for _, own := range r.cfg.Endpoints[:networks] {
		if to, ok := r.routeVia(own.Network, e); ok {
			r.post(r.openProbe(to, r.sequence))
		}
	}
}

// prepare initialises sequence and the maps at their first use, which most nodes never reach.
func (r *routeCheck) prepare() {
	if r.sequence == 0 {
		r.sequence = r.random.sequence()
		r.asked = make(map[uint64]Instant)
		r.checks = make(map[uint64]checkedRoute)
	}
}

// rank returns the index of a network in Config.Endpoints, or -1.
func (r *routeCheck) rank(network string) int {
	return slices.IndexFunc(r.cfg.Endpoints, func(own Endpoint) bool { return own.Network == network })
}

// handleAck handles any ack, and reports whether it has changed the route of its sender.
func (r *routeCheck) handleAck(from *sender) (hasChanged bool) {
	if r.sequence == 0 || !from.isKnownProcess || !from.entry.Live() {
		return false
	}
	e, rank := from.entry, r.rank(from.in.Network)
	delete(r.asked, e.Key())
	last, ok := r.checks[e.Key()]
	isAckOfCheck := ok && from.envelope.Ack == r.sequence
	isBetter := rank >= 0 && rank < last.best
	if !isAckOfCheck || !isBetter {
		return false
	}
	r.checks[e.Key()] = checkedRoute{last.at, rank}
	before := r.addressOf(e)
	r.noteAnswerVia(e, from.in.Network)
	return r.addressOf(e) != before
}

// explains reports whether the transport's notice of an expired datagram is probably about a check that has waited in vain for a
// connection. The prober must not get such a notice: it would discard its own probe of the member, and so miss a crash.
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

// beginPeriod runs in each probe interval. It expires old entries, and probes the members with a fallback route, the most
// overdue first. A new fallback route is checked on all networks in each interval, until it has ended or has been confirmed
// often enough for a FallbackRouteUsed event. After that, only the better networks are tried, every healPeriods.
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
		if w := r.trackedMembers.At(i); w.fallback.answers > 0 && w.fallback.retryAt <= r.now {
			due = append(due, w)
		}
	}
	slices.SortStableFunc(due, func(a, b *trackedMember) int { return cmp.Compare(a.fallback.retryAt, b.fallback.retryAt) })
	for _, w := range due[:min(len(due), maxHealProbes)] {
		w.fallback.retryAt = r.now
		switch e := r.livePeer(w.Key); {
		case e == nil || r.quarantine.has(e): // nothing may be sent to it
		case w.fallback.answers < reportedAnswers:
			r.check(e)
		default:
			w.fallback.retryAt = r.afterPeriods(healPeriods)
			r.probe(e, max(0, r.rank(w.fallback.network)))
		}
	}
}

// unconfirmed returns the live members with a fallback route that no event has reported yet.
func (r *routeCheck) unconfirmed() (members []*records.Entry) {
	for i := range r.trackedMembers.Len() {
		w := r.trackedMembers.At(i)
		if e := r.livePeer(w.Key); e != nil && w.fallback.answers > 0 && w.fallback.answers < reportedAnswers {
			members = append(members, e)
		}
	}
	return members
}

// reported returns the fallback routes in use that an event has reported, sorted by member.
func (r *routeCheck) reported() (all []FallbackRouteUsed) {
	for i := range r.trackedMembers.Len() {
		w := r.trackedMembers.At(i)
		if e := r.livePeer(w.Key); e != nil && w.fallback.answers >= reportedAnswers && r.hasSecondRoute(e) {
			first, _ := r.preferredRoute(e)
			all = append(all, FallbackRouteUsed{Member: e.ID(), Network: first.network, Fallback: w.fallback.network})
		}
	}
	slices.SortFunc(all, func(a, b FallbackRouteUsed) int { return cmp.Compare(a.Member, b.Member) })
	return all
}
