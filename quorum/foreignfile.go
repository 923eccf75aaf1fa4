package quorum

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// A foreign file is one that a member with another node ID has written. Either the disk was cloned, and using the vote would
// count it twice, or the ID has changed, and the group may need that vote. A member cannot tell which. So it neither votes nor
// writes until the group has shown that it works without the file.

// watchForeignFile makes the member a new candidate once a foreign file is no longer needed.
func (g *Group) watchForeignFile() {
	if g.disk.foreign == nil || g.mayNeedForeignFile() {
		return
	}
	g.setForeignFileAside()
	g.replaceLog(g.log.Identity)
}

func (g *Group) mayNeedForeignFile() bool {
	stored := g.disk.foreign.Charter
	if stored == nil || stored.Group == g.founding.ended {
		return false
	}
	worksWithout := g.remaining() > 0 && g.log.Identity.Charter.Lineage == stored.Lineage
	return !worksWithout
}

// setForeignFileAside lets the next write begin a new file.
func (g *Group) setForeignFileAside() {
	d := &g.disk
	g.setAside(fmt.Sprintf("it belongs to the member %.64q, so the disk was cloned or the node ID has changed", d.foreign.Member))
	d.foreign, d.saved = nil, quorumv1.Identity{}
}

func (g *Group) foreignFileFinding(kind string) *hearsay.Finding {
	d := &g.disk
	return g.finding(kind,
		fmt.Sprintf("does not vote, because %s belongs to the member %.64q, whose quorum may need it", d.file.Path, d.foreign.Member),
		fmt.Sprintf("if the node ID or host name has changed, set node_id to %.64q, and restart; if the disk is a clone, delete the file, and restart", d.foreign.Member))
}
