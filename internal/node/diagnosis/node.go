package diagnosis

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Facts is what one node knows without a question to others.
type Facts struct {
	membership.Condition
	View *membership.View
	Now  time.Time
	// IsJoining: no seed has answered. SeedError is the reason, if the node knows one.
	IsJoining bool
	Seeds     []netip.AddrPort
	SeedError error
	// Advertised is the first address of the node. An observer has none.
	Advertised netip.AddrPort
	// OtherSource is the address from which the host sends to the seeds, if that is not Advertised. It is set only while the
	// node lacks contact.
	OtherSource netip.Addr
	// IsFirst: the node has never seen another member in this run, and did not leave last in the one before.
	IsFirst bool
	// LastPeers are the members of the last run, if the node has never seen another member in this one.
	LastPeers []netip.AddrPort
	// Awaited has the other members of the last run, if the node has left that one in order.
	Awaited []string
	// Unreachable is nil if other members reach the node.
	Unreachable *Address
	Delays      Delays
	// Transport is the zero value in simulations.
	Transport transport.Info
	// Keys are the node's own keys.
	Keys           []transport.Key
	Problems       []transport.Problem
	StateFileError error
	// HasUnsavedQuarantines: a restart would undo the last change of the quarantines.
	HasUnsavedQuarantines bool
	// IsDrained and DrainedServices tell what an operator has made unhealthy on this node.
	IsDrained       bool
	DrainedServices map[string]bool
	// Reported are the findings of libraries. One without Nodes is about this node.
	Reported []Finding
}

// Address describes a node that other members do not reach.
type Address struct {
	Advertised []membership.Endpoint
	Observed   netip.AddrPort
	SharedWith string
}

// Finding returns the finding for the node with this address.
func (a Address) Finding(id string) Finding {
	advertised := endpointList(a.Advertised)
	problem := "runs, but other members do not reach it at " + advertised
	remedy := "open its UDP port for incoming packets, in the firewall and in any NAT, or set advertise to another address"
	sameHost := slices.IndexFunc(a.Advertised, func(e membership.Endpoint) bool { return e.Address.Addr() == a.Observed.Addr() })
	switch {
	case a.SharedWith != "":
		found := finding(SharedAddress, "has the same address as "+a.SharedWith+", "+advertised, // release 0.6 compares this text
			"give one of the hosts another address, or set advertise; only if "+a.SharedWith+" has replaced it: "+forget([]string{id}), id)
		return found.about(OfMember, nil, []string{id, a.SharedWith})
	case len(a.Advertised) > 0 && a.Advertised[0].Network == "tcp":
		// Each member sees another port, and behind a sidecar only that.
		if ip := a.Observed.Addr(); ip.IsValid() && !ip.IsLoopback() && sameHost < 0 {
			problem += ", and its connections come from " + ip.String()
		}
		remedy = "set advertise there to an address that they can reach, and open its TCP port; behind a proxy or NAT, advertise the address that forwards to tcp.listen"
	case !a.Observed.IsValid(), isAtOneOf(membership.Member{Endpoints: a.Advertised}, []netip.AddrPort{a.Observed}): // the address is right
	case sameHost >= 0:
		problem += ", and see it at " + a.Observed.String()
		remedy = fmt.Sprintf("forward the UDP port %d in its NAT; if it already is, stale conntrack entries point to a previous container, "+
			"so run as root on its host: conntrack -D -p udp --orig-port-dst %[1]d", a.Advertised[sameHost].Address.Port())
	default:
		problem += ", and see it at " + a.Observed.String()
		remedy = "set advertise there to an address that they can reach; behind NAT, forward its UDP port too"
	}
	return finding(Unreachable, problem, remedy, id)
}

// OfSchema returns the finding for a node that cannot read a field of some members.
func OfSchema(id, difference string, members []string) Finding {
	return finding(SchemaDiffers, "ignores values in the member state of "+List(members)+", whose schema has "+difference,
		"finish the upgrade or roll it back; to change a field safely, give it a new number", id)
}

// UnsavedQuarantine ends the problem of a finding about a quarantine that is not on the disk.
const UnsavedQuarantine = "without a writable data_dir, a restart ends the quarantine"

