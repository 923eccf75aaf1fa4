package membership

import "github.com/hearsay-gossip/hearsay/internal/protocol/records"

// electorate is the set of members of which the gossip lease needs a majority (lease.go). A member votes for this node by
// answering its poll. At most one side of a partition may win, so the electorate has everyone who may run on another side:
// the live members of the view, and those that have died recently. The zero value has only the live members.
type electorate struct {
	// table tells which members take part in leases at all.
	table *records.Table
	// deaths is the list that the view maintains. A death has one time for each reader of the list, so that it can expire
	// separately for each. forLease is the index of the electorate's time.
	deaths deathList
	// newcomers has the live members whose envelopes say that they have not yet had a lasting majority.
	// The other side of a partition may not know them, and so may not count them.
	newcomers map[string]bool
	// changes rises when newcomers changes or a death expires, so that the lease counts the votes again. It does not
	// cover changes of the view, which the lease notices itself.
	changes int
}

func (v *electorate) noteNewcomer(id string, isNewcomer bool) {
	if v.newcomers[id] == isNewcomer {
		return
	}
	v.changes++
	if isNewcomer {
		v.newcomers[id] = true
	} else {
		delete(v.newcomers, id)
	}
}

// isWon reports whether the members that vote are enough for the lease. They must be a majority both with and without the
// newcomers among them, unless all absent members are of the kind that never takes a lease. maxVotes is an upper
// bound of the votes, which saves the count in most calls.
func (v *electorate) isWon(view *View, maxVotes int, votes func(id string) bool) bool {
	if 2*maxVotes < view.Len() {
		return false
	}
	isMajority := v.isMajority(view, votes, nil)
	if isMajority && len(v.newcomers) > 0 {
		isMajority = v.isMajority(view, votes, v.newcomers)
	}
	return isMajority || v.isWonByContenders(view, votes)
}

// isMajority reports whether the members that vote are more than half of the electorate, or half with the smallest ID.
// The given newcomers are left out if they vote. Silent ones count, because they may have ceased to be newcomers behind a
// partition. If the electorate has only newcomers, the cluster is new, and the result is true.
func (v *electorate) isMajority(view *View, votes func(id string) bool, newcomers map[string]bool) bool {
	all, smallestID := v.deaths.count(forLease)
	hasOnlyNewcomers := all == 0
	voters := 0
	smallestVotes := false
	for m := range view.live.All() {
		isVoter := votes(m.ID())
		if !newcomers[m.ID()] {
			hasOnlyNewcomers = false
		} else if isVoter {
			continue
		}
		all++
		if isVoter {
			voters++
		}
		if smallestID == "" || m.ID() < smallestID {
			smallestID = m.ID()
			smallestVotes = isVoter
		}
	}
	winsTie := 2*voters == all && smallestVotes
	return 2*voters > all || winsTie || hasOnlyNewcomers
}
