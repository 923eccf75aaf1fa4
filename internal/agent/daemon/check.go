package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"path/filepath"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/discovery"
	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/internal/config"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// CheckOptions are the flags of a check.
type CheckOptions struct {
	// IsOn asks for a check instead of a run.
	IsOn bool
	// IsStrict refuses all warnings, except those about this host (check_host.go).
	IsStrict bool
	// IsForThisHost refuses what only keeps this user on this host from starting, such as a port in use.
	IsForThisHost bool
}

// Validate refuses options that would have no effect.
func (o CheckOptions) Validate() error {
	if o.IsStrict && !o.IsOn {
		return Usagef("-strict requires -check")
	}
	if o.IsForThisHost && !o.IsOn {
		return Usagef("-this-host requires -check")
	}
	return nil
}

// Check checks what a start would read, and prints each setting with its source. It changes no file and keeps no port, so it
// works beside a running daemon. If it fails for a warning, it prints the settings too.
func (a *Daemon) Check(ctx context.Context, how CheckOptions, out io.Writer) error {
	a.looksForRunning, a.mayRunElsewhere = true, !how.IsForThisHost
	checked, err := a.check(ctx, how.IsStrict)
	if err != nil {
		err = InvalidConfig(err)
	}
	err = a.closeLog(err)
	if checked != nil {
		err = errors.Join(err, printValues(out, checked.Settings.Values()))
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "the configuration of node %q in cluster %q is valid\n", checked.Node.NodeID, checked.Node.Cluster)
	return err
}

// CheckRestart checks that a running daemon, which has the given ports, could start again.
func (a *Daemon) CheckRestart(ownPorts []uint16) error {
	a.ownPorts = ownPorts
	_, err := a.check(context.Background(), false)
	return err
}

// printValues prints one line for each setting, the defaults last.
func printValues(w io.Writer, values []config.Value) error {
	table := terminal.NewTable(w, "SETTING\tSOURCE\tVALUE")
	for _, isDefault := range []bool{false, true} {
		for _, v := range values {
			if isDefault == (v.Source == "default") {
				fmt.Fprintf(table, "%s\t%s\t%s\n", v.Key, terminal.Printable(v.Source), v.Text)
			}
		}
	}
	return table.Flush()
}

func (a *Daemon) check(ctx context.Context, isStrict bool) (*Config, error) {
	var warnings []string
	c, err := a.prepare(slog.New(checkLog{a.log.Handler(), &warnings}))
	if err != nil {
		return nil, err
	}
	cfg := c.Node
	problems := []error{cfg.CheckFiles(), tryNode(ctx, *cfg), c.HostProblem(checkWritable("data_dir", c.Files.DataDir), "data_dir")}
	for _, part := range a.parts {
		if part, ok := part.(checkingPart); ok {
			problems = append(problems, part.Check(c))
		}
	}
	c.warnIfUnsaved("state_file", c.Files.State)
	c.warnIfUnsaved("agent.changes_file", c.Files.Changes)
	problems = append(problems, c.CheckSeedsFile())
	if err := errors.Join(problems...); err != nil {
		return nil, err
	}
	if err := a.tryPorts(ctx, c); err != nil {
		return nil, err
	}
	if isStrict && len(warnings) > 0 {
		return c, fmt.Errorf("-strict allows no warning about the configuration, and the log above has %d:\n%s",
			len(warnings), strings.Join(warnings, "\n"))
	}
	return c, nil
}

// CheckSeedsFile returns an error if the node could not read all of its seeds_file. It looks up no name.
func (c *Config) CheckSeedsFile() error {
	file, ok := c.Node.Resolver.(discovery.File)
	if !ok {
		return nil
	}
	file.Lookup = anyHost{}
	if _, err := file.Resolve(context.Background()); err != nil {
		return setting.Errorf("{seeds_file}: %w", err)
	}
	return nil
}

// warnIfUnsaved warns if this user cannot write the file of a setting, whose default is in the data directory.
func (c *Config) warnIfUnsaved(key, name string) {
	if err := checkWritable(name, filepath.Dir(name)); name != "" && err != nil {
		c.WarnAboutHost([]string{key, "data_dir"}, "the agent will run without saving a file", "error", err)
	}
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
	cfg.DataDir, cfg.StateFile, cfg.Logger = "", "", slog.New(slog.DiscardHandler)
	node, err := hearsay.Start(ctx, cfg)
	if err != nil {
		return err
	}
	return node.Close()
}

// checkLog logs the warnings of a check, whatever the level of the log is.
type checkLog struct {
	slog.Handler
	// refused has the messages of those that fail -strict.
	refused *[]string
}

// Enabled implements slog.Handler.
func (c checkLog) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn || c.Handler.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (c checkLog) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn && ctx != aboutHost {
		*c.refused = append(*c.refused, r.Message)
	}
	return c.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (c checkLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return checkLog{c.Handler.WithAttrs(attrs), c.refused}
}

// WithGroup implements slog.Handler.
func (c checkLog) WithGroup(name string) slog.Handler {
	return checkLog{c.Handler.WithGroup(name), c.refused}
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
