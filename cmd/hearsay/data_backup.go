package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/data/backupfile"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
	"github.com/hearsay-gossip/hearsay/internal/operate/typedmaps"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

func backupCommand(h host) *cobra.Command {
	f := &nodeFlags{host: h}
	c := &cobra.Command{
		Use:        "backup FILE",
		SuggestFor: []string{"restore"},
		Short:      "Save all maps and the cluster state of one instant",
		Long: `Writes all sharded maps and the cluster state to FILE, as they were at one instant, or fails and
leaves FILE as it was. If FILE is "-", the backup goes to standard output. The cluster keeps
serving. Its writes wait for a few round trips at the end, and never for longer than a second.

The command prints what a backup leaves out, such as locks.

To restore a Go service on package app, start a new cluster of it with -restore FILE. To restore
agents, run "hearsay kv import FILE -wait all", and "hearsay map import NAME FILE" for each map.`,
		Example: "  hearsay backup shop.backup\n  hearsay backup - | gzip > shop.backup.gz",
		RunE:    func(c *cobra.Command, operands []string) error { return backUp(c, f, operands[0]) },
	}
	f.register(c.Flags())
	c.Flags().Lookup("timeout").Usage = "maximum `time` to wait until the node knows its cluster"
	return c
}

func backUp(c *cobra.Command, f *nodeFlags, name string) error {
	node, err := f.connect()
	if err != nil {
		return err
	}
	defer node.Close()
	var checked *backupfile.Checked
	save := func(w io.Writer) error {
		stream, err := openBackup(c.Context(), typedmaps.NodeOf[typedstate.Client](node), typedmaps.BackupRequest{}, f.timeout)
		if err != nil {
			return withRemedy(f.address, err)
		}
		defer stream.Close()
		file, err := backupfile.Open(io.TeeReader(stream, w))
		if err != nil {
			return err
		}
		keys, progress := 0, progressLines(c.ErrOrStderr())
		checked, err = file.Check(func(backupfile.Record) error {
			keys++
			progress("saved %d keys so far", keys)
			return nil
		})
		return err
	}
	summary := c.OutOrStdout()
	if name == "-" {
		summary, err = c.ErrOrStderr(), save(c.OutOrStdout())
	} else {
		err = replaceFile(name, save)
	}
	if err != nil {
		return err
	}
	var parts []string
	for _, m := range checked.Maps {
		parts = append(parts, fmt.Sprintf("%s with %d keys", kvWord(m.Name), checked.Keys[m.Name]))
	}
	if checked.HasState {
		parts = append(parts, "the cluster state")
	}
	_, err = fmt.Fprintf(summary, "saved: %s\nleft out: %s\n", strings.Join(parts, ", "), typedmaps.Omitted)
	return err
}

// openBackup waits for up to a time while the node does not know its cluster.
func openBackup(ctx context.Context, node typedmaps.Node, request typedmaps.BackupRequest, wait time.Duration) (stream io.ReadCloser, err error) {
	err = retryWhileNotYet(ctx, time.Now().Add(wait), func() (err error) {
		stream, err = node.Backup(ctx, request)
		return err
	})
	if isRefusedWith(err, admin.CodeNotFound) {
		return nil, errors.New("the node runs release 0.6, which cannot save one instant: upgrade it, or export with the command of 0.6")
	}
	return stream, err
}

// replaceFile gives a name to a new file that only this user can read, once it is complete and on the disk.
func replaceFile(name string, write func(io.Writer) error) error {
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf(`%s is not a regular file: give the name of a file, or "-" for standard output`, name)
	}
	file, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".part-")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	if err = write(file); err == nil {
		err = file.Sync()
	}
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	if err := os.Rename(file.Name(), name); err != nil {
		return err
	}
	return safefile.SyncFolder(filepath.Dir(name))
}
