package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/notation"
)

// agentStore contains the flags of an agent for cluster state, and its store.
type agentStore struct {
	isOn   bool
	config clusterstate.Config
	// store is nil without -kv.
	store *clusterstate.Store
}

func (s *agentStore) register(flags *pflag.FlagSet) {
	flags.BoolVar(&s.isOn, "kv", false, "keep cluster state: values and counters that any member writes")
	flags.Func("kv-file", "with -kv: also keep the cluster state in this `file`, which the agent creates", func(name string) error {
		if s.config.File = name; name == "" { // a variable that is not set must not turn the file off
			return errors.New("the name is empty")
		}
		return nil
	})
	flags.Func("kv-memory", "with -kv: refuse writes when the cluster state has this `size` in memory (default 256MiB)", func(text string) error {
		size, err := notation.Bytes(text)
		if s.config.Memory = int(min(size, math.MaxInt)); err == nil && (size <= 0 || s.config.Validate() != nil) {
			err = errors.New("give at least 64KiB")
		}
		return err
	})
}

func (s *agentStore) checkFlags() error {
	if !s.isOn && (s.config.File != "" || s.config.Memory != 0) {
		return usagef("-kv-file and -kv-memory are for cluster state: give -kv, too")
	}
	return nil
}

// checkNode checks that the settings of a node allow the store.
func (s *agentStore) checkNode(cfg *hearsay.Config) error {
	if s.isOn && cfg.Observer {
		return errors.New("-kv: an observer is no member, and keeps no cluster state: omit -kv, or the setting observer")
	}
	if isSameFile(s.config.File, cfg.StateFile) {
		return errors.New("-kv-file is the state_file of the node: give another file")
	}
	return nil
}

// checkFile checks the place of the file. It does not open the file, which a running agent may use.
func (s *agentStore) checkFile() error {
	if s.config.File == "" {
		return nil
	}
	info, err := os.Stat(s.config.File)
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(filepath.Dir(s.config.File)); err != nil {
			return fmt.Errorf("-kv-file: %w: create the folder", err)
		}
		return nil
	}
	if err != nil {
		return fmt.Errorf("-kv-file: %w", err)
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("-kv-file: %s is no regular file: give the name of a file", s.config.File)
	}
	return nil
}

// open opens the store, if -kv is set. A file that is damaged or in use is an ordinary failure, like a damaged key: the
// next start can succeed with the same configuration.
func (s *agentStore) open(node *hearsay.Node) (err error) {
	if !s.isOn {
		return nil
	}
	if s.store, err = clusterstate.Open(node, s.config); errors.Is(err, clusterstate.ErrOtherCluster) {
		return invalidConfig(err)
	}
	return err
}

// close waits until the store has written its file, if the node has ended without a leave. A leave closes the store itself.
func (s *agentStore) close(ctx context.Context, node *hearsay.Node, log *slog.Logger, timeout time.Duration) {
	if s.store == nil || errors.Is(node.Err(), hearsay.ErrLeft) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	if err := s.store.Close(ctx); err != nil && !errors.Is(err, hearsay.ErrClosed) {
		log.Warn("cluster state closed with an error", "node", node.ID(), "error", err)
	}
}
