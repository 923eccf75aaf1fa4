package agent

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/adminaddr"
	"github.com/hearsay-gossip/hearsay/internal/agent/messages"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/config"
)

// agentConfig is a valid configuration of an agent.
type agentConfig struct {
	options  *Options
	settings *config.Settings
	agent    *settings.Agent
	// node is what the node starts with. Parts may change it.
	node  *hearsay.Config
	files agentFiles
	log   *slog.Logger
	// mayRunElsewhere is that of the agent.
	mayRunElsewhere bool
	// If memoryPart has set them, advisedStoreMemory replaces the default of agent.kv_memory, and storeMemory does so for a state
	// that is already larger.
	advisedStoreMemory, storeMemory int
	// servers has what the parts have added in prepare.
	servers []server
	// schema is set when handlersPart is prepared.
	schema messages.Schema
}

// originOf returns the origin of each entry of a setting. Its directory is that of the configuration files, unless a flag
// has given the entry.
func (c *agentConfig) originOf(key string) func(entry int) settings.Origin {
	return func(entry int) settings.Origin {
		origin := settings.Origin{Label: c.settings.LabelOf(key, entry)}
		if c.settings.Directory() != "." && !c.settings.IsFromFlag(key, entry) {
			origin.Directory = c.settings.Directory()
		}
		return origin
	}
}

// overriddenAdmin returns a warning if HEARSAY_ADMIN overrides another address. The table of -check does not show that.
func (a *agent) overriddenAdmin(c *agentConfig) []config.Problem {
	address, own, source := a.variable(adminaddr.Variable), c.agent.Process.Admin, c.sourceOf("agent.admin")
	if address == "" || own == "" || address == own || source == "flag" {
		return nil
	}
	return []config.Problem{{Source: source, Field: "agent.admin",
		Message: fmt.Sprintf("has no effect, because %s=%s overrides it: keep one", adminaddr.Variable, address)}}
}

// checkOutsideConfiguration refuses a file that the agent would write, and read as configuration at its next start.
func (a *agent) checkOutsideConfiguration(files agentFiles) error {
	for _, name := range []string{files.state, files.changes, files.kv} {
		if config.IsFileName(filepath.Base(name)) && isSameFile(filepath.Dir(name), a.File) {
			return fmt.Errorf("the agent writes %s, and would then read it as configuration: keep its data in another directory, or in a subdirectory", name)
		}
	}
	return nil
}

// load reads the file, the environment and the flags, and then further settings.
func (a *agent) load(further ...string) (*config.Settings, *settings.Agent, error) {
	flags := slices.Clone(a.Settings)
	if len(a.Seeds) > 0 {
		flags = append(flags, "seeds="+strings.Join(a.Seeds, ","))
	}
	return settings.Load(a.File, a.Environ, append(flags, further...))
}

// prepare reads the configuration, and prepares the parts.
func (a *agent) prepare(log *slog.Logger) (*agentConfig, error) {
	c, err := a.configuration(log)
	if c != nil {
		a.Names.Values = c.settings.Values()
	}
	if err != nil {
		return nil, err
	}
	if err := c.checkDirectory("data_dir", c.files.dataDir); err != nil {
		return nil, err
	}
	for _, part := range a.parts() {
		err = errors.Join(err, part.prepare(c))
	}
	return c, errors.Join(err, c.checkPorts())
}

// configuration reads the configuration.
func (a *agent) configuration(log *slog.Logger) (*agentConfig, error) {
	s, own, err := a.load()
	if invalid, ok := errors.AsType[*config.Error](err); ok {
		invalid.Problems = slices.Concat(a.Warnings, invalid.Problems) // a missing setting may be in an ignored file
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
	s.Warnings = slices.Concat(a.Warnings, s.Warnings, a.overriddenAdmin(&agentConfig{settings: s, agent: own}))
	if s.Transport == "memory" {
		return nil, errors.New("transport is memory: it connects nodes within one process only; give udp, quic or tcp")
	}
	if err := a.checkUDPFlags(s); err != nil {
		return nil, err
	}
	if s.Transport == "udp" && s.UDP.Listen.Addr().IsLoopback() {
		if err := a.checkLoopback(s, log); err != nil {
			return nil, err
		}
	}
	s.Node.Logger = log
	node, err := s.Config()
	c := &agentConfig{options: &a.Options, settings: s, agent: own, node: &node, log: log, mayRunElsewhere: a.mayRunElsewhere}
	c.files = filesOf(c)
	return c, errors.Join(err, c.files.checkDistinct(), a.checkOutsideConfiguration(c.files))
}

// sourceOf returns where a setting has got its value, such as "default" or "flag".
func (c *agentConfig) sourceOf(key string) string {
	values := c.settings.Values()
	return values[slices.IndexFunc(values, func(v config.Value) bool { return v.Key == key })].Source
}
