package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/basics/strict"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/quorum"
)

// quorumPart makes the agent take part in the quorum.
type quorumPart struct{ settings.Quorum }

func (p *quorumPart) prepare(c *agentConfig) error {
	p.Quorum = c.agent.Quorum
	if err := checkQuorum(c); err != nil {
		return err
	}
	return checkQuorumFile(c)
}

// checkQuorumFile refuses a start before the node has changed any of its other files.
func checkQuorumFile(c *agentConfig) error {
	dir := cmp.Or(c.agent.Quorum.Dir, c.node.DataDir)
	if dir == "" || c.agent.Quorum.Expect == 0 {
		return nil
	}
	name := filepath.Join(dir, logfile.QuorumName)
	err := logfile.Inspect(name, logfile.Header{Kind: logfile.Quorum, Cluster: c.node.Cluster})
	if errors.Is(err, logfile.ErrDamaged) {
		strict.Warn(c.node.Logger, "the quorum file is damaged, so a start sets it aside, and the member rejoins without its vote; keep the other voters running", "file", name)
		return nil
	}
	return err
}

func (p *quorumPart) check(c *agentConfig) error {
	if dir := cmp.Or(p.Dir, c.node.DataDir); dir != "" && p.Expect > 0 {
		if err := checkReplaceable(filepath.Join(dir, logfile.QuorumName)); err != nil {
			return c.hostProblem(fmt.Errorf("agent.quorum.expect: %w", err))
		}
	}
	return nil
}

func checkQuorum(c *agentConfig) error {
	switch q := c.agent.Quorum; {
	case !q.IsOn():
		return checkNoQuorum(c)
	case c.node.Observer:
		return errors.New("observer: an observer cannot take part in a quorum: remove this setting; a member with agent.quorum.client never votes")
	case q.Client && q.Expect > 0:
		return errors.New("agent.quorum.expect lets the agent vote, and agent.quorum.client forbids that: keep one")
	case q.Client:
		return nil
	case q.Dir == "" && c.node.DataDir == "" && !q.Ephemeral:
		return errors.New("agent.quorum.expect needs a directory for the agent's vote: add -data-dir /var/lib/hearsay; " +
			"or add -set agent.quorum.ephemeral=true, and accept that a crash of most voters needs an operator")
	default:
		return errors.Join(c.checkDirectory("agent.quorum.dir", q.Dir), c.hostProblem(checkWritable("agent.quorum.dir", q.Dir)))
	}
}

// checkNoQuorum refuses settings with which an agent would only seem to use the quorum.
func checkNoQuorum(c *agentConfig) error {
	q := c.agent.Quorum
	claimsQuorum := map[string]bool{"dir": true, "ephemeral": q.Ephemeral, "shards": q.Shards != settings.LeaseGossip}
	for _, v := range c.settings.Values() {
		if name, ok := strings.CutPrefix(v.Key, "agent.quorum."); ok && v.Source != "default" && claimsQuorum[name] {
			return fmt.Errorf("%s has no effect without a quorum: add -expect 3, or -set agent.quorum.client=true, or remove it", v.Key)
		}
	}
	return nil
}

func (p *quorumPart) start(_ context.Context, r *runningAgent) (err error) {
	if p.IsOn() {
		r.group, err = quorum.Start(r.node, quorum.Config{Expect: p.Expect, Dir: p.Dir, Ephemeral: p.Ephemeral})
	}
	return err
}
