package discard

import (
	"cmp"

	discardv1 "github.com/hearsay-gossip/hearsay/internal/node/discard/gen/hearsay/discard/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
	"github.com/hearsay-gossip/hearsay/membership"
)

// The members that stay can vouch only for the data of their own quorum. So a verdict must know what a volume has. Nobody passes on
// the state of a member that has stopped, so a witness reads its adverts when it sees the stop, and keeps the result in the
// departure. This file reads them, and combines two such readings.

// volumeIn returns what a node has seen of the volume of a member in a view. Only the loop of the node may call it.
func volumeIn(m *nodecore.Machine, view *membership.View, member membership.Member, fate discardv1.Fate) *discardv1.Volume {
	e := m.Coordinator.Table().LookupID(member.ID)
	if e == nil || !e.Generation().SameRun(member.Generation) {
		return new(discardv1.Volume)
	}
	stored := unlinked.StoredIn(e.State())
	hasLeft := fate == discardv1.FateLeft || fate == discardv1.FateLeftWithState
	switch {
	case stored.Quorum != 0: // the usual case
	case fate == discardv1.FateRunning, !e.HasSeenState(): // its adverts may be on their way
		return new(discardv1.Volume)
	case stored.HasQuorum && hasBeenLarge(view):
		stored.Quorum = quorumOfRunning(m, view)
	case hasLeft && e.ContiguousVersion() == e.StateVersion(): // by its last advert, it has never joined a quorum
		stored.HasQuorum = false
	}
	mayHaveMissedFile := fate != discardv1.FateRunning && !e.HasSeenState()
	return &discardv1.Volume{
		IsSeen:          true,
		HasQuorum:       stored.HasQuorum,
		Quorum:          stored.Quorum,
		HasClusterState: stored.HasClusterState || mayHaveMissedFile,
	}
}

// hasBeenLarge reports whether members may have left it to others to publish their quorum.
func hasBeenLarge(view *membership.View) bool {
	count := view.Len()
	for range view.Gone() {
		if count > unlinked.LargeQuorum {
			break
		}
		count++
	}
	return count > unlinked.LargeQuorum
}

// quorumOfRunning returns the first quorum that a running member publishes, or 0. With several, all members would publish theirs.
func quorumOfRunning(m *nodecore.Machine, view *membership.View) uint64 {
	for member := range view.Members() {
		if quorum := unlinked.StoredIn(m.Coordinator.StateOf(member.ID)).Quorum; quorum != 0 {
			return quorum
		}
	}
	return 0
}

// combineVolumes returns what two sightings of a member say together. A volume keeps what an earlier run has stored, but only the
// latest run shows that it has nothing else. Within one run, the quorum of b counts.
func combineVolumes(a, b discardv1.Sighting) *discardv1.Volume {
	if a.Generation > b.Generation {
		a, b = b, a
	}
	isSameRun := records.Generation(a.Generation).SameRun(records.Generation(b.Generation))
	earlier, later := a.Volume, b.Volume
	return &discardv1.Volume{
		IsSeen:          later.GetIsSeen() || isSameRun && earlier.GetIsSeen(),
		HasQuorum:       later.GetHasQuorum() || earlier.GetHasQuorum(),
		Quorum:          cmp.Or(later.GetQuorum(), earlier.GetQuorum()),
		HasClusterState: later.GetHasClusterState() || earlier.GetHasClusterState(),
	}
}
