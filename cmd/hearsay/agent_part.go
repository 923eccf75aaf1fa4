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
	"github.com/hearsay-gossip/hearsay/internal/agent/messages"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/config"
	"github.com/hearsay-gossip/hearsay/quorum"
)

// agentPart connects one capability to the agent. Without its settings, a part does nothing. A part can also be an
// earlyPart, a reloadingPart, a quiescingPart or a closingPart.
type agentPart interface {
	// register adds the part's flags.
	register(flags agentFlags)
	// prepare checks the part's settings and files, before the node starts or for -check. It binds and starts nothing.
	prepare(c *agentConfig) error
	// start starts the part, after the node and before the admin API. ctx ends when the node has ended. A part with work
	// to finish before the leave registers that with the node.
	start(ctx context.Context, r *runningAgent) error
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

// quiescingPart begins work when members change, and must not do so for the agent's own stop.
type quiescingPart interface {
	// quiesce is called before the drain, maybe more than once. It does not wait.
	quiesce()
}

// closingPart works until the node has ended.
type closingPart interface {
	// close is called last, if start has succeeded. ctx limits the time.
	close(ctx context.Context)
}

// parts returns the parts in the order in which they start. Handlers come first, because callers wait for a missing one
// only in the node's first second. The store follows, because other members wait for its file only when they know of it.
func (a *agent) parts() []agentPart {
	return []agentPart{&a.handlers, &a.kv, &a.service, &a.quorum, &a.placements, &a.hooks, &a.subscribers, &a.access}
}

// agentConfig is a valid configuration of an agent.
type agentConfig struct {
	settings *config.Settings
	agent    *settings.Agent
	// node is what the node starts with. Parts may change it.
	node  *hearsay.Config
	files agentFiles
	log   *slog.Logger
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

// runningAgent is what the parts have of an agent whose node runs.
type runningAgent struct {
	node *hearsay.Node
	log  *slog.Logger
	// adminAddress is where the admin API listens, in the form of -admin.
	adminAddress string
	// admin configures the admin API. Parts may change it in start.
	admin *admin.Config
	// group is nil unless the agent takes part in the quorum.
	group *quorum.Group

	// dial connects to a service.
	dial func(ctx context.Context, network, address string) (net.Conn, error)

	// started are the parts that have started.
	started []agentPart

	// mu orders reloads and stops.
	mu         sync.Mutex
	isStopping bool
	// stopFailure is the first error of a stop.
	stopFailure error
}

// startParts starts parts until one fails.
func (r *runningAgent) startParts(ctx context.Context, parts []agentPart) error {
	for _, part := range parts {
		if err := part.start(ctx, r); err != nil {
			return err
		}
		r.started = append(r.started, part)
	}
	return nil
}

// unlessStopped applies a reload to the parts.
func (r *runningAgent) unlessStopped(steps []func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isStopping {
		for _, step := range steps {
			step()
		}
	}
}

// closeParts ends the parts after the end of the node, the last one first.
func (r *runningAgent) closeParts(timeout time.Duration) {
	r.quiesce() // the node may have ended without a stop
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for _, part := range slices.Backward(r.started) {
		if closer, ok := part.(closingPart); ok {
			closer.close(ctx)
		}
	}
}

// agentFlags defines flags that stand for settings.
type agentFlags struct {
	*pflag.FlagSet
	// settings override the file, in the order of the command line.
	settings *[]string
	names    *settingNames
}

// shorthand notes that a flag stands for a key. It returns set, extended to record each use for error messages.
func (f agentFlags) shorthand(name, key string, set func(string) error) func(string) error {
	f.names.shorthands[key] = "-" + name
	return func(value string) error {
		f.names.record(key, "-"+name)
		return set(value)
	}
}

// define defines a flag that stands for a key and takes a value.
func (f agentFlags) define(name, key, help string, set func(string) error) {
	f.Func(name, help, f.shorthand(name, key, set))
}

// setting defines a flag for a setting with one value.
func (f agentFlags) setting(name, key, help string) {
	f.define(name, key, help, func(value string) error {
		*f.settings = append(*f.settings, key+"="+value)
		return nil
	})
}

// file defines a flag for the name of a file. Unlike a setting, it is relative to the working directory.
func (f agentFlags) file(name, key, help string) {
	f.define(name, key, help, func(value string) error {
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
	f.define(name, key, help, func(value string) error {
		if entries = append(entries, value); len(entries) == 1 {
			index, *f.settings = len(*f.settings), append(*f.settings, "")
		}
		list, err := json.Marshal(entries)
		(*f.settings)[index] = key + "=" + string(list)
		return err
	})
}
