package udp

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/secretfile"
)

// keyFile reloads a Keyring when its file changes.
type keyFile struct {
	name  string
	keys  *Keyring
	log   *slog.Logger
	mu    sync.Mutex  // held during refresh
	stamp fs.FileInfo // of the content in keys, or nil if it is unknown
	// problem is nil while the file has the content of keys.
	problem atomic.Pointer[transport.Problem]
}

// openKeyFile reads a key file for the first time.
func openKeyFile(name string, log *slog.Logger) (*keyFile, error) {
	f := &keyFile{name: name, keys: new(Keyring), log: log}
	// The stamp is taken before the content is read. If the file changes in
	// between, it is read once more.
	f.stamp, _ = os.Stat(name)
	if err := f.keys.Load(name); err != nil {
		return nil, err
	}
	if f.stamp != nil {
		secretfile.WarnIfOpen(log, name, f.stamp.Mode())
	}
	return f, nil
}

// ReloadFiles checks Config.KeyFile now, without waiting for Config.ReloadInterval. If the file cannot be loaded, the transport keeps
// its keys, and Info has the problem. It is safe for concurrent use.
func (t *Transport) ReloadFiles() {
	if t.keyFile != nil {
		t.keyFile.refresh()
	}
}

// watch calls refresh at every interval until stop is closed.
func (f *keyFile) watch(interval time.Duration, stop <-chan struct{}) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			f.refresh()
		case <-stop:
			return
		}
	}
}

// refresh loads the keys if the file has changed. If they cannot be loaded, it keeps
// the old keys, logs one warning for each cause, and tries again at the next call.
func (f *keyFile) refresh() {
	f.mu.Lock()
	defer f.mu.Unlock()
	stamp, err := os.Stat(f.name)
	if err == nil && secretfile.IsUnchanged(stamp, f.stamp) {
		f.problem.Store(nil)
		return
	}
	var keys []Key
	if err == nil {
		keys, err = readKeys(f.name)
	}
	if err == nil {
		err = f.keys.Replace(keys[0], keys[1:]...)
	}
	if err != nil {
		problem := f.problemOf(err)
		if last := f.problem.Swap(problem); last == nil || last.Text != problem.Text {
			f.log.Warn("cannot load the changed key file, keeping the old keys", "field", "KeyFile", "error", err, "remedy", problem.Remedy)
		}
		return
	}
	f.stamp = stamp
	f.problem.Store(nil)
	secretfile.WarnIfOpen(f.log, f.name, stamp.Mode())
	f.log.Info("keys reloaded", "primary", f.keys.Primary().String(), "keys", f.keys.String())
}

// problemOf describes a failed reload. The file may have the only copy of a new key, so no remedy overwrites one.
func (f *keyFile) problemOf(err error) *transport.Problem {
	remedy := "correct the file; or move it aside, because it may have a new key, and copy the file from another node"
	switch {
	case errors.Is(err, fs.ErrPermission):
		remedy = secretfile.AccessRemedy(f.name)
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, ErrNoKey):
		remedy = "copy the file from another node; do not create a new key"
	}
	cause, _, _ := strings.Cut(err.Error(), "\n") // the report of a node must fit a datagram
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		cause = path.Err.Error()
	}
	return &transport.Problem{
		Kind: transport.ProblemReload, Text: "cannot load its key file " + f.name + ", and would fail to restart: " + cause, Remedy: remedy,
	}
}