// Find returns the findings of one node.
func Find(f Facts) []Finding {
	var l findings
	self := f.View.Self
	hasExpired := f.findInTransports(&l)
	switch {
	case hasExpired: // all else follows from that
	case f.IsJoining:
		f.findWhyNotJoined(&l)
	case f.Unreachable != nil && !f.IsLossy: // on a lossy link, the check of the address fails by chance
		l = append(l, f.Unreachable.Finding(self))
	case f.IsCutOff:
		l = append(l, f.cutOff())
		if f.IsLossy { // such a link is often silent for seconds
			f.addLossyLink(&l)
		}
	case len(f.LastPeers) > 0:
		l.add(Alone, "is a cluster of its own, because no member in its state file has answered",
			"start the others; if they are running, check the network and run on that node: "+
				JoinCommand(f.LastPeers[0]), self)
	case f.IsFirst && (len(f.SilentSeeds) > 0 || f.SeedError != nil):
		f.Seeds = f.SilentSeeds
		f.findWhyAlone(&l)
	default:
		f.findInMembers(&l)
		f.findInLinks(&l)
	}
	f.findSharedAddresses(&l)
	f.findLackedMembers(&l)
	f.findUnavailableServices(&l)
	if f.Claimant.IsValid() {
		l.add(DuplicateID, fmt.Sprintf("a second process at %v has tried to join with this node ID", f.Claimant),
			"give that process another node_id", self)
	}
	f.Delays.find(&l, self, f.Now, f.ProbeInterval)
	for _, q := range f.View.Quarantines {
		flag := "-id " + Argument(q.ID)
		if q.Address.IsValid() {
			flag = "-address " + Argument(q.Address.String())
		} else if q.Prefix.IsValid() {
			flag = "-prefix " + q.Prefix.String()
		}
		found := finding(Quarantine, fmt.Sprintf("has %v in quarantine until %s, and does not show it", q.QuarantineTarget, timeText(q.Until)),
			"to lift it, run on that node: hearsay release "+flag, self)
		if f.HasUnsavedQuarantines {
			found.Problem, found.Case = found.Problem+"; "+UnsavedQuarantine, CaseUnsaved
		}
		l = append(l, found)
	}
	if f.StateFileError != nil {
		l.add(StateFile, "cannot write its state file: "+f.StateFileError.Error(),
			"make the directory of the state file writable, or free some space; the node tries again every minute", self)
	}
	for _, found := range f.Reported {
		if len(found.Nodes) == 0 {
			found.Nodes = []string{self}
		}
		l = append(l, found)
	}
	return l.tidy()
}

// known returns the members that have not left.
func (f *Facts) known() []membership.Member {
	all := slices.AppendSeq(slices.Collect(f.View.Members()), f.View.Gone())
	return slices.DeleteFunc(all, func(m membership.Member) bool { return m.Status == membership.StatusRemoved })
}

