package daemon

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/agent/wording"
	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
)

// Votes and replicas belong to a node ID, whose default, the host name, changes with a new container or when a directory moves
// to another host. This file carries out agent.keep_node_id, which takes the ID from the data directory. Each kind of daemon
// calls KeepNodeID in Kind.Complete, so a start, a check and a reload all find the same ID. A start under another ID
// is refused if it would drop a vote.

const (
	// maxNodeIDBytes is the limit of the setting node_id.
	maxNodeIDBytes = 64
	// maxStateBytes is the size up to which a node reads its state file.
	maxStateBytes = 256 << 10
)

// LastRun is a part of version 1 of the node's state file.
type LastRun struct {
	// Cluster and NodeID name the member that has written the file.
	Cluster string `json:"cluster"`
	NodeID  string `json:"node_id"`
	// Peers has the addresses of other members.
	Peers []string `json:"peers"`
	// Counter is 0 if the member has never joined, as after a start with the ID of another.
	Counter uint32 `json:"counter"`
}

// ReadLastRun reports whether a member has run with a state file. If the file is damaged, the node reports that.
func ReadLastRun(path string) (last LastRun, ok bool) {
	content, err := smallfile.Read(path, maxStateBytes)
	if err == nil {
		err = json.Unmarshal(content, &last)
	}
	namesNode := last.NodeID != "" && len(last.NodeID) <= maxNodeIDBytes
	if err != nil || !namesNode || last.Counter == 0 {
		return LastRun{}, false
	}
	return last, true
}

// LastRun is ReadLastRun for the state file of a configuration that has a data directory.
func (c *Config) LastRun() (last LastRun, ok bool) {
	return ReadLastRun(c.Settings.Expand(c.stateFilePattern()))
}

// stateFilePattern returns the name of the state file, which may contain {node_id}.
func (c *Config) stateFilePattern() string {
	return cmp.Or(c.Settings.Node.StateFile, filepath.Join(c.Settings.Node.DataDir, StateFileName))
}

// KeepNodeID does nothing without agent.keep_node_id. Otherwise it replaces the default of node_id with the ID that the data
// directory belongs to, if there is one, and refuses settings that name another member.
func (c *Config) KeepNodeID() error {
	node := &c.Settings.Node
	if !c.Agent.Process.KeepsNodeID {
		return nil
	}
	if node.DataDir == "" {
		return errors.New(settings.KeepNodeIDKey + " needs a directory that outlasts a restart: add -data-dir /var/lib/hearsay, or remove it")
	}
	last, hasRun := c.LastRun()
	// The vote comes first. It outlasts a damaged state file, and a start under another ID, which replaces that file.
	owner := cmp.Or(c.voteOwner(), last.NodeID)
	switch {
	case c.SourceOf("node_id") != "default": // the ID is only checked
	case !dependsOnID(node.DataDir) && !dependsOnID(node.StateFile):
		node.NodeID = cmp.Or(owner, node.NodeID)
	case c.SourceOf(settings.KeepNodeIDKey) != "default":
		return errors.New(settings.KeepNodeIDKey + " cannot find the ID in a file whose name depends on it: " +
			"remove {node_id} from data_dir and state_file, or give -id")
	}
	hasSameID := node.NodeID == owner || node.NodeID == last.NodeID
	isSameMember := hasSameID && node.Cluster == last.Cluster
	if !hasRun || isSameMember {
		return nil
	}
	return c.HostProblem(fmt.Errorf("the directory %s belongs to the member %q of the cluster %q, which cannot be renamed: to keep the data, "+
		"give -id %s -set cluster=%s; for a new member, give another -data-dir",
		c.Settings.Expand(node.DataDir), owner, last.Cluster, notation.ShellWord(owner), notation.ShellWord(last.Cluster)),
		"node_id", "cluster", "data_dir", "state_file", settings.KeepNodeIDKey)
}

// voteOwner returns the node ID in the quorum file of a candidate, or "".
func (c *Config) voteOwner() string {
	dir := cmp.Or(c.Agent.Quorum.Dir, c.Settings.Node.DataDir)
	if c.Agent.Quorum.Expect == 0 || dependsOnID(dir) {
		return ""
	}
	return nodecore.VoteOwner(dir, c.Settings.Node.Cluster)
}

// refuseToDropVote returns an error if the quorum file in dir belongs to another node ID. The only voter of a cluster of one loses
// nothing, because package quorum continues its vote under the new ID.
func (c *Config) refuseToDropVote(dir string) error {
	owner := nodecore.VoteOwner(dir, c.Node.Cluster)
	if owner == "" || owner == c.Node.NodeID || c.isClusterOfOne() {
		return nil
	}
	refusal := wording.FileOfOtherNode{Path: filepath.Join(dir, logfile.QuorumName), Content: "the vote", Cluster: c.Node.Cluster, NodeID: owner}
	if c.SourceOf("node_id") == "default" { // even a plain check is then about the node that has the name of this host
		return refusal
	}
	return c.HostProblem(refusal, "node_id", "data_dir", expectKey, quorumDirKey, settings.KeepNodeIDKey)
}

// isClusterOfOne reports whether a candidate neither expects, seeks nor remembers another member.
func (c *Config) isClusterOfOne() bool {
	last, _ := ReadLastRun(c.Files.State)
	seeksOthers := len(c.Settings.Node.Seeds) > 0 || c.Settings.SeedsFile != ""
	return c.Agent.Quorum.Expect == 1 && !seeksOthers && len(last.Peers) == 0
}

// dependsOnID reports whether the name of a file changes with the node ID.
func dependsOnID(name string) bool { return strings.Contains(name, "{node_id}") }
