package udp

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/transport/internal/secretfile"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/socket"
)

// Every user of a host can send to a loopback port. So a transport there that has no key settings uses the user's key: the first
// one creates it in a private folder, and the user's other processes find it there. Open reads it once.

// userKeyName is the name of the file in one of userKeyFolders.
const userKeyName = "loopback.key"

// processKey stands in for the user's key if no folder can have it.
var processKey = sync.OnceValue(NewKey)

// usesUserKey reports whether the transport is on loopback, and has none of KeyFile, Keys and Insecure.
func (c Config) usesUserKey() bool {
	if c.KeyFile != "" || c.Keys != nil || c.Insecure {
		return false
	}
	bound := c.Listen
	if c.Conn != nil {
		bound, _ = socket.LocalAddress(c.Conn) // Validate reports another kind of address
	}
	return bound.Addr().IsLoopback()
}

// userKeyFolders returns the places for the user's key, the best one first. Services and containers often have no home that they
// can write, and temporary files may be deleted while a cluster runs.
func userKeyFolders() []string {
	temporary := filepath.Join(os.TempDir(), "hearsay-"+strconv.Itoa(os.Geteuid()))
	if state := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(state) {
		return []string{filepath.Join(state, "hearsay"), temporary}
	}
	home, _ := os.UserHomeDir()                                // without one, Stat fails
	if info, err := os.Stat(home); err == nil && isOwn(info) { // sudo can keep the home of another user
		return []string{filepath.Join(home, ".local", "state", "hearsay"), temporary}
	}
	return []string{temporary}
}

// userKey returns the key in the first folder that has one, or else creates it in the first that permits it.
func userKey(folders []string, log *slog.Logger) Key {
	for _, folder := range folders {
		if key, err := readUserKey(folder, log); err == nil {
			return key
		}
	}
	var problems []error
	for _, folder := range folders {
		err := createUserKey(folder)
		if err == nil {
			var key Key
			if key, err = readUserKey(folder, log); err == nil {
				return key
			}
		}
		problems = append(problems, err)
	}
	log.Warn("cannot store a key for this user, so no other process can join: set XDG_STATE_HOME to a writable directory, or set udp.key_file",
		"error", errors.Join(problems...))
	return processKey()
}

func readUserKey(folder string, log *slog.Logger) (Key, error) {
	if err := checkOwnFolder(folder); err != nil {
		return Key{}, err
	}
	name := filepath.Join(folder, userKeyName)
	keys, err := readKeys(name)
	if err != nil {
		return Key{}, err
	}
	if info, err := os.Stat(name); err == nil {
		secretfile.WarnIfOpen(log, name, info.Mode())
	}
	return keys[0], nil
}

// createUserKey writes a new key, unless the folder has one. Of several processes that start together, the first one wins, because
// a link never replaces a file.
func createUserKey(folder string) error {
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	if err := checkOwnFolder(folder); err != nil {
		return err
	}
	draft := filepath.Join(folder, userKeyName+"."+rand.Text())
	if err := WriteKeyFile(draft, NewKey()); err != nil {
		return err
	}
	defer os.Remove(draft)
	if err := os.Link(draft, filepath.Join(folder, userKeyName)); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// checkOwnFolder refuses a folder into which another user could have put a key.
func checkOwnFolder(folder string) error {
	info, err := os.Lstat(folder)
	if err != nil {
		return err
	}
	othersCanWrite := secretfile.HasModes && info.Mode().Perm()&0o022 != 0
	if !info.IsDir() || !isOwn(info) || othersCanWrite {
		return fmt.Errorf("%s is not a directory that only this user can write", folder)
	}
	return nil
}

// isOwn is true for all files on a system without user IDs, where both sides are -1.
func isOwn(file fs.FileInfo) bool { return safefile.OwnerOf(file).User == os.Geteuid() }