// others returns the IDs of the other members that have not left.
func (f *Facts) others() (ids []string) {
	for _, m := range f.known() {
		if m.ID != f.View.Self {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

func timeText(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func addressList(all []netip.AddrPort) string {
	texts := make([]string, len(all))
	for i, address := range all {
		texts[i] = address.String()
		if address.Port() == 0 {
			texts[i] = address.Addr().String()
		}
	}
	slices.Sort(texts)
	return List(texts)
}

// findInTransports also reports whether the certificate of the only transport has expired.
func (f *Facts) findInTransports(l *findings) (hasExpired bool) {
	self := f.View.Self
	own := slices.DeleteFunc(slices.Clone(f.Keys), isAuthority)
	hasExpired = len(own) == 1 && !own[0].ExpiresAt.IsZero() && f.Now.After(own[0].ExpiresAt)
	for _, p := range f.Problems {
		text := withPeers(p.Text, p.Peers)
		switch p.Kind {
		case transport.ProblemReload:
			l.add(ReloadFailed, text, p.Remedy, self)
		case transport.ProblemExpiry:
			found := finding(Certificate, text, p.Remedy, self)
			if hasExpired {
				found.Case = caseExpired
			}
			*l = append(*l, found)
		case transport.ProblemResources:
			l.add(Overloaded, p.Text, p.Remedy, self)
		case transport.ProblemUnreachable:
			for _, m := range f.known() {
				if i := slices.IndexFunc(p.Peers, func(a netip.AddrPort) bool { return isAtOneOf(m, []netip.AddrPort{a}) }); i >= 0 {
					l.add(Unreachable, withPeers(p.PeerText, p.Peers[i:i+1]), p.Remedy, m.ID)
				}
			}
		case transport.ProblemRevoked:
			f.findRevoked(l, p)
		case transport.ProblemSize:
			l.add(SmallMTU, text, p.Remedy, self)
		default:
			if !hasExpired {
				f.findRefused(l, p)
			}
		}
	}
	return hasExpired && slices.ContainsFunc(*l, func(f Finding) bool { return f.Kind == Certificate })
}

// findInMembers examines the view of a node that is in contact with others.
func (f *Facts) findInMembers(l *findings) {
	const delayed = "it returns automatically; if this lasts or recurs, check its link for packet loss, and its CPU"
	var crashed, silent, suspects []string
	networks := f.liveNetworks()
	for m := range f.View.Dead() {
		source, isRunning := f.Unreached[m.ID]
		switch {
		case m.Reaped && !isRunning:
		case m.ID == f.View.Self && f.IsLossy: // findInLinks has the cause
		case m.ID == f.View.Self && f.ReturnIn > 0:
			l.add(Returning, "was declared dead, is running again, and returns at about "+timeText(f.Now.Add(f.ReturnIn)), delayed, m.ID)
		case m.ID == f.View.Self, slices.Contains(f.Returning, m.ID):
			l.add(Returning, "was declared dead, is running again, and waits before it returns", delayed, m.ID)
		case lacksAll(m, networks...):
			*l = append(*l, stranded(m, networks[0]))
		case isRunning, m.Evidence == membership.EvidenceOtherNode && f.View.SharesAddress(m) != "":
			found := Address{m.Endpoints, source, f.View.SharesAddress(m)}.Finding(m.ID)
			if found.Kind == Unreachable && isAtOneOf(m, []netip.AddrPort{source}) && f.newKey() != "" {
				found.Problem = "probably lacks the key " + f.newKey() + ": it runs, but does not answer messages with that key"
				found.Remedy = "copy the key file with that key to its host; otherwise: " + found.Remedy
			}
			*l = append(*l, found)
		case m.Evidence == membership.EvidenceClosedPort, m.Evidence == membership.EvidenceOtherNode:
			crashed = append(crashed, m.ID)
		default:
			silent = append(silent, m.ID)
		}
	}
	l.add(Dead, "dead: the host answers, but the process is not running", "start it again; if it is permanently gone: "+forgetOne(crashed), crashed...)
	switch live := f.View.Len(); {
	case len(silent) < 2:
		l.add(Dead, "dead: no member gets an answer", "check its host, process and network; only if it is permanently gone: "+forget(silent), silent...)
	case f.IsHalved && len(silent) >= live:
		l.add(Split, fmt.Sprintf("probably a partition: %d of %d members do not answer", len(silent), len(silent)+live),
			"check the network between them and the others; do not forget members that still run: they return when the partition heals", silent...)
	default:
		l.add(Dead, "dead: no member gets an answer", "check their hosts; if the nodes are running, this is a partition: "+
			"check the network, and do not forget members that still run", silent...)
	}
	for m := range f.View.Members() {
		if m.Status == membership.StatusSuspect && len(m.Accusers) > 0 {
			suspects = append(suspects, m.ID)
		}
	}
	l.add(Suspect, "suspect: some members get no answer", "check again in a few seconds; if this recurs, check the link and the CPU there", suspects...)
	l.add(ViewsDiffer, "has a different view from "+f.View.Self, "run hearsay doctor there", f.Differing...)
}

// forget returns the command that removes members.
func forget(ids []string) string {
	words := []string{"hearsay", "forget"}
	if slices.ContainsFunc(ids, func(id string) bool { return strings.HasPrefix(id, "-") }) {
		words = append(words, "--")
	}
	for _, id := range ids {
		words = append(words, Argument(id))
	}
	return strings.Join(words, " ")
}

// forgetOne returns the command that removes one of the members.
func forgetOne(ids []string) string {
	if len(ids) == 1 {
		return forget(ids)
	}
	return "hearsay forget ID"
}

// Delays records how late the loop of a node has run.
type Delays struct {
	// pause is the last delay that was long enough for a death, and pausedAt its end.
	pause    time.Duration
	pausedAt time.Time
	// lateAt has the times of the last shorter delays, the oldest first.
	lateAt [3]time.Time
}

// delayPeriods is the number of periods for which a delay is reported.
const delayPeriods = 60

// Note records that the loop runs at now, later than it should. Half a period makes probes of this node fail.
func (d *Delays) Note(now time.Time, late, period, tolerance time.Duration) {
	switch {
	case late >= tolerance:
		d.pause, d.pausedAt = late, now
	case late >= period/2:
		d.lateAt = [3]time.Time{d.lateAt[1], d.lateAt[2], now}
	}
}

func (d *Delays) find(l *findings, self string, now time.Time, period time.Duration) {
	isRecent := func(t time.Time) bool { return !t.IsZero() && now.Sub(t) < delayPeriods*period }
	if isRecent(d.pausedAt) {
		l.add(Paused, fmt.Sprintf("was paused for %v, until %s", d.pause.Round(period/10), timeText(d.pausedAt)),
			"look for swapping, a frozen container or a VM migration; if such pauses are normal, raise pause_tolerance", self)
	}
	if isRecent(d.lateAt[0]) {
		l.add(Overloaded, fmt.Sprintf("is repeatedly scheduled late, by %v or more", period/2),
			"give the process more CPU time, or raise probe_interval on all nodes", self)
	}
}
