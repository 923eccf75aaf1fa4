package diagnosis

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// findInLinks examines the paths between a node and members that run.
func (f *Facts) findInLinks(l *findings) {
	self := f.View.Self
	for m := range f.View.Members() {
		if network := f.excludes(m); network != "" {
			l.add(Excluded, fmt.Sprintf("its settings %s.allow and %[1]s.deny exclude the member %s at %s", network, m.ID, endpointList(m.Endpoints)),
				"permit the addresses of all members there, and restart it", self)
		} else if f.LossPercent == 0 && slices.Contains(f.Blocked, m.ID) {
			*l = append(*l, noAnswer(m.ID, self))
		}
	}
	f.findFallbackRoutes(l)
	if f.IsLossy {
		f.addLossyLink(l)
	} else if f.LossPercent > 0 {
		l.add(PacketLoss, fmt.Sprintf("loses packets: %d %% of its recent probes had to be retried", f.LossPercent),
			"check the link of this host for errors, congestion and rate limits; if many nodes have this finding, check the network", self)
	}
	if f.ExcessiveRoundTrip > 0 {
		roundTrip := f.ExcessiveRoundTrip.Round(f.ProbeInterval / 10) // so that nodes of one zone have the same text
		l.add(TooFar, fmt.Sprintf("needs about %v for a round trip to other members, which is too long for probe_interval %v", roundTrip, f.ProbeInterval),
			fmt.Sprintf("unless the hosts or links are overloaded, set probe_interval to %v or more on all nodes", 4*roundTrip), self)
	}
}

// findFallbackRoutes names the members that a node reaches only over its second transport. The finding is the node's own, so that
// there is only one if that is true of all members.
func (f *Facts) findFallbackRoutes(l *findings) {
	members := make(map[[2]string][]string)
	for _, route := range f.Fallbacks {
		networks := [2]string{route.Network, route.Fallback}
		members[networks] = append(members[networks], route.Member)
	}
	for networks, ids := range members {
		l.add(FallbackRoute, fmt.Sprintf("reaches %s only over %s, not over %s", List(ids), networks[1], networks[0]),
			fmt.Sprintf("open the port of the transport %s between these hosts, in both directions; until then, keep the transport %s", networks[0], networks[1]), f.View.Self)
	}
}

// noAnswer returns the finding for a live member that another one does not reach.
func noAnswer(id, asker string) Finding {
	found := finding(NoAnswer, "does not answer "+asker+", but other members do not suspect it",
		"check the firewalls between both hosts, in both directions; for a quarantine or a deny list, run there: hearsay doctor", id)
	return found.about(OfMember, nil, []string{id, asker})
}

// excludes returns a network whose filter excludes another member, unless a second network permits it.
func (f *Facts) excludes(m membership.Member) (network string) {
	for name, part := range f.Transport.ByNetwork() {
		for _, e := range m.Endpoints {
			switch {
			case e.Network != name:
			case m.ID == f.View.Self, part.Filter.Permits(e.Address.Addr()):
				return ""
			default:
				network = name
			}
		}
	}
	return network
}

// twinsPrefix begins the problem of two running members with one address. Release 0.6 compares it.
const twinsPrefix = "both advertise the address "

// completeSharedAddresses adds the other running members at an address that one has reported as shared. A report names
// only its sender, which this node may show as dead at that moment.
func (f *Facts) completeSharedAddresses(l *findings, reports map[string]*hearsayv1.Report) {
	for _, found := range slices.Clone(*l) {
		if found.Case != caseTwins {
			continue
		}
		twin, _ := f.View.Get(found.Nodes[0])
		isShared := func(e membership.Endpoint) bool { return slices.Contains(twin.Endpoints, e) }
		for _, m := range f.known() {
			runs := m.Status.Live() && m.Status != membership.StatusLeaving || slices.Contains(f.Returning, m.ID) || reports[m.ID] != nil
			if runs && slices.ContainsFunc(m.Endpoints, isShared) {
				*l = append(*l, found.Of(m.ID))
			}
		}
	}
}

// findSharedAddresses names members that run and advertise one address. They accuse each other and refute in turn, so
// neither stays dead.
func (f *Facts) findSharedAddresses(l *findings) {
	first := make(map[membership.Endpoint]string)
	for _, m := range f.known() {
		isReturning := slices.Contains(f.Returning, m.ID) || m.ID == f.View.Self && m.Status == membership.StatusDead
		if m.Status == membership.StatusLeaving || !m.Status.Live() && !isReturning {
			continue
		}
		for _, e := range m.Endpoints {
			if other, isTaken := first[e]; isTaken && other != m.ID {
				found := finding(SharedAddress, twinsPrefix+e.Address.String(),
					"give one of the hosts another address, or set advertise; if one has just replaced the other, wait a few seconds", other, m.ID)
				*l = append(*l, found.in(caseTwins))
				break
			}
			first[e] = m.ID
		}
	}
}

// refusedPrefix begins the problem of a member that others refuse. Release 0.6 compares it.
const refusedPrefix = "its messages are refused: "

