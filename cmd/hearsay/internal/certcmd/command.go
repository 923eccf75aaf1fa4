package certcmd

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
)

// Command returns "hearsay cert" with its subcommands.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use:   "cert COMMAND",
		Short: "Create and revoke certificates for mutual TLS (mTLS)",
		Long: `Creates and revokes certificates for QUIC and TCP, which authenticate nodes with mutual TLS. A
node's certificate contains its node ID and the cluster name. Each node needs its own certificate
and private key, plus ca.pem, as tls.cert_file, tls.key_file and tls.ca_file. Never distribute
ca.key: anyone who has it can add nodes to the cluster.`,
		Example: `  hearsay cert ca -cluster prod -dir certs
  hearsay cert node -cluster prod -id n1 -id n2 -dir certs`,
	}
	c.AddCommand(certCACommand(), certNodeCommand(), certRevokeCommand())
	return c
}

// certFlags are the flags for both kinds of certificates.
type certFlags struct {
	cluster, dir string
	validity     time.Duration
	force        bool
}

func (c *certFlags) register(flags *pflag.FlagSet, validity time.Duration) {
	flags.StringVar(&c.cluster, "cluster", "", "cluster `name`, as configured on the nodes (required)")
	flags.StringVar(&c.dir, "dir", ".", "`directory` for certificates and keys; created if necessary")
	cli.DurationVar(flags, &c.validity, "validity", validity, "how long the certificate is valid, such as 24h")
	flags.BoolVar(&c.force, "force", false, "overwrite existing files, preserving their owner and mode")
}

func (c *certFlags) check() error {
	switch {
	case c.cluster == "":
		return cli.Usagef("-cluster is missing")
	case c.validity <= 0:
		return cli.Usagef("-validity %v: give a positive duration", c.validity)
	}
	return nil
}

func certCACommand() *cobra.Command {
	var f certFlags
	c := &cobra.Command{
		Use:     "ca",
		Short:   "1. Create the cluster's CA",
		Long:    "Creates the CA that signs the node certificates. Run it once per cluster.",
		Example: "  hearsay cert ca -cluster prod -dir certs",
		RunE: func(c *cobra.Command, _ []string) error {
			if err := f.check(); err != nil {
				return err
			}
			ca, err := devca.New(f.cluster, devca.Options{Validity: f.validity})
			if err != nil {
				return fmt.Errorf("-cluster: %w", err)
			}
			err = write(c, ca.Pair, f)
			if errors.Is(err, devca.ErrExists) {
				return fmt.Errorf("%w, and destroys the key of the current CA: to change the CA of a running cluster, give another -dir", err)
			}
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(c.OutOrStdout(), "next, for all nodes: hearsay cert node -cluster %q -dir %q -id NODE -id NODE ...\n"+
				"do not copy %s to the nodes: with it, anyone can add nodes to the cluster\n", f.cluster, f.dir, ca.Pair.KeyFile(f.dir))
			return err
		},
	}
	f.register(c.Flags(), devca.DefaultCAValidity)
	return c
}

func certNodeCommand() *cobra.Command {
	var f certFlags
	var ids []string
	c := &cobra.Command{
		Use:     "node",
		Short:   "2. Create a certificate for each node",
		Long:    "Creates node certificates, signed by the CA in the same directory.",
		Example: "  hearsay cert node -cluster prod -id n1 -id n2 -dir certs",
		RunE:    func(c *cobra.Command, _ []string) error { return issue(c, f, ids) },
	}
	f.register(c.Flags(), devca.DefaultNodeValidity)
	c.Flags().StringArrayVar(&ids, "id", nil, "node `ID`, as configured on the node (required, repeatable)")
	return c
}

// issue creates the certificates of nodes.
func issue(c *cobra.Command, f certFlags, ids []string) error {
	if err := f.check(); err != nil {
		return err
	}
	if len(ids) == 0 || slices.Contains(ids, "") {
		return cli.Usagef("-id is missing")
	}
	ca, err := devca.Read(f.cluster, f.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w; create the CA first: hearsay cert ca -cluster %q -dir %q", err, f.cluster, f.dir)
	}
	if err != nil {
		return err
	}
	end := ca.Pair.Certificate.NotAfter
	if time.Now().After(end) {
		return fmt.Errorf("the CA in %s has expired at %s: create a new one with \"hearsay cert ca\" in another -dir", f.dir, end.Format(time.RFC3339))
	}
	if time.Until(end) < f.validity {
		fmt.Fprintf(c.OutOrStdout(), "the CA expires at %s, and no certificate is valid for longer\n", end.Format(time.RFC3339))
	}
	for _, id := range ids {
		node, err := ca.Issue(id, devca.Options{Validity: f.validity})
		if err != nil {
			return fmt.Errorf("-id: %w", err)
		}
		if f.force {
			err = keepReplaced(id, f.dir, ca.Pair.Certificate)
		}
		if err != nil {
			fmt.Fprintf(c.ErrOrStderr(), "warning: revoking %s will miss the certificate that is replaced now: %v\n", cli.Word(id), err)
		}
		if err := write(c, node, f); err != nil {
			return err
		}
	}
	return nil
}

// write writes both files and prints their names.
func write(c *cobra.Command, pair devca.Pair, f certFlags) error {
	err := cli.KeepingOwner(c.ErrOrStderr(), func() error { return pair.Write(f.dir, f.force) }, pair.CertFile(f.dir), pair.KeyFile(f.dir))
	if errors.Is(err, devca.ErrExists) {
		return fmt.Errorf("%w; -force replaces it", err)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(c.OutOrStdout(), "wrote %s and %s, valid until %s\n", pair.CertFile(f.dir), pair.KeyFile(f.dir),
		pair.Certificate.NotAfter.Format(time.DateOnly))
	return nil
}
