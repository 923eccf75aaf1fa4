package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
)

// StorePart is the part of the agent for cluster state.
type StorePart struct {
	// ReadsWithoutFile makes a member that has no file, and is not declared ephemeral, refuse its writes in place of its start. That
	// suits a kind whose cluster state is on by default, and may never be used.
	ReadsWithoutFile bool

	isOn   bool
	config clusterstate.Config
	// advisedMemory is 0, or the limit for a state that is not larger yet.
	advisedMemory int
	// node and store are nil without -kv.
	node  *hearsay.Node
	store *clusterstate.Store
}

// Prepare implements Part.
func (s *StorePart) Prepare(c *Config) error {
	s.isOn, s.config = c.Agent.Store.IsOn, clusterstate.Config{File: c.Agent.Store.File, Memory: cmp.Or(c.StoreMemory, c.Agent.Store.Memory)}
	s.advisedMemory = c.AdvisedStoreMemory
	switch {
	case c.Agent.Store.IsOn && c.Node.Observer:
		return setting.Errorf("{-kv}: an observer cannot replicate cluster state: omit -kv, or the observer setting")
	case c.Agent.Store.IsOn:
		return s.requireFile(c)
	}
	for _, key := range []string{"agent.kv_file", "agent.kv_memory", settings.EphemeralStoreKey} {
		if _, isUsed := c.Options.Names.Shorthand(key); isUsed {
			return Usagef("-kv-file and -kv-memory require -kv")
		}
		if c.SourceOf(key) != "default" && c.SourceOf("agent.kv") == "default" {
			return setting.Errorf("{" + key + "} has no effect without cluster state: add -kv, or set agent.kv to true")
		}
	}
	return nil
}

// errNoStoreFile keeps a restart from emptying the store without a word.
var errNoStoreFile = errors.New("cluster state needs a directory that outlasts a restart: add -data-dir /var/lib/hearsay; " +
	"or add -set " + settings.EphemeralStoreKey + "=true, and accept that the state is lost when all members have stopped")

func (s *StorePart) requireFile(c *Config) error {
	if c.Files.kv != "" || c.Agent.Store.IsEphemeral {
		return nil
	}
	if !s.ReadsWithoutFile {
		return setting.Errorf("{-kv}: %w", errNoStoreFile)
	}
	options := private.Of(&s.config)
	options.WriteRefusal = fmt.Errorf("a write to %w", errNoStoreFile)
	private.Set(&s.config, options)
	return nil
}

// Check finds what opening the file would.
func (s *StorePart) Check(c *Config) error {
	name := c.Files.kv
	if !s.isOn || name == "" {
		return nil
	}
	err := c.Files.CheckPlace(name)
	if err != nil {
		return setting.Errorf("{-kv-file}: %w", err)
	}
	err = checkReplaceable(name)
	if err == nil {
		err = logfile.Inspect(name, logfile.Header{Kind: logfile.ClusterState, Cluster: c.Node.Cluster})
	}
	keys := []string{"agent.kv", "agent.kv_file", "data_dir", "cluster"}
	isMisnamed := errors.Is(err, logfile.ErrOtherKind) && name != filepath.Join(c.Files.DataDir, logfile.DefaultName)
	switch {
	case errors.Is(err, logfile.ErrDamaged) && !isMisnamed:
		c.WarnAboutHost(keys, "the cluster state file is damaged, so a start waits for the state of another member; keep one running", "file", name)
	case err != nil:
		return c.HostProblem(setting.Errorf("{-kv-file}: %w", err), keys...)
	}
	return nil
}

// Start opens the store, if -kv is set. A file that is unreadable or in use is an ordinary failure, like a damaged key: the
// next start can succeed with the same configuration.
func (s *StorePart) Start(_ context.Context, r *Running) (err error) {
	if !s.isOn {
		return nil
	}
	if s.store, err = clusterstate.Open(r.Node, s.config); errors.Is(err, clusterstate.ErrOtherCluster) {
		return InvalidConfig(err)
	}
	s.node, r.Admin.ClusterState = r.Node, s.store
	if err == nil && s.advisedMemory > 0 {
		private.Of(s.store).PreferMemory(s.advisedMemory, s.warnOfLargeState)
	}
	return err
}

func (s *StorePart) warnOfLargeState() {
	size := int64(s.config.Memory)
	s.node.Logger().Warn("the cluster state is already too large for the lowered size, so catching up or an import can exceed the memory limit: "+
		"raise that limit to "+Mebibytes(max(4*size, 128<<20)), "kv_memory", Mebibytes(size))
}

// Close waits until the store has written its file, if the node has ended without a leave. A leave closes the store itself.
func (s *StorePart) Close(ctx context.Context) {
	if s.store == nil || errors.Is(s.node.Err(), hearsay.ErrLeft) {
		return
	}
	if err := s.store.Close(ctx); err != nil {
		s.node.Logger().Warn("cluster state closed with an error", "error", err)
	}
}

// Mebibytes returns a size as -kv-memory takes it.
func Mebibytes(bytes int64) string { return fmt.Sprintf("%dMiB", bytes>>20) }
