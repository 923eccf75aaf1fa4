package main

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/config"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
)

// agentPart connects one capability to the agent. Without its settings, a part does nothing. A part can also be an
// earlyPart, a reloadingPart or a closingPart.
type agentPart interface {
	// register adds the part's flags.
	register(flags agentFlags)
	// prepare checks the part's settings and files, before the node starts or for -check. It binds and starts nothing.
	prepare(c *agentConfig) error
	// start starts the part, after the node and before the admin API. ctx ends when the node has ended.
	start(ctx context.Context, r *runningAgent) error
	// stop is called once if start has succeeded: before the agent announces the leave, or after the node has ended in
	// another way. ctx limits the time.
	stop(ctx context.Context)
}

// earlyPart has work between the binding of the admin API and the start of the node.
type earlyPart interface {
	beforeStart(ctx context.Context, c *agentConfig) error
}

// reloadingPart follows a reload of the configuration.
type reloadingPart interface {
	// reloads reports whether the part applies a new value of a setting, such as "agent.checks".
	reloads(key string) bool
	// reload checks a new configuration, and changes nothing. The agent calls apply if all parts have accepted it.
	reload(c *agentConfig) (apply func(), err error)
}

// closingPart works until the node has ended.
type closingPart interface {
	// close is called last, if start has succeeded.
	close()
}

// parts returns the parts in the order in which they start. Handlers come first, because callers wait for a missing one
// only in the node's first second.
func (a *agent) parts() []agentPart {
	return []agentPart{&a.handlers, &a.service, &a.placements, &a.hooks, &a.access}
}

// agentConfig is a valid configuration of an agent.
type agentConfig struct {
	settings *config.Settings
	agent    *settings.Agent
	// node is what the node starts with. Parts may change it.
	node *hearsay.Config
	log  *slog.Logger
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

// runningAgent is what the parts have of an agent whose node runs.
type runningAgent struct {
	node *hearsay.Node
	log  *slog.Logger
	// adminAddress is where the admin API listens, in the form of -admin.
	adminAddress string
	// admin configures the admin API. Parts may change it in start.
	admin *admin.Config

	// dial connects to a service.
	dial func(ctx context.Context, network, address string) (net.Conn, error)

	// mu orders reloads and the stop of the parts.
	mu sync.Mutex
	// started are the parts that have started. running counts those at its beginning that have not stopped.
	started []agentPart
	running int
}

// startParts starts parts until one fails.
func (r *runningAgent) startParts(ctx context.Context, parts []agentPart) error {
	for _, part := range parts {
		if err := part.start(ctx, r); err != nil {
			return err
		}
		r.started = append(r.started, part)
		r.running++
	}
	return nil
}

// stopParts stops the parts that run, the last one first.
func (r *runningAgent) stopParts(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	r.mu.Lock()
	defer r.mu.Unlock()
	for ; r.running > 0; r.running-- {
		r.started[r.running-1].stop(ctx)
	}
}

// unlessStopped applies a reload to the parts.
func (r *runningAgent) unlessStopped(steps []func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running > 0 {
		for _, step := range steps {
			step()
		}
	}
}

// closeParts ends what the parts have kept for the leave.
func (r *runningAgent) closeParts() {
	for _, part := range slices.Backward(r.started) {
		if closer, ok := part.(closingPart); ok {
			closer.close()
		}
	}
}

// agentFlags defines flags that stand for settings.
type agentFlags struct {
	*pflag.FlagSet
	// settings override the file, in the order of the command line.
	settings *[]string
}

// setting defines a flag for a setting with one value.
func (f agentFlags) setting(name, key, help string) {
	f.Func(name, help, func(value string) error {
		*f.settings = append(*f.settings, key+"="+value)
		return nil
	})
}

// file defines a flag for the name of a file. Unlike a setting, it is relative to the working directory.
func (f agentFlags) file(name, key, help string) {
	f.Func(name, help, func(value string) error {
		if value == "" {
			return errors.New("the name is empty")
		}
		path, err := filepath.Abs(value)
		*f.settings = append(*f.settings, key+"="+path)
		return err
	})
}

// entries defines a repeatable flag for a list. Each use gives one entry.
func (f agentFlags) entries(name, key, help string) {
	var entries []string
	index := 0
	f.Func(name, help, func(value string) error {
		if entries = append(entries, value); len(entries) == 1 {
			index, *f.settings = len(*f.settings), append(*f.settings, "")
		}
		list, err := json.Marshal(entries)
		(*f.settings)[index] = key + "=" + string(list)
		return err
	})
}