// findRefused adds a problem with peers. It names the members among them, and the addresses of the others.
func (f *Facts) findRefused(l *findings, p transport.Problem) {
	strangers := slices.Clone(p.Peers)
	if p.PeerText != "" {
		for _, m := range f.known() {
			if isAtOneOf(m, strangers) {
				strangers = slices.DeleteFunc(strangers, func(a netip.AddrPort) bool { return isAtOneOf(m, []netip.AddrPort{a}) })
				f.addRefused(l, p, m)
			}
		}
	}
	if len(strangers) > 0 || len(p.Peers) == 0 {
		l.add(PeerRefused, withPeers(p.Text, strangers), p.Remedy, f.View.Self)
	}
}

// addRefused adds a member whose messages a transport has refused lately.
func (f *Facts) addRefused(l *findings, p transport.Problem, m membership.Member) {
	found := finding(PeerRefused, refusedPrefix+p.PeerText, p.Remedy, m.ID).in(caseRefused)
	switch {
	case f.IsCutOff: // it refuses all, so it is the odd one
		*l = append(*l, found.about(OfMember, nil, []string{f.View.Self}))
	case m.Status != membership.StatusUp || slices.Contains(f.Blocked, m.ID): // else it gets through again
		*l = append(*l, found)
	}
}

func isAtOneOf(m membership.Member, addresses []netip.AddrPort) bool {
	return slices.ContainsFunc(m.Endpoints, func(e membership.Endpoint) bool { return slices.Contains(addresses, e.Address) })
}

func withPeers(text string, peers []netip.AddrPort) string {
	if len(peers) == 0 {
		return text
	}
	return text + " (" + addressList(peers) + ")"
}

// cutOff returns the finding for a node that no member answers.
func (f *Facts) cutOff() Finding {
	mayRun := func(m membership.Member) bool {
		return m.ID != f.View.Self && m.Evidence != membership.EvidenceClosedPort
	}
	if others := f.others(); len(others) > 0 && !slices.ContainsFunc(f.known(), mayRun) {
		return finding(CutOff, "gets no answer from any member: at "+List(others)+", the host answers, but the process is not running",
			"start "+List(others)+" again; if they are running, look for a firewall that rejects; if they are gone for good, "+
				"follow the other findings of hearsay status on "+f.View.Self, f.View.Self).about(OfMember, nil, others)
	}
	remedy := f.afterSwitch(f.duringRotation("check the link, address and firewall of this host; if they are fine, check " + List(f.others()) +
		"; if those are gone for good, follow the other findings of hearsay status on this host"))
	for _, p := range f.Problems {
		isRefusal := p.Kind == transport.ProblemPeer || p.Kind == transport.ProblemRevoked
		if isRefusal && slices.ContainsFunc(f.known(), func(m membership.Member) bool { return isAtOneOf(m, p.Peers) }) {
			remedy = "it and other members refuse each other: follow the finding " + PeerRefused
		}
	}
	problem := "gets no answer from any member, so its view of them is unreliable" + f.sourceHints()
	return finding(CutOff, problem, remedy, f.View.Self)
}

// newKey returns the key with which a node encrypts if it has several, as during a rotation, or else "". Nodes do not answer datagrams
// with an unknown key, so to the sender a key that it uses too early looks like a firewall.
func (f *Facts) newKey() string {
	at := func(use transport.KeyUse) int {
		return slices.IndexFunc(f.Keys, func(k transport.Key) bool { return k.Use == use })
	}
	if at(transport.KeyDecrypts) < 0 || at(transport.KeyEncrypts) < 0 {
		return ""
	}
	return f.Keys[at(transport.KeyEncrypts)].Fingerprint
}

// duringRotation puts the keys before a remedy for the network, if the node has several.
func (f *Facts) duringRotation(remedy string) string {
	if f.newKey() == "" {
		return remedy
	}
	return fmt.Sprintf("a key rotation is in progress, and %s encrypts with the key %s: copy its key file to each host that lacks this key; otherwise: %s",
		f.View.Self, f.newKey(), remedy)
}

// mtuRemedy returns what helps on a path that loses large datagrams to a member.
func (f *Facts) mtuRemedy(m membership.Member) string {
	for _, network := range f.Transport.Networks {
		if !slices.ContainsFunc(m.Endpoints, func(e membership.Endpoint) bool { return e.Network == network }) {
			continue
		}
		if network == "quic" {
			return "raise the MTU of the path to 1,280 bytes, which QUIC needs; if that is impossible, move the cluster to the transport udp"
		}
		break
	}
	return "raise the MTU of the path to 1,280 bytes, or lower udp.max_datagram_bytes on all nodes"
}

func endpointList(endpoints []membership.Endpoint) string {
	texts := make([]string, len(endpoints))
	for i, e := range endpoints {
		texts[i] = e.Address.String()
	}
	return strings.Join(texts, ", ")
}

func (f *Facts) addLossyLink(l *findings) {
	l.add(PacketLoss, fmt.Sprintf("loses most packets (%d %% of its test probes), while other members reach each other", f.LossPercent),
		"check the link of this host for errors, congestion and rate limits; until the link is sound, the node is shown as dead, "+
			"unless it has quick_return or the others cannot do without it", f.View.Self)
}
