package udp

import (
	"io/fs"
	"log/slog"
	"os"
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
// the old keys, logs one warning, and tries again at the next call.
func (f *keyFile) refresh() {
	stamp, err := os.Stat(f.name)
	if err == nil && secretfile.IsUnchanged(stamp, f.stamp) {
		f.problem.Store(nil)
		return
	}
	if err == nil {
		err = f.keys.Load(f.name)
	}
	if err != nil {
		if f.problem.Swap(&transport.Problem{
			Kind: transport.ProblemReload, Text: "cannot load its key file " + f.name + ", and would not start again",
			Remedy: "copy the file from another node; do not create a new key",
		}) == nil {
			f.log.Warn("cannot load the changed key file, keeping the old keys; copy it from another node", "field", "KeyFile", "error", err)
		}
		return
	}
	f.stamp = stamp
	f.problem.Store(nil)
	secretfile.WarnIfOpen(f.log, f.name, stamp.Mode())
	f.log.Info("keys reloaded", "primary", f.keys.Primary().String(), "keys", f.keys.String())
}
