package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/discovery"
	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/basics/strict"
	"github.com/hearsay-gossip/hearsay/internal/config"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// Checked is a configuration with which an agent can start.
type Checked struct {
	NodeID, Cluster string
	Values          []config.Value
}

// CheckOptions make a check refuse more.
type CheckOptions struct {
	// IsStrict refuses the warnings of package strict.
	IsStrict bool
	// IsForThisHost refuses what only keeps this user on this host from starting, such as a port in use.
	IsForThisHost bool
}

// Check checks what a start would read. It changes no file and keeps no port, so it works beside a running agent. If it
// fails for a warning, it returns the configuration too.
func Check(ctx context.Context, o Options, how CheckOptions) (*Checked, error) {
	a := newAgent(o)
	a.mayRunElsewhere = !how.IsForThisHost
	checked, err := a.check(ctx, how.IsStrict)
	if err != nil {
		err = invalidConfig(err)
	}
	return checked, a.closeLog(err)
}

func (a *agent) check(ctx context.Context, isStrict bool) (*Checked, error) {
	warnings := &checkLog{Handler: a.log.Handler()}
	c, err := a.prepare(slog.New(warnings))
	if err != nil {
		return nil, err
	}
	cfg := c.node
	problems := []error{checkNodeFiles(*cfg), tryNode(ctx, *cfg), c.hostProblem(checkWritable("data_dir", c.files.dataDir))}
	for _, part := range a.parts() {
		if part, ok := part.(checkingPart); ok {
			problems = append(problems, part.check(c))
		}
	}
	for _, name := range []string{c.files.state, c.files.changes} {
		if err := checkWritable(name, filepath.Dir(name)); name != "" && err != nil {
			c.warnAboutHost("the agent will run without saving a file", "error", err)
		}
	}
	if file, ok := cfg.Resolver.(discovery.File); ok {
		file.Lookup = anyHost{}
		if _, err := file.Resolve(ctx); err != nil {
			problems = append(problems, fmt.Errorf("seeds_file: %w", err))
		}
	}
	if err := errors.Join(problems...); err != nil {
		return nil, err
	}
	err = a.tryPorts(ctx, c)
	if !isInvalidAddress(err) {
		err = c.hostProblem(err)
	}
	if err != nil {
		return nil, err
	}
	checked := &Checked{cfg.NodeID, cfg.Cluster, c.settings.Values()}
	if isStrict && len(warnings.refused) > 0 {
		return checked, fmt.Errorf("-strict allows no warning of these kinds, and the log above has %d:\n%s",
			len(warnings.refused), strings.Join(warnings.refused, "\n"))
	}
	return checked, nil
}

// tryNode starts and closes the node without its network and its files. Only that shows whether all that it publishes fits,
// with the changes of its last run.
func tryNode(ctx context.Context, cfg hearsay.Config) error {
	network, err := memory.NewNetwork(memory.NetworkConfig{})
	if err != nil || cfg.Observer {
		return err
	}
	cfg.Transport, cfg.AdditionalTransports = memory.Config{Network: network}, nil
	cfg.Seeds, cfg.Resolver, cfg.AdvertiseBy = nil, nil, nil
	cfg.DataDir, cfg.StateFile, cfg.Logger = "", "", nil
	node, err := hearsay.Start(ctx, cfg)
	if err != nil {
		return err
	}
	return node.Close()
}

// checkNodeFiles is cfg.CheckFiles, with errors that name the setting of the UDP keys.
func checkNodeFiles(cfg hearsay.Config) error {
	openers := append([]transport.Opener{cfg.Transport}, cfg.AdditionalTransports...)
	for i, opener := range openers {
		if c, ok := opener.(udp.Config); ok {
			openers[i] = namedKeyFile{c}
		}
	}
	cfg.Transport, cfg.AdditionalTransports = openers[0], openers[1:]
	return cfg.CheckFiles()
}

type namedKeyFile struct{ udp.Config }

func (c namedKeyFile) CheckFiles(node transport.LocalNode) error {
	if err := c.Config.CheckFiles(node); err != nil {
		return fmt.Errorf("udp.key_file: %w", err)
	}
	return nil
}

// checkLog logs the warnings of a check, whatever the level of the log is.
type checkLog struct {
	slog.Handler
	// refused has the messages of those that fail -strict.
	refused []string
}

// Enabled implements slog.Handler.
func (c *checkLog) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn || c.Handler.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (c *checkLog) Handle(ctx context.Context, r slog.Record) error {
	if strict.IsMarked(ctx) {
		c.refused = append(c.refused, r.Message)
	}
	return c.Handler.Handle(ctx, r)
}

// anyHost finds each name that a host can have. A seed need not exist before the node starts.
type anyHost struct{ discovery.Lookup }

func (anyHost) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	if !notation.IsHost(host) {
		return nil, errors.New("it is neither a host name nor an IP address: write it like seed-1.example.com or 10.0.0.7:7946")
	}
	if isRemote(host) {
		return []netip.Addr{netip.MustParseAddr("2001:db8::1")}, nil // stands for any other host, and is never contacted
	}
	return []netip.Addr{netip.IPv6Loopback()}, nil
}
