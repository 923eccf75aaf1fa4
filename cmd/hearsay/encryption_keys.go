package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/transport"
)

func keysCommand(h host) *cobra.Command {
	var asJSON, isAll bool
	c := nodeCommand(h, &cobra.Command{
		Use:   "keys",
		Short: "List a running node's encryption keys and certificates",
		Long: `Lists a node's keys and the expiry dates of its certificates, without revealing any secret. Over
QUIC and TCP, it also lists the trusted CAs and the certificates of connected peers. With -all, it
asks every member for its own keys and CAs, and exits with code 4 if any member does not respond.

KEY is the name of a UDP key, as shown by "hearsay keygen list", or the beginning of a
certificate's SHA-256 fingerprint. For a node's own certificate, EXPIRES is the earliest expiry
in the chain. If a CA expires first, the AUTHORITY column names it.`,
		Example: "  hearsay keys",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, _ []string) error {
		status, err := node.Status(ctx)
		if err != nil {
			return err
		}
		var incomplete error
		if isAll {
			d, err := node.Diagnose(ctx)
			if err != nil {
				return err
			}
			status.Keys, incomplete = d.Keys, unexamined(status.View, d)
		}
		if asJSON {
			return cmp.Or(printJSON(stdout, status.Keys), incomplete)
		}
		return cmp.Or(printKeys(stdout, status), incomplete)
	})
	c.Flags().BoolVar(&isAll, "all", false, "list the keys of all members")
	c.Flags().BoolVar(&asJSON, "json", false, "print a JSON array of objects: network, node_id, fingerprint, use, expires_at, authority")
	return c
}

// unexamined returns an error if a member has given no report. A dead one can return, and needs the keys too.
func unexamined(view *hearsay.View, d hearsay.Diagnosis) error {
	var missing []string
	for _, m := range knownMembers(view) {
		if _, ok := slices.BinarySearch(d.Examined, m.ID); !ok && m.Status != hearsay.StatusRemoved {
			missing = append(missing, cli.Word(m.ID))
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return cli.WithCode(exitNotConverged, "the keys of "+diagnosis.List(missing)+" are unknown: run hearsay keys there")
}

func printKeys(w io.Writer, s *admin.Status) error {
	if len(s.Keys) == 0 {
		_, err := fmt.Fprintf(w, "%s has no keys: it sends plaintext\n", cli.Word(s.Node.ID))
		return err
	}
	hasAuthority := slices.ContainsFunc(s.Keys, func(key transport.Key) bool { return key.Authority != "" })
	table := terminal.NewTable(w, "MEMBER\tNETWORK\tKEY\tUSE\tEXPIRES"+choose(hasAuthority, "\tAUTHORITY", ""))
	for _, key := range s.Keys {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s%s\n", cli.Word(cmp.Or(key.NodeID, s.Node.ID)), cli.Word(key.Network), cli.Word(key.Fingerprint), cli.Word(string(key.Use)), expiry(key),
			choose(hasAuthority, "\t"+cli.Word(key.Authority), ""))
	}
	return table.Flush()
}

// expiry returns the end of a certificate, or "-" for a key without an end.
func expiry(key transport.Key) string {
	if key.ExpiresAt.IsZero() {
		return "-"
	}
	return key.ExpiresAt.Format(time.RFC3339)
}

// validity returns the words after the use of a certificate in a status.
func validity(key transport.Key) string {
	switch {
	case key.ExpiresAt.IsZero():
		return ""
	case key.Use == transport.KeyCertifies:
		return " nodes until " + expiry(key) + ", as the CA " + cli.Word(key.Authority)
	case key.Authority != "":
		return " the node until " + expiry(key) + ", when its CA " + cli.Word(key.Authority) + " expires"
	}
	return " the node until " + expiry(key)
}
