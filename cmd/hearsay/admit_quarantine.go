package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/config"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
)

func quarantineCommand(h host) *cobra.Command {
	var target hearsay.QuarantineTarget
	var d time.Duration
	var c *cobra.Command
	c = nodeCommand(h, &cobra.Command{
		Use:   "quarantine",
		Short: "Make a node temporarily ignore a member or addresses",
		Long: `Makes one node ignore a member, an address or an address range. Other nodes are unaffected, so
run the command on every node that you want to protect. A node with a data directory keeps its
quarantines across restarts.`,
		Example: `  hearsay quarantine -for 1h -id n4
  hearsay quarantine -for 10m -prefix 10.1.0.0/16`,
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, _ []string) error {
		if err := checkTarget(target); err != nil {
			return err
		}
		if d <= 0 {
			return cli.Usagef("-for is missing or not positive: give a duration such as 10m")
		}
		if err := node.Quarantine(ctx, target, d); err != nil {
			return err
		}
		warnIfUnsaved(ctx, node, c.ErrOrStderr())
		_, err := fmt.Fprintf(stdout, "this node ignores %s until %s\n", cli.Word(target.String()), time.Now().Add(d).Format(time.RFC3339))
		return err
	})
	registerTarget(c.Flags(), &target)
	cli.DurationVar(c.Flags(), &d, "for", 0, "`duration` of the quarantine (required)")
	return c
}

// warnIfUnsaved warns if a restart of the node would end the new quarantine.
func warnIfUnsaved(ctx context.Context, node *admin.Client, stderr io.Writer) {
	status, err := node.Status(ctx)
	if err != nil {
		return // the quarantine is in force all the same
	}
	isUnsaved := func(f hearsay.Finding) bool { return f.Case == diagnosis.CaseUnsaved }
	if slices.ContainsFunc(status.Findings, isUnsaved) {
		fmt.Fprintln(stderr, "warning:", diagnosis.UnsavedQuarantine)
	}
}

func releaseCommand(h host) *cobra.Command {
	var target hearsay.QuarantineTarget
	c := nodeCommand(h, &cobra.Command{
		Use:     "release",
		Short:   "Lift a quarantine early",
		Long:    `Lifts a quarantine on one node. Specify the same target that you passed to "hearsay quarantine".`,
		Example: "  hearsay release -id n4",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, _ []string) error {
		if err := checkTarget(target); err != nil {
			return err
		}
		if err := node.Release(ctx, target); err != nil {
			return err
		}
		_, err := fmt.Fprintf(stdout, "the quarantine of %s has ended\n", cli.Word(target.String()))
		return err
	})
	registerTarget(c.Flags(), &target)
	return c
}

func registerTarget(flags *pflag.FlagSet, target *hearsay.QuarantineTarget) {
	flags.StringVar(&target.ID, "id", "", "node `ID` of a member")
	flags.Func("address", "IP `address` and port", func(text string) (err error) {
		target.Address, err = netip.ParseAddrPort(text)
		ip, missing := netip.ParseAddr(strings.Trim(text, "[]"))
		switch {
		case err == nil:
			return nil
		case missing == nil:
			return fmt.Errorf("the port is missing: give -address %v for one node, or -prefix %v for all ports",
				netip.AddrPortFrom(ip, config.DefaultPort), ip)
		}
		return errors.New("it is not an IP address with a port: write it like 10.0.0.5:7946 or [fd00::5]:7946")
	})
	flags.Func("prefix", "CIDR `prefix`, such as 10.0.0.0/8, or a single IP address", func(text string) (err error) {
		if ip, notAddress := netip.ParseAddr(strings.Trim(text, "[]")); notAddress == nil {
			target.Prefix, err = ip.WithZone("").Prefix(ip.BitLen())
			return err
		}
		if target.Prefix, err = netip.ParsePrefix(text); err != nil {
			return errors.New("it is not a prefix of IP addresses: write it like 10.0.0.0/8 or fd00::/64")
		}
		return nil
	})
}

// checkTarget returns an error unless exactly one of the three flags is set.
func checkTarget(target hearsay.QuarantineTarget) error {
	count := 0
	for _, isSet := range []bool{target.ID != "", target.Address.IsValid(), target.Prefix.IsValid()} {
		if isSet {
			count++
		}
	}
	if count != 1 {
		return cli.Usagef("give one of -id, -address and -prefix")
	}
	return nil
}
