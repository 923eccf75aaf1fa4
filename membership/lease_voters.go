package membership

import "github.com/hearsay-gossip/hearsay/internal/protocol/records"

// voterSet is the set of members of which the gossip lease needs a majority (lease.go). A member votes for this node by
// answering its poll. At most one side of a partition may win, so the set has everyone who may run on another side:
// the live members of the view, and those that have died recently. The zero value has only the live members.
type voterSet struct {
	// table tells which members take part in leases at all.
	table *records.Table
	// deaths is the list that the view maintains. A death has one time for each reader of the list, so that it can expire
	// separately for each. forLease is the index of this set's time.
	deaths deathList
	// provisional has the live members whose envelopes say that they have not yet had a lasting majority.
	// The other side of a partition may not know them, and so may not count them.
	provisional map[string]bool
	// changes rises when provisional changes or a death expires, so that the lease counts the votes again. It does not
	// cover changes of the view, which the lease notices itself.
	changes int
}

func (v *voterSet) setProvisional(id string, isProvisional bool) {
	if v.provisional[id] == isProvisional {
		return
	}
	v.changes++
	if isProvisional {
		v.provisional[id] = true
	} else {
		delete(v.provisional, id)
	}
}

// isWon reports whether the members that vote are enough for the lease. They must be a majority both with and without the
// provisional members among them, unless all absent members are of the kind that never takes a lease. maxVotes is an upper
// bound of the votes, which saves the count in most calls.
func (v *voterSet) isWon(view *View, maxVotes int, votes func(id string) bool) bool {
	if 2*maxVotes < view.Len() {
		return false
	}
	isMajority := v.isMajority(view, votes, nil)
	if isMajority && len(v.provisional) > 0 {
		isMajority = v.isMajority(view, votes, v.provisional)
	}
	return isMajority || v.isWonWithoutWorkers(view, votes)
}

// isMajority reports whether the members that vote are more than half of the voters, or half with the smallest ID.
// The given provisional members are left out if they vote. Silent ones count, because they may have ceased to be provisional
// behind a partition. If all voters are provisional, the cluster is new, and the result is true.
func (v *voterSet) isMajority(view *View, votes func(id string) bool, provisional map[string]bool) bool {
	all, smallestID := v.deaths.count(forLease)
	areAllProvisional := all == 0
	cast := 0
	smallestVotes := false
	for m := range view.live.All() {
		hasVoted := votes(m.ID())
		if !provisional[m.ID()] {
			areAllProvisional = false
		} else if hasVoted {
			continue
		}
		all++
		if hasVoted {
			cast++
		}
		if smallestID == "" || m.ID() < smallestID {
			smallestID = m.ID()
			smallestVotes = hasVoted
		}
	}
	winsTie := 2*cast == all && smallestVotes
	return 2*cast > all || winsTie || areAllProvisional
}
