package main

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
)

func certCommand() *cobra.Command {
	return newParent(&cobra.Command{
		Use:   "cert COMMAND",
		Short: "Create certificates for mutual TLS (mTLS), for development",
		Long: `cert creates certificates for QUIC, which authenticates nodes with mutual TLS (mTLS).
The certificate of a node contains its node ID and the name of the cluster. Copy its two
files and ca.pem to the node. Never copy ca.key: with it, anyone can add nodes to the
cluster.`,
		Example: `  hearsay cert ca -cluster prod -dir certs
  hearsay cert node -cluster prod -id n1 -id n2 -dir certs`,
	}, certCACommand(), certNodeCommand())
}

// certFlags are the flags for both kinds of certificates.
type certFlags struct {
	cluster, dir string
	validity     time.Duration
	force        bool
}

func (c *certFlags) register(flags *pflag.FlagSet, validity time.Duration) {
	flags.StringVar(&c.cluster, "cluster", "", "the `name` of the cluster, as in the configuration of its nodes (required)")
	flags.StringVar(&c.dir, "dir", ".", "the `directory` of the files; created if it is missing")
	durationVar(flags, &c.validity, "validity", validity, "the validity of the certificate, such as 24h")
	flags.BoolVar(&c.force, "force", false, "replace files that exist; they keep their owner and mode")
}

func (c *certFlags) check() error {
	switch {
	case c.cluster == "":
		return usagef("-cluster is missing")
	case c.validity <= 0:
		return usagef("-validity %v: give a positive duration", c.validity)
	}
	return nil
}

func certCACommand() *cobra.Command {
	var f certFlags
	c := &cobra.Command{
		Use:     "ca",
		Short:   "1. Create the authority of a cluster, once",
		Long:    "ca creates the certificate authority that signs the certificates of all nodes.",
		Example: "  hearsay cert ca -cluster prod -dir certs",
		RunE: func(c *cobra.Command, _ []string) error {
			if err := f.check(); err != nil {
				return err
			}
			ca, err := devca.New(f.cluster, devca.Options{Validity: f.validity})
			if err != nil {
				return err
			}
			err = write(c, ca.Pair, f)
			if errors.Is(err, devca.ErrExists) {
				return fmt.Errorf("%w, and destroys the key of the present authority: to change the authority of a running cluster, give another -dir", err)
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
		Short:   "2. Create the certificate of each node",
		Long:    "node creates certificates for nodes, signed by the authority in the same folder.",
		Example: "  hearsay cert node -cluster prod -id n1 -id n2 -dir certs",
		RunE:    func(c *cobra.Command, _ []string) error { return issue(c, f, ids) },
	}
	f.register(c.Flags(), devca.DefaultNodeValidity)
	c.Flags().StringArrayVar(&ids, "id", nil, "a `node ID`, as in the configuration of the node (required, repeatable)")
	return c
}

// issue creates the certificates of nodes.
func issue(c *cobra.Command, f certFlags, ids []string) error {
	if err := f.check(); err != nil {
		return err
	}
	if len(ids) == 0 || slices.Contains(ids, "") {
		return usagef("-id is missing")
	}
	ca, err := devca.Read(f.cluster, f.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w; create the authority first: hearsay cert ca -cluster %q -dir %q", err, f.cluster, f.dir)
	}
	if err != nil {
		return err
	}
	end := ca.Pair.Certificate.NotAfter
	if time.Now().After(end) {
		return fmt.Errorf("the authority in %s has expired at %s: create a new one with \"hearsay cert ca\" in another -dir", f.dir, end.Format(time.RFC3339))
	}
	if time.Until(end) < f.validity {
		fmt.Fprintf(c.OutOrStdout(), "the authority expires at %s, and no certificate is valid for longer\n", end.Format(time.RFC3339))
	}
	for _, id := range ids {
		node, err := ca.Issue(id, devca.Options{Validity: f.validity})
		if err != nil {
			return err
		}
		if err := write(c, node, f); err != nil {
			return err
		}
	}
	return nil
}

// write writes both files and prints their names.
func write(c *cobra.Command, pair devca.Pair, f certFlags) error {
	err := keepingOwner(c.ErrOrStderr(), func() error { return pair.Write(f.dir, f.force) }, pair.CertFile(f.dir), pair.KeyFile(f.dir))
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
