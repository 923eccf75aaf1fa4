package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func keygenCommand() *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "keygen",
		Short: "Create and rotate the keys that encrypt UDP",
		Long: `keygen creates a key that all nodes of a cluster share. The first key of a file encrypts,
and all keys decrypt. To rotate the key, run add, use and retire in this order. After each
step, copy the file to every node and wait until all nodes have reloaded it
(udp.reload_interval). Each step prints the next command. The file keeps its owner and mode.`,
		Example: `  hearsay keygen -file keys
  hearsay keygen add -file keys -once`,
		RunE: func(c *cobra.Command, _ []string) error { return createKey(c.OutOrStdout(), file) },
	}
	c.Flags().StringVar(&file, "file", "", "the key `file` to create; without it, the key is printed")
	var isOnce bool
	var name string
	add := rotationCommand("add", " -once", "1. Add a new key, for decryption",
		"add adds a new key to a file. Nodes then decrypt with it. Without -once, each run adds another key.",
		func(r *rotation) error { return r.add(isOnce) })
	add.Flags().BoolVar(&isOnce, "once", false, "add no key if the file has a new one already, so that the command can be repeated")
	use := rotationCommand("use", " -key 1a2b3c4d", "2. Encrypt with the new key",
		"use moves a key to the front of the file. Nodes then encrypt with it. Without -key, it swaps\ntwo keys, and a second run swaps them back.",
		func(r *rotation) error { return r.use(name) })
	use.Flags().StringVar(&name, "key", "", "the `name` of the key, so that the command can be repeated; optional if there are two keys")
	retire := rotationCommand("retire", " -keep 1a2b3c4d", "3. Remove all keys but the encrypting one",
		"retire removes the old keys from a file. With -keep, it fails unless this key encrypts, and can\nbe repeated.",
		func(r *rotation) error { return r.retire(name) })
	retire.Flags().StringVar(&name, "keep", "", "the `name` of the key that must remain")
	c.AddCommand(add, use, retire,
		rotationCommand("list", "", "List the names of the keys", "list prints the name of each key. The name is a part of a hash.", nil))
	return c
}

// createKey writes a new key to a file, or prints it if file is empty.
func createKey(stdout io.Writer, file string) error {
	key := udp.NewKey()
	if file == "" {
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
	c.Flags().StringVar(&file, "file", "", "the key `file` (required)")
	return c
}

// keyUse returns the use of the key at an index of a key file.
func keyUse(index int) transport.KeyUse {
	if index == 0 {
		return transport.KeyEncrypts
	}
	return transport.KeyDecrypts
}
