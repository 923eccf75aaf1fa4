package daemon

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/adminaddr"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/config"
)

// Config is a valid configuration of an agent.
type Config struct {
	Options  *Options
	Settings *config.Settings
	Agent    *settings.Agent
	// Node is what the node starts with. Parts may change it.
	Node  *hearsay.Config
	Files Files
	Log   *slog.Logger
	// mayRunElsewhere is that of the agent.
	mayRunElsewhere bool
	// running is nil, unless a check has found the agent that it is about.
	running *profile
	// If memoryPart has set them, AdvisedStoreMemory replaces the default of agent.kv_memory, and StoreMemory does so for a state
	// that is already larger.
	AdvisedStoreMemory, StoreMemory int
	// Servers has what the parts have added in prepare.
	Servers []Server
}

// OriginOf returns the origin of each entry of a setting. Its directory is that of the configuration files, unless a flag
// has given the entry.
func (c *Config) OriginOf(key string) func(entry int) settings.Origin {
	return func(entry int) settings.Origin {
		origin := settings.Origin{Label: c.Settings.LabelOf(key, entry)}
		if c.Settings.Directory() != "." && !c.Settings.IsFromFlag(key, entry) {
			origin.Directory = c.Settings.Directory()
		}
		return origin
	}
}

// overriddenAdmin returns a warning if HEARSAY_ADMIN overrides another address. The table of -check does not show that.
func (a *Daemon) overriddenAdmin(c *Config) []config.Problem {
	address, own, source := a.Variable(adminaddr.Variable), c.Agent.Process.Admin, c.SourceOf(adminKey)
	if address == "" || own == "" || address == own || source == "flag" {
		return nil
	}
	return []config.Problem{{Source: source, Field: adminKey,
		Message: fmt.Sprintf("has no effect, because %s=%s overrides it: keep one", adminaddr.Variable, address)}}
}

// checkOutsideConfiguration refuses a file that the agent would write, and read as configuration at its next start.
func (a *Daemon) checkOutsideConfiguration(files Files) error {
	for _, name := range []string{files.State, files.Changes, files.kv} {
		if config.IsFileName(filepath.Base(name)) && isSameFile(filepath.Dir(name), a.File) {
			return fmt.Errorf("the agent writes %s, and would then read it as configuration: keep its data in another directory, or in a subdirectory", name)
		}
	}
	return nil
}

// load reads the file, the environment and the flags, and then further settings.
func (a *Daemon) load(further ...string) (*config.Settings, *settings.Agent, error) {
	flags := slices.Clone(a.Settings)
	if len(a.Seeds) > 0 {
		flags = append(flags, "seeds="+strings.Join(a.Seeds, ","))
	}
	return settings.Load(a.File, a.Environ, append(flags, further...))
}

// prepare reads the configuration, and prepares the parts.
func (a *Daemon) prepare(log *slog.Logger) (*Config, error) {
	c, err := a.ReadConfig(log)
	if c != nil {
		a.Names.Values = c.Settings.Values()
	}
	if err != nil {
		return nil, err
	}
	if err := c.checkDirectoryOf("data_dir", c.Files.DataDir); err != nil {
		return nil, err
	}
	for _, part := range a.parts {
		err = errors.Join(err, part.Prepare(c))
	}
	return c, errors.Join(err, c.checkPorts())
}

// ReadConfig reads the configuration.
func (a *Daemon) ReadConfig(log *slog.Logger) (*Config, error) {
	s, own, err := a.load()
	if invalid, ok := errors.AsType[*config.Error](err); ok {
		remedy := a.remedyByFlags(invalid.Problems)
		a.Names.NameFlags(invalid.Problems)
		if remedy != "" {
			return nil, fmt.Errorf("%w\n%s", err, remedy)
		}
	}
	if err != nil {
		return nil, err
	}
	a.configureLog(own.Process)
	a.Names.NameFlags(s.Warnings)
	s.Warnings = slices.Concat(s.Warnings, a.overriddenAdmin(&Config{Settings: s, Agent: own}))
	if s.Transport == "memory" {
		return nil, errors.New("transport is memory: it connects nodes within one process only; give udp, quic or tcp")
	}
	if err := a.checkUDPFlags(s); err != nil {
		return nil, err
	}
	c := &Config{Options: &a.Options, Settings: s, Agent: own, Log: log, mayRunElsewhere: a.mayRunElsewhere}
	if a.looksForRunning {
		c.running = c.findRunning()
	}
	if a.kind.Complete != nil {
		if err := a.kind.Complete(c); err != nil {
			return nil, err
		}
	}
	own.ExpandNames(s)
	if s.Transport == "udp" && s.UDP.Listen.Addr().IsLoopback() {
		if err := a.checkLoopback(s, log); err != nil {
			return nil, err
		}
	}
	s.Node.Logger = log
	node, err := s.Config()
	c.Node = &node
	c.Files = filesOf(c)
	return c, errors.Join(err, c.Files.checkDistinct(), a.checkOutsideConfiguration(c.Files))
}

// SourceOf returns where a setting has got its value, such as "default" or "flag".
func (c *Config) SourceOf(key string) string {
	values := c.Settings.Values()
	return values[slices.IndexFunc(values, func(v config.Value) bool { return v.Key == key })].Source
}
