package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/membership"
)

// This file compares the transports of members, which differ while a cluster switches to another one.

// appendNetworks adds the transports of a member to a list that lacks them.
func appendNetworks(networks []string, m membership.Member) []string {
	for _, e := range m.Endpoints {
		if !slices.Contains(networks, e.Network) {
			networks = append(networks, e.Network)
		}
	}
	return networks
}

// lacksAll reports whether a member has none of the transports. It is false if those of either side are unknown.
func lacksAll(m membership.Member, networks ...string) bool {
	return len(m.Endpoints) > 0 && len(networks) > 0 &&
		!slices.ContainsFunc(m.Endpoints, func(e membership.Endpoint) bool { return slices.Contains(networks, e.Network) })
}

// compareTransports names the members that lack a transport which others prefer. They would be lost in the last step of
// a switch. A switch that completes each step on all nodes never has such members.
func (f *Facts) compareTransports(l *findings) {
	preferring := make(map[string][]string)
	for m := range f.View.Members() {
		if len(m.Endpoints) > 0 {
			preferring[m.Endpoints[0].Network] = append(preferring[m.Endpoints[0].Network], m.ID)
		}
	}
	for network, ids := range preferring {
		var lacking []string
		for m := range f.View.Members() {
			if lacksAll(m, network) {
				lacking = append(lacking, m.ID)
			}
		}
		l.add(SettingsDiffer, fmt.Sprintf("lacks %s, the preferred transport of %s", network, List(ids)),
			fmt.Sprintf("turn off no transport yet; if the cluster is to use %s, %s; otherwise change transport on %s",
				network, addTransport(network), List(ids)), lacking...)
	}
}

// addTransport returns the remedy for a member that lacks a transport.
func addTransport(network string) string {
	return "configure " + network + " there, add it to additional_transports, and restart"
}

// liveNetworks returns the transports that any live member has.
func (f *Facts) liveNetworks() (networks []string) {
	for m := range f.View.Members() {
		networks = appendNetworks(networks, m)
	}
	return networks
}

// stranded returns the finding for a dead member that no live one can probe. network is one of theirs.
func stranded(m membership.Member, network string) Finding {
	return finding(Dead,
		"dead, but it may be running: it has only "+strings.Join(appendNetworks(nil, m), " and ")+", and shares no transport with any live member",
		addTransport(network)+"; only if it is permanently gone: "+forget([]string{m.ID}), m.ID)
}

// notAsked returns the finding for a live member to which a node has sent no question.
func (f *Facts) notAsked(m membership.Member) Finding {
	problem := "was not asked: it has just joined, or shares no transport with " + f.View.Self
	if lacksAll(m, f.Transport.Networks...) {
		problem = "was not asked: it has only " + strings.Join(appendNetworks(nil, m), " and ") + ", and shares no transport with " + f.View.Self
	}
	return finding(Incomplete, problem, "run hearsay doctor there", m.ID)
}

// afterSwitch puts the transports before a remedy for the network, if the node shares none with some member.
func (f *Facts) afterSwitch(remedy string) string {
	for _, m := range f.known() {
		if lacksAll(m, f.Transport.Networks...) {
			return fmt.Sprintf("it shares no transport with %s; if the cluster has switched, %s; otherwise: %s", m.ID, addTransport(m.Endpoints[0].Network), remedy)
		}
	}
	return remedy
}
