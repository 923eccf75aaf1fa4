package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func keygenCommand() *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "keygen",
		Short: "Create and rotate UDP encryption keys",
		Long: `Creates a key for all nodes of a cluster to share. Nodes encrypt with the first key in a key
file (the primary key) and can decrypt with any of them.

To rotate the key, run add, use and retire, in that order. After each step, copy the file to
every node and wait until all have reloaded it (udp.reload_interval). Each step prints the next
command, and preserves the file's owner and mode.`,
		Example: `  hearsay keygen -file keys
  hearsay keygen add -file keys -once`,
		RunE: func(c *cobra.Command, _ []string) error { return createKey(c.OutOrStdout(), file) },
	}
	c.Flags().StringVar(&file, "file", "", "key `file` to create (default: print the key)")
	var isOnce bool
	var name string
	add := rotationCommand("add", " -once", "1. Add a new key for decryption",
		`Adds a new key to the file, so that nodes can decrypt with it. Without -once, every run adds
another key.`,
		func(r *rotation) error { return r.add(isOnce) })
	add.Flags().BoolVar(&isOnce, "once", false, "do nothing if the file already has a new key, so that the command is safe to retry")
	use := rotationCommand("use", " -key 1a2b3c4d", "2. Encrypt with the new key",
		`Makes a key the primary key, which nodes encrypt with. Without -key, it swaps the file's two
keys, so running it again swaps them back.`,
		func(r *rotation) error { return r.use(name) })
	use.Flags().StringVar(&name, "key", "", "`name` of the key to use, which makes the command safe to retry; optional if there are two keys")
	retire := rotationCommand("retire", " -keep 1a2b3c4d", "3. Remove all keys except the primary key",
		`Removes the old keys from the file. It fails unless the newest key is the primary key. With -keep,
the named key must be the primary key instead: that is safe to retry, and can roll a rotation back.`,
		func(r *rotation) error { return r.retire(name) })
	retire.Flags().StringVar(&name, "keep", "", "`name` of the key to keep")
	c.AddCommand(add, use, retire,
		rotationCommand("list", "", "List the names of the keys", "Prints the name of each key in the file. A name is a truncated hash, not a secret.", nil))
	return c
}

// createKey writes a new key to a file, or prints it if file is empty.
func createKey(stdout io.Writer, file string) error {
	key := udp.NewKey()
	if file == "" {
		if err := makePrivate(stdout); err != nil {
			return fmt.Errorf("cannot keep other users from reading the output: %w: give -file instead", err)
		}
		_, err := fmt.Fprintln(stdout, key.Text())
		return err
	}
	if _, err := os.Lstat(file); err == nil {
		return fmt.Errorf("%s exists already: nodes need the keys in it; use \"hearsay keygen add\" to add a key", file)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := udp.WriteKeyFile(file, key); err != nil {
		return err
	}
	_, err := fmt.Fprintf(stdout, "wrote %s with %v; copy it to every node and start \"hearsay agent -key %[1]s\", or set udp.key_file\n", file, key)
	return err
}

// makePrivate takes the access of other users away from a file to which a shell has redirected the output.
func makePrivate(stdout io.Writer) error {
	file, isFile := stdout.(*os.File)
	if !isFile || runtime.GOOS == "windows" { // there, the folder decides
		return nil
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Mode().Perm()&0o077 == 0 {
		return err
	}
	return file.Chmod(info.Mode().Perm() &^ 0o077)
}

// rotationCommand returns the command for one step of a rotation. step is nil if the command only
// lists the keys.
func rotationCommand(name, exampleFlags, summary, description string, step func(*rotation) error) *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:     name,
		Short:   summary,
		Long:    description,
		Example: "  hearsay keygen " + name + " -file keys" + exampleFlags,
		RunE: func(c *cobra.Command, _ []string) error {
			return (&rotation{file: file, stdout: c.OutOrStdout(), stderr: c.ErrOrStderr()}).run(step)
		},
	}
	c.Flags().StringVar(&file, "file", "", "key `file` (required)")
	return c
}

// keyUse returns the use of the key at an index of a key file.
func keyUse(index int) transport.KeyUse {
	if index == 0 {
		return transport.KeyEncrypts
	}
	return transport.KeyDecrypts
}
