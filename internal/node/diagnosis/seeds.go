package diagnosis

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// JoinCommand returns the command that joins the node at an address. With a node's own advertised address, it starts
// a cluster.
func JoinCommand(address netip.AddrPort) string { return "hearsay join " + Argument(address.String()) }

// StalledJoin explains a join that does not end although a seed has answered.
func StalledJoin(seed netip.AddrPort) (problem, remedy string) {
	return fmt.Sprintf("the seed %v has answered, but the member list is still incomplete", seed),
		"if this lasts, check the path to the seed for packet loss, and raise its MTU to 1,280 bytes"
}

func (f *Facts) findWhyNotJoined(l *findings) {
	if f.AnsweringSeed.IsValid() {
		problem, remedy := StalledJoin(f.AnsweringSeed)
		l.add(NotJoined, "has not joined: "+problem, remedy, f.View.Self)
		return
	}
	problem, remedy := f.whyNoSeed()
	switch {
	case f.SeedError != nil || f.isConfinedToHost(): // the cause is known
	case len(f.Awaited) > 0: // as after a stop of all
		problem = "it waits for one of the members of its last run (" + List(f.Awaited) + "), and " + problem
		remedy = "start them; if they are running, run hearsay doctor there; " +
			"if they are gone for good, start this node alone, with the steps in docs/operate/production.md#start-a-node-alone"
	case f.Advertised.IsValid():
		remedy += "; only if no other node is running, bootstrap the cluster on that node: " + JoinCommand(f.Advertised)
	}
	l.add(NotJoined, "has not joined: "+problem, remedy, f.View.Self)
}

// findWhyAlone examines a node that has started a cluster although it has seeds, and has never seen another member.
func (f *Facts) findWhyAlone(l *findings) {
	problem, remedy := f.whyNoSeed()
	l.add(Alone, "is a cluster of its own: "+problem, "start the seeds, or correct the seeds setting; if they are running: "+remedy, f.View.Self)
}

// whyNoSeed says why a node has no contact with its seeds.
func (f *Facts) whyNoSeed() (problem, remedy string) {
	if f.SeedError != nil {
		return strings.ReplaceAll(f.SeedError.Error(), "\n", "; "), "correct the seeds setting, or the network of this host"
	}
	if f.isConfinedToHost() {
		network := f.Transport.Networks[0]
		remedy = fmt.Sprintf("set %s.listen to an address that other hosts reach", network)
		if network == "udp" {
			remedy = "set udp.key_file to a copy of the cluster's key file, because without a key an agent listens only on loopback; or " + remedy
		}
		return fmt.Sprintf("it listens on %v, so it cannot reach the seeds on other hosts at %s", f.Transport.LocalAddr, addressList(f.Seeds)), remedy
	}
	problem = "no seed has answered"
	if others := slices.DeleteFunc(slices.Clone(f.Seeds), func(a netip.AddrPort) bool { return a == f.Advertised }); len(others) > 0 {
		problem += " at " + addressList(others)
	}
	// A seed with only TCP sees nothing of a node with UDP or QUIC, and the reverse.
	networks := cmp.Or(strings.Join(f.Transport.Networks, " or "), "of this node")
	return problem + f.sourceHints(), "run hearsay doctor on a seed, which names a wrong key, certificate or cluster name; " +
		"if it names none, check that the seed has the transport " + networks + ", and then the address, the firewall, and allow and deny on the seed"
}

// sourceHints continues the problem of a node that gets no answers. A filter that admits only advertised addresses drops the
// packets of a host that sends from another one.
func (f *Facts) sourceHints() (text string) {
	if f.OtherSource.IsValid() {
		text += fmt.Sprintf("; it advertises %v, but its host sends from %v", f.Advertised.Addr(), f.OtherSource)
	}
	for network, part := range f.Transport.ByNetwork() {
		if part.LastFiltered.IsValid() {
			text += fmt.Sprintf("; its %s.allow or %[1]s.deny drops packets from %v", network, part.LastFiltered)
		}
	}
	return text
}

// isConfinedToHost reports whether the node listens only on loopback, and no seed does.
func (f *Facts) isConfinedToHost() bool {
	for _, part := range f.Transport.ByNetwork() {
		if !part.LocalAddr.Addr().IsLoopback() {
			return false
		}
	}
	return len(f.Transport.Networks) > 0 && len(f.Seeds) > 0 && !slices.ContainsFunc(f.Seeds, func(a netip.AddrPort) bool { return a.Addr().IsLoopback() })
}
