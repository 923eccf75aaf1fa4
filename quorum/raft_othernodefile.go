package quorum

import (
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// The Raft log in this member's directory may have been written under another node ID. Either the disk was cloned, and voting
// with the log would count one vote twice. Or the node ID has changed, and the group may need that vote. A member cannot tell
// which. So it neither votes nor writes until the group has shown that it works without the file. Only a cluster of one member
// has nobody with whom it could disagree, and continues under its new ID.

// watchOtherNodeFile runs at each tick. It makes the member a new candidate once such a file is no longer needed, or
// adopts the file in a cluster of one.
func (g *Group) watchOtherNodeFile() {
	switch {
	case g.disk.otherNodeLog == nil: // the usual case
	case !g.mayNeedOtherNodeFile():
		g.setOtherNodeFileAside()
		g.replaceLog(g.log.Identity)
	case g.isRenamedClusterOfOne():
		g.takeOverOtherNodeFile()
	}
}

// isRenamedClusterOfOne reports whether the file has the only vote, and the node neither knows nor seeks another member.
func (g *Group) isRenamedClusterOfOne() bool {
	stored := g.disk.otherNodeLog.Identity
	view := g.node.View()
	hasOnlyVote := slices.Equal(raftIDs(stored.Voters), []uint64{stored.Replica})
	isAlone := view.Freshness == hearsay.FreshnessCurrent && view.Len() == 1 && len(g.adverts.storedGroups) == 0
	return hasOnlyVote && isAlone && len(g.runtime.Seeds) == 0
}

// takeOverOtherNodeFile makes the other node's log this member's own, with its Raft ID, and rewrites the node ID in it.
func (g *Group) takeOverOtherNodeFile() {
	g.log = g.disk.otherNodeLog
	g.disk.otherNodeLog = nil
	identity := &g.log.Identity
	g.node.Logger().Info("continues the quorum of its earlier node ID", "earlier", identity.Member)
	identity.Member = g.node.ID()
	identity.Voters[0].Member = g.node.ID()
	g.beginSession()
	g.saveWhole()
	g.startReplica()
}

// mayNeedOtherNodeFile reports whether the file's group may depend on the vote in the file. It does not if it has ended, or
// if this member has a lease from that group or from a recovery of it, which has the same lineage.
func (g *Group) mayNeedOtherNodeFile() bool {
	stored := g.disk.otherNodeLog.Identity.Charter
	if stored == nil || stored.Group == g.founding.endedGroup {
		return false
	}
	worksWithout := g.remaining() > 0 && g.log.Identity.Charter.Lineage == stored.Lineage
	return !worksWithout
}

// setOtherNodeFileAside lets the next write begin a new file.
func (g *Group) setOtherNodeFileAside() {
	d := &g.disk
	g.setAside(fmt.Sprintf("it belongs to the member %.64q, so the disk was cloned or the node ID has changed",
		d.otherNodeLog.Identity.Member))
	d.otherNodeLog = nil
	d.saved = quorumv1.Identity{}
}

func (g *Group) otherNodeFileFinding(kind string) *hearsay.Finding {
	d := &g.disk
	return g.finding(kind,
		fmt.Sprintf("does not vote, because %s belongs to the member %.64q, whose quorum may need it",
			d.file.Path, d.otherNodeLog.Identity.Member),
		fmt.Sprintf("if the node ID or host name has changed, set node_id to %.64q, and restart; "+
			"if the disk is a clone, delete the file, and restart",
			d.otherNodeLog.Identity.Member))
}
