package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/discovery"
	"github.com/hearsay-gossip/hearsay/internal/config"
	"github.com/hearsay-gossip/hearsay/internal/notation"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// checkOnly checks what a start would read, and prints the result. It binds no address and changes no file, so
// it works beside a running agent.
func (a *agent) checkOnly(ctx context.Context, log *slog.Logger, stdout io.Writer) error {
	warnings := &warningCounter{Handler: log.Handler()}
	c, err := a.prepare(slog.New(warnings))
	if err != nil {
		return invalidConfig(err)
	}
	cfg := c.node
	problems := []error{checkNodeFiles(*cfg), checkWritable("data_dir", c.files.dataDir)}
	if err := c.files.checkPlace(c.files.kv); err != nil {
		problems = append(problems, fmt.Errorf("-kv-file: %w", err))
	}
	if file, ok := cfg.Resolver.(discovery.File); ok {
		file.Lookup = anyHost{}
		if _, err := file.Resolve(ctx); err != nil {
			problems = append(problems, fmt.Errorf("seeds_file: %w", err))
		}
	}
	if err := admin.CheckAddress(a.address); err != nil && a.address != "" {
		problems = append(problems, fmt.Errorf("%s: %w", adminSource(a.address), err))
	}
	if _, port, _ := net.SplitHostPort(a.web); port != "" && port != "0" && (a.metrics == a.web || a.metrics == ":"+port || a.address == "tcp://"+a.web) {
		problems = append(problems, fmt.Errorf("-web has the port %s of -metrics or -admin: give another one", port))
	}
	if err := errors.Join(problems...); err != nil {
		return invalidConfig(err)
	}
	if err := printValues(stdout, c.settings.Values()); err != nil {
		return err
	}
	if a.isStrict && warnings.count > 0 {
		return invalidConfig(fmt.Errorf("-strict allows no warning, and the log above has %d", warnings.count))
	}
	_, err = fmt.Fprintf(stdout, "the configuration of node %q in cluster %q is valid\n", cfg.NodeID, cfg.Cluster)
	return err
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

// printValues prints one line for each setting, the defaults last.
func printValues(w io.Writer, values []config.Value) error {
	table := newTable(w, "SETTING\tSOURCE\tVALUE")
	for _, isDefault := range []bool{false, true} {
		for _, v := range values {
			if isDefault == (v.Source == "default") {
				fmt.Fprintf(table, "%s\t%s\t%s\n", v.Key, printable(v.Source), v.Text)
			}
		}
	}
	return table.Flush()
}

// warningCounter counts and logs the warnings of a check, whatever the level of the log is.
type warningCounter struct {
	slog.Handler
	count int
}

// Enabled implements slog.Handler.
func (c *warningCounter) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn || c.Handler.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (c *warningCounter) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn {
		c.count++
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
