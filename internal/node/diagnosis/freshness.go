package diagnosis

import "github.com/hearsay-gossip/hearsay/membership"

// findLackedMembers reports a view that does not become current by itself.
func (f *Facts) findLackedMembers(l *findings) {
	effect := "serves its last good member list, which may be stale"
	if f.View.Freshness == membership.FreshnessPending {
		effect = "is not ready, and cannot serve members or cluster state yet"
	}
	remedy := "start them, or repair the network"
	switch {
	case f.LackedBy != "":
		l.add(ViewNotCurrent, effect+", because "+f.LackedBy+" lacks most of the members that it knows",
			"follow the finding of "+f.LackedBy+"; to see it, run: hearsay doctor", f.View.Self)
	case len(f.Lacked) > 0:
		if f.Advertised.IsValid() {
			remedy += "; the setting start_alone_after limits this wait"
			remedy += "; only if they are down, continue without them by running on that node: " + JoinCommand(f.Advertised)
		}
		found := finding(ViewNotCurrent, effect+", because it lacks "+List(f.Lacked), remedy, f.View.Self)
		*l = append(*l, found.about(OfCluster, nil, f.Lacked))
	}
}
