package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// rotation is a key file during one command of its rotation.
type rotation struct {
	file string
	keys []udp.Key
	// newest is the name of the key that was added last, or empty if the file does not tell. A comment
	// in the file keeps it, because the order of the keys cannot tell a step forward from a step back.
	newest         string
	stdout, stderr io.Writer
}

// newestComment precedes the name of the newest key in a file.
const newestComment = "# the newest key is "

// newestLine does not match if a key was appended after the comment.
var newestLine = regexp.MustCompile(newestComment + `([[:xdigit:]]+)(?:\s|#.*)*$`)

// run reads the file, takes a step, and prints the keys and the next step.
func (r *rotation) run(step func(*rotation) error) (err error) {
	if r.file == "" {
		return cli.Usagef("-file is missing")
	}
	if r.keys, err = udp.ReadKeyFile(r.file); err != nil {
		return err
	}
	if step == nil {
		return r.list()
	}
	const maxBytes = 64 << 10
	content, _ := smallfile.ReadText(r.file, maxBytes) // the comment is optional
	if match := newestLine.FindSubmatch(content); match != nil && r.index(string(match[1])) >= 0 {
		r.newest = string(match[1])
	}
	before := slices.Clone(r.keys)
	if err := step(r); err != nil {
		return fmt.Errorf("%s: %w", r.file, err)
	}
	if slices.Equal(before, r.keys) {
		fmt.Fprintf(r.stdout, "this step was done before: %s is unchanged\n", r.file)
	} else if err := cli.KeepingOwner(r.stderr, r.write, r.file); err != nil {
		return err
	}
	_ = r.list() // the step is done, and an error would invite a repetition
	r.printNext()
	return nil
}

func (r *rotation) name(index int) string { return r.keys[index].ID().String() }

// index returns the position of a key, or -1.
func (r *rotation) index(name string) int {
	return slices.IndexFunc(r.keys, func(key udp.Key) bool { return key.ID().String() == name })
}

func (r *rotation) write() error {
	var content bytes.Buffer
	fmt.Fprintln(&content, "# hearsay udp keys, the primary key first")
	for i, key := range r.keys {
		fmt.Fprintf(&content, "%s # %s\n", key.Text(), r.name(i))
	}
	if r.newest != "" && len(r.keys) > 1 {
		fmt.Fprintln(&content, newestComment+r.newest)
	}
	target, err := filepath.EvalSymlinks(r.file) // others may read the file behind a link
	if err != nil {
		return err
	}
	return safefile.Replace(target, content.Bytes())
}

func (r *rotation) list() error {
	out := bufio.NewWriter(r.stdout)
	for i, key := range r.keys {
		fmt.Fprintf(out, "%v %s\n", key, keyUse(i))
	}
	return out.Flush()
}

// printNext prints the next step towards the newest key, in the form that can be repeated.
func (r *rotation) printNext() {
	const copyFirst = "copy %s to every node; when all nodes have reloaded it, run: %s\n"
	switch {
	case len(r.keys) == 1:
		fmt.Fprintf(r.stdout, "copy %s to every node; that completes the rotation\n", r.file)
	case r.index(r.newest) > 0:
		fmt.Fprintf(r.stdout, copyFirst, r.file, r.command("use", "-key", r.newest))
	default:
		fmt.Fprintf(r.stdout, copyFirst, r.file, r.command("retire", "-keep", r.name(0)))
	}
}

func (r *rotation) command(step, flag, key string) string {
	return fmt.Sprintf("hearsay keygen %s -file %s %s %s", step, cli.ShellWord(r.file), flag, key)
}

// add adds a key. With isOnce, it adds none during a rotation.
func (r *rotation) add(isOnce bool) error {
	switch {
	case isOnce && len(r.keys) > 1 && r.newest == "":
		return fmt.Errorf("has %d keys, and none is marked as new: to finish the previous rotation with the primary key, run: %s", len(r.keys), r.command("retire", "-keep", r.name(0)))
	case isOnce && len(r.keys) > 1:
		return nil
	case len(r.keys) == udp.MaxKeys:
		return fmt.Errorf("has %d keys, which is the maximum: \"hearsay keygen retire\" removes all but the encrypting one", len(r.keys))
	}
	r.keys = append(r.keys, udp.NewKey())
	r.newest = r.name(len(r.keys) - 1)
	return nil
}

// use moves a key to the front. Without a name, it swaps two keys.
func (r *rotation) use(name string) error {
	at := r.index(name)
	switch {
	case name != "" && at < 0:
		return unknownKey(name)
	case name == "" && len(r.keys) == 1:
		return errors.New("has only one key: add a new one first with \"hearsay keygen add\"")
	case name == "" && len(r.keys) > 2:
		return fmt.Errorf("has %d keys: choose one with -key; \"hearsay keygen list\" lists the names", len(r.keys))
	case name == "" && r.name(0) == r.newest:
		at = 1
		fmt.Fprintf(r.stderr, "warning: this has swapped the keys back: the old key %s encrypts again, and not the new key %s\n", r.name(1), r.name(0))
	case name == "":
		at = 1
		fmt.Fprintf(r.stdout, "swapped the keys: %s encrypts instead of %s; the same command swaps them back\n", r.name(1), r.name(0))
	}
	if r.newest == "" && at > 0 { // the key was added by other means
		r.newest = r.name(at)
	}
	first := r.keys[at]
	r.keys = append([]udp.Key{first}, slices.Delete(r.keys, at, at+1)...)
	return nil
}

// retire removes all keys but the first. If keep is not empty, it must be the name of that one. Otherwise the
// first must be the newest.
func (r *rotation) retire(keep string) error {
	switch at := r.index(keep); {
	case keep != "" && at < 0:
		return unknownKey(keep)
	case keep != "" && at > 0:
		return fmt.Errorf("nodes still encrypt with %s, so no key was removed: copy the file to every node after you run: %s", r.name(0), r.command("use", "-key", keep))
	case keep == "" && len(r.keys) == 1:
		return errors.New("has only one key: there is nothing to retire")
	case keep == "" && r.newest == "":
		return fmt.Errorf("does not mark any key as new, so no key was removed: if all nodes encrypt with %s and that is the key to keep, run: %s",
			r.name(0), r.command("retire", "-keep", r.name(0)))
	case keep == "" && r.name(0) != r.newest:
		return fmt.Errorf("this would retire the new key %s, because the older key %s encrypts, so no key was removed\n"+
			"to continue the rotation, run: %s\nto roll it back, once all nodes have this file, run: %s",
			r.newest, r.name(0), r.command("use", "-key", r.newest), r.command("retire", "-keep", r.name(0)))
	case r.index(r.newest) > 0:
		fmt.Fprintf(r.stdout, "rolled back: the new key %s is removed, and the older key %s stays\n", r.newest, r.name(0))
	}
	r.keys = r.keys[:1]
	return nil
}

func unknownKey(name string) error {
	return fmt.Errorf("has no key %s: \"hearsay keygen list\" lists the names", name)
}
