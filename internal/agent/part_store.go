package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
)

// storePart is the part of the agent for cluster state.
type storePart struct {
	isOn   bool
	config clusterstate.Config
	// advisedMemory is 0, or the limit for a state that is not larger yet.
	advisedMemory int
	// node and store are nil without -kv.
	node  *hearsay.Node
	store *clusterstate.Store
}

func (s *storePart) prepare(c *agentConfig) error {
	s.isOn, s.config = c.agent.Store.IsOn, clusterstate.Config{File: c.agent.Store.File, Memory: cmp.Or(c.storeMemory, c.agent.Store.Memory)}
	s.advisedMemory = c.advisedStoreMemory
	switch {
	case c.agent.Store.IsOn && c.node.Observer:
		return errors.New("-kv: an observer cannot replicate cluster state: omit -kv, or the observer setting")
	case c.agent.Store.IsOn:
		return nil
	}
	for _, key := range []string{"agent.kv_file", "agent.kv_memory"} {
		if _, isUsed := c.options.Names.Shorthand(key); isUsed {
			return usagef("-kv-file and -kv-memory require -kv")
		}
		if c.sourceOf(key) != "default" && c.sourceOf("agent.kv") == "default" {
			return fmt.Errorf("%s has no effect without cluster state: add -kv, or set agent.kv to true", key)
		}
	}
	return nil
}

// check finds what opening the file would.
func (s *storePart) check(c *agentConfig) error {
	name := c.files.kv
	if !s.isOn || name == "" {
		return nil
	}
	err := c.files.checkPlace(name)
	if err != nil {
		return fmt.Errorf("-kv-file: %w", err)
	}
	err = checkReplaceable(name)
	if err == nil {
		err = logfile.Inspect(name, logfile.Header{Kind: logfile.ClusterState, Cluster: c.node.Cluster})
	}
	isMisnamed := errors.Is(err, logfile.ErrOtherKind) && name != filepath.Join(c.files.dataDir, logfile.DefaultName)
	switch {
	case errors.Is(err, logfile.ErrDamaged) && !isMisnamed:
		c.log.Warn("the cluster state file is damaged, so a start waits for the state of another member; keep one running", "file", name)
	case err != nil:
		return c.hostProblem(fmt.Errorf("-kv-file: %w", err))
	}
	return nil
}

// start opens the store, if -kv is set. A file that is unreadable or in use is an ordinary failure, like a damaged key: the
// next start can succeed with the same configuration.
func (s *storePart) start(_ context.Context, r *runningAgent) (err error) {
	if !s.isOn {
		return nil
	}
	if s.store, err = clusterstate.Open(r.node, s.config); errors.Is(err, clusterstate.ErrOtherCluster) {
		return invalidConfig(err)
	}
	s.node, r.admin.ClusterState = r.node, s.store
	if err == nil && s.advisedMemory > 0 {
		private.Of(s.store).PreferMemory(s.advisedMemory, s.warnOfLargeState)
	}
	return err
}

func (s *storePart) warnOfLargeState() {
	size := int64(s.config.Memory)
	s.node.Logger().Warn("the cluster state is already too large for the lowered size, so catching up or an import can exceed the memory limit: "+
		"raise that limit to "+mebibytes(max(4*size, 128<<20)), "kv_memory", mebibytes(size))
}

// close waits until the store has written its file, if the node has ended without a leave. A leave closes the store itself.
func (s *storePart) close(ctx context.Context) {
	if s.store == nil || errors.Is(s.node.Err(), hearsay.ErrLeft) {
		return
	}
	if err := s.store.Close(ctx); err != nil {
		s.node.Logger().Warn("cluster state closed with an error", "error", err)
	}
}
