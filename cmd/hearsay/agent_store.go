package main

import (
	"context"
	"errors"
	"math"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/notation"
)

// storePart is the part of the agent for cluster state.
type storePart struct {
	isOn   bool
	config clusterstate.Config
	// node and store are nil without -kv.
	node  *hearsay.Node
	store *clusterstate.Store
}

func (s *storePart) register(flags agentFlags) {
	flags.BoolVar(&s.isOn, "kv", false, "replicate cluster state: values and counters that any member can write")
	flags.Func("kv-file", "with -kv, persist the cluster state in this `file` (default kv.db in -data-dir)", func(name string) error {
		if s.config.File = name; name == "" { // a variable that is not set must not turn the file off
			return errors.New("the name is empty")
		}
		return nil
	})
	flags.Func("kv-memory", "with -kv, reject writes once the cluster state reaches this `size` in memory (default 256MiB)", func(text string) error {
		size, err := notation.Bytes(text)
		if s.config.Memory = int(min(size, math.MaxInt)); err == nil && (size <= 0 || s.config.Validate() != nil) {
			err = errors.New("give at least 64KiB")
		}
		return err
	})
}

func (s *storePart) checkFlags() error {
	if !s.isOn && (s.config.File != "" || s.config.Memory != 0) {
		return usagef("-kv-file and -kv-memory require -kv")
	}
	return nil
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
