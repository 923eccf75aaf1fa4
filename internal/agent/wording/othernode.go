package wording

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

// A data directory can return under another node ID, as with a new container. An agent cannot tell whether it is the same member, which
// needs what the directory has, or a clone, which must not use it. This file words the refusal for all such files.

// FileOfOtherNode is the error for a file whose content a start would drop, because it was written under another node ID or cluster name.
type FileOfOtherNode struct {
	Path string
	// Content says what would be dropped, such as "the vote".
	Content string
	// Cluster and NodeID name the member that has written the file.
	Cluster, NodeID string
}

// Error names the remedies for a rename and for a clone.
func (f FileOfOtherNode) Error() string {
	return fmt.Sprintf("%s has %s of the member %q of the cluster %q, which a start under another name would drop: "+
		"if this is that member with a new host name, give -id %s -set cluster=%s, or keep the ID at each start with "+
		"-set agent.keep_node_id=true in place of -id; if this is a new member on a cloned disk, delete the file",
		f.Path, f.Content, f.NodeID, f.Cluster, notation.ShellWord(f.NodeID), notation.ShellWord(f.Cluster))
}
