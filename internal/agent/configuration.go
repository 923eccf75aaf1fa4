package agent

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay"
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
	// servers has what the parts have added in prepare.
	servers []server
	// schema is set when handlersPart is prepared.
	schema messages.Schema
}

// directoryOf returns the folder in which the programs of a setting are found: that of the configuration file, or ""
// for the working directory if a flag has set it.
func (c *agentConfig) directoryOf(key string) string {
	isFlag := func(v config.Value) bool { return v.Key == key && v.Source == "flag" }
	if c.agent.Directory == "." || slices.ContainsFunc(c.settings.Values(), isFlag) {
		return ""
	}
	return c.agent.Directory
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
	if err := checkDirectory("data_dir", c.files.dataDir); err != nil {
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
		remedy := a.remedyByFlags(invalid.Problems)
		a.Names.NameFlags(invalid.Problems)
		if remedy != "" {
			return nil, fmt.Errorf("%w\n%s", err, remedy)
		}
	}
	if err != nil {
		return nil, err
	}
	a.Names.NameFlags(s.Warnings)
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
	c := &agentConfig{options: &a.Options, settings: s, agent: own, node: &node, log: log}
	c.files = a.files(c)
	return c, errors.Join(err, c.files.checkDistinct())
}
