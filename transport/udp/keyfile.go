package udp

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/secretfile"
)

// maxKeyFileBytes is the largest size of a key file. Eight keys with comments need
// much less.
const maxKeyFileBytes = 64 << 10

// ErrNoKey means that a key file or a Config contains no key.
var ErrNoKey = errors.New("no key")

// ReadKeyFile reads the keys in a file. The file has one key in base64 per line.
// The first key is the primary key. Empty lines are ignored, and so is the part of
// a line after a #. The error names every invalid line by its number and never
// contains a key.
func ReadKeyFile(name string) ([]Key, error) {
	keys, err := readKeys(name)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, ErrNoKey):
		return nil, fmt.Errorf("%w: copy the file from another node of the cluster; for a new cluster, create it with \"hearsay keygen -file %s\"", err, name)
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("%w: %s", err, secretfile.AccessRemedy(name))
	}
	return keys, err
}

// readKeys is ReadKeyFile without the remedies, which differ for a node that runs.
func readKeys(name string) ([]Key, error) {
	content, err := smallfile.ReadText(name, maxKeyFileBytes)
	if err != nil {
		return nil, err
	}
	var keys []Key
	var problems []error
	number := 0
	for line := range strings.Lines(string(content)) {
		number++
		text := notation.Line(line)
		if text == "" {
			continue
		}
		key, err := ParseKey(text)
		if err != nil {
			problems = append(problems, fmt.Errorf("%s:%d: the key %w", name, number, err))
			continue
		}
		keys = append(keys, key)
	}
	switch {
	case len(problems) > 0:
		return nil, errortext.Join(problems...)
	case len(keys) == 0:
		return nil, fmt.Errorf("%s: %w", name, ErrNoKey)
	case len(keys) > MaxKeys:
		return nil, fmt.Errorf("%s: has %d keys: keep at most %d, the primary key first", name, len(keys), MaxKeys)
	}
	return keys, nil
}

// WriteKeyFile writes keys to a file, the primary key first. A new file has mode 0600. An existing one
// keeps its mode, and its owner if this user may set it. It is replaced in one step, so that a node
// that reads the file at the same time gets either the old or the new keys.
func WriteKeyFile(name string, keys ...Key) error {
	var content bytes.Buffer
	fmt.Fprintln(&content, "# hearsay udp keys, the primary key first")
	for _, key := range keys {
		fmt.Fprintf(&content, "%s # %s\n", key.Text(), key.ID())
	}
	return safefile.Replace(name, content.Bytes())
}

// Load replaces all keys with the keys in a file. If it returns an error, the
// Keyring is unchanged.
func (k *Keyring) Load(name string) error {
	keys, err := ReadKeyFile(name)
	if err != nil {
		return err
	}
	return k.Replace(keys[0], keys[1:]...)
}

// CheckFiles returns the error that Open would return for the key file, and logs its warnings if the
// node has a logger. hearsay.Config.CheckFiles calls it.
func (c Config) CheckFiles(node transport.LocalNode) error {
	if c.KeyFile == "" {
		return nil
	}
	if file, err := os.Stat(c.KeyFile); err == nil && node.Logger != nil {
		secretfile.WarnIfOpen(node.Logger, c.KeyFile, file.Mode())
	}
	if err := new(Keyring).Load(c.KeyFile); err != nil {
		return setting.OfTransport(NetworkName, setting.Wrap("KeyFile", err))
	}
	return nil
}
