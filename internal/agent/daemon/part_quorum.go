package daemon

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/quorum"
)

const (
	expectKey    = "agent.quorum.expect"
	quorumDirKey = "agent.quorum.dir"
)

// QuorumPart makes the agent take part in the quorum.
type QuorumPart struct{ settings.Quorum }

// Prepare implements Part.
func (p *QuorumPart) Prepare(c *Config) error {
	p.Quorum = c.Agent.Quorum
	if err := checkQuorum(c); err != nil {
		return err
	}
	return checkQuorumFile(c)
}

// checkQuorumFile refuses a start before the node has changed any of its other files.
func checkQuorumFile(c *Config) error {
	dir := cmp.Or(c.Agent.Quorum.Dir, c.Node.DataDir)
	if dir == "" || c.Agent.Quorum.Expect == 0 {
		return nil
	}
	name := filepath.Join(dir, logfile.QuorumName)
	err := logfile.Inspect(name, logfile.Header{Kind: logfile.Quorum, Cluster: c.Node.Cluster})
	if errors.Is(err, logfile.ErrDamaged) {
		c.Node.Logger.Warn("the quorum file is damaged, so a start sets it aside, and the member rejoins without its vote; keep the other voters running", "file", name)
		return nil
	}
	if err != nil {
		return err
	}
	return c.refuseToDropVote(dir)
}

// Check finds out whether this user can write the vote.
func (p *QuorumPart) Check(c *Config) error {
	if dir := cmp.Or(p.Dir, c.Node.DataDir); dir != "" && p.Expect > 0 {
		if err := checkReplaceable(filepath.Join(dir, logfile.QuorumName)); err != nil {
			return c.HostProblem(setting.Errorf("{agent.quorum.expect}: %w", err), expectKey, quorumDirKey, "data_dir")
		}
	}
	return nil
}

func checkQuorum(c *Config) error {
	switch q := c.Agent.Quorum; {
	case !q.IsOn():
		return checkNoQuorum(c)
	case c.Node.Observer:
		return errors.New("observer: an observer cannot take part in a quorum: remove this setting; a member with agent.quorum.client never votes")
	case q.Client && q.Expect > 0:
		return setting.Errorf("{agent.quorum.expect} lets the agent vote, and agent.quorum.client forbids that: keep one")
	case q.Client:
		return nil
	case q.Dir == "" && c.Node.DataDir == "" && !q.Ephemeral:
		return setting.Errorf("{agent.quorum.expect} needs a directory for the agent's vote: add -data-dir /var/lib/hearsay; " +
			"or add -set agent.quorum.ephemeral=true, and accept that a crash of most voters needs an operator")
	default:
		return errors.Join(c.checkDirectoryOf(quorumDirKey, q.Dir, expectKey),
			c.HostProblem(checkWritable(quorumDirKey, q.Dir), quorumDirKey, expectKey))
	}
}

// checkNoQuorum refuses settings with which an agent would only seem to use the quorum.
func checkNoQuorum(c *Config) error {
	q := c.Agent.Quorum
	claimsQuorum := map[string]bool{"dir": true, "ephemeral": q.Ephemeral}
	for _, v := range c.Settings.Values() {
		if name, ok := strings.CutPrefix(v.Key, "agent.quorum."); ok && v.Source != "default" && claimsQuorum[name] {
			return setting.Errorf("{" + v.Key + "} has no effect without a quorum: add -expect 3, or -set agent.quorum.client=true, or remove it")
		}
	}
	return nil
}

// Start implements Part.
func (p *QuorumPart) Start(_ context.Context, r *Running) (err error) {
	if p.IsOn() {
		r.Quorum, err = quorum.Start(r.Node, quorum.Config{Expect: p.Expect, Dir: p.Dir, Ephemeral: p.Ephemeral})
	}
	return err
}
