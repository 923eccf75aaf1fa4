package membership

import (
	"net/netip"
	"slices"
)

// lastRun is the cluster of this node's previous process. Its members may still run behind a split.
type lastRun struct {
	// It counts from since to until.
	since, until Instant
	// addresses are those of the other members.
	addresses []netip.AddrPort
}

// isHalved reports whether a view has at most half as many members as the last run had.
func (r *lastRun) isHalved(view *View) bool {
	return len(r.addresses) > 0 && 2*view.Len() <= len(r.addresses)+1
}

// absent returns the addresses at which a view has no live member.
func (r *lastRun) absent(view *View) (names []string) {
	addresses := slices.Clone(r.addresses)
	for m := range view.Members() {
		for _, e := range m.Endpoints {
			if m.ID != view.Self {
				addresses = slices.DeleteFunc(addresses, func(a netip.AddrPort) bool { return a == e.Address })
			}
		}
	}
	for _, address := range addresses {
		names = append(names, address.String())
	}
	return names
}

// forget removes one of the results of absent, and reports whether the name is one.
func (r *lastRun) forget(view *View, name string) bool {
	if !slices.Contains(r.absent(view), name) {
		return false
	}
	r.addresses = slices.DeleteFunc(r.addresses, func(a netip.AddrPort) bool { return a.String() == name })
	return true
}

// noteLastRun notes the addresses of the other members of the last run.
func (l *lease) noteLastRun(addresses []netip.AddrPort) {
	l.lastRun = lastRun{since: l.now, until: l.afterPeriods(recentPeriods), addresses: slices.Clone(addresses)}
}

// isMinorityOfLastRun reports whether new processes have found only each other, and are at most half of the members
// of this node's last run. The others may still run behind a split.
func (l *lease) isMinorityOfLastRun() bool {
	return l.isNewcomer && l.missesLastRun() && len(l.majority.electorate.newcomers) >= l.view.Len()
}

func (l *lease) missesLastRun() bool { return l.now < l.lastRun.until && l.lastRun.isHalved(l.view) }

// MissesLastRun reports whether the node has restarted within 600 periods, and sees at most half as many members as
// it has passed to Rejoin. Keep these addresses for the next restart then: with only the present ones, it would take
// the members that it sees for the whole cluster.
func (c *Coordinator) MissesLastRun() bool { return c.lease.missesLastRun() }
