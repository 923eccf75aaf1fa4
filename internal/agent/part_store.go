package agent

import (
	"context"
	"errors"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
)

// storePart is the part of the agent for cluster state.
type storePart struct {
	isOn   bool
	config clusterstate.Config
	// node and store are nil without -kv.
	node  *hearsay.Node
	store *clusterstate.Store
}

func (s *storePart) prepare(c *agentConfig) error {
	if s.isOn && c.node.Observer {
		return errors.New("-kv: an observer cannot replicate cluster state: omit -kv, or the observer setting")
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
	return err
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
