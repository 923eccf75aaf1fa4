package nodefiles

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
	"github.com/hearsay-gossip/hearsay/membership"
)

const (
	// quarantineSuffix follows the name of the state file.
	quarantineSuffix = ".quarantines"
	// quarantineFormat is the version of the file.
	quarantineFormat = 1
	// maxQuarantineBytes is twice the size of a file with the most quarantines and the longest IDs.
	maxQuarantineBytes = 1 << 20
	// saveTimeout is how long a change of the quarantines waits for a disk that hangs.
	saveTimeout = 5 * time.Second
)

// Quarantines keeps the quarantines of a node across restarts. Without a path it does nothing.
type Quarantines struct {
	path, cluster string
	log           *slog.Logger
	// requests asks for a write. The writer closes the channel that it has received when it has tried.
	requests chan chan struct{}
	// changes counts the changes of the quarantines, and saved those that the file has.
	changes, saved atomic.Uint64
	// failure is nil unless the last write has failed.
	failure atomic.Pointer[error]
	// damaged is the name of a file that the node could not read at its start, for as long as that file exists.
	damaged atomic.Pointer[string]
}

// quarantineContent is the content of the file, as JSON. It names no node: a container that returns with its volume
// and another host name must still keep the same hosts out.
type quarantineContent struct {
	Format      int                     `json:"format"`
	Cluster     string                  `json:"cluster"`
	Quarantines []membership.Quarantine `json:"quarantines"`
}

func (f *Quarantines) read() (kept quarantineContent, err error) {
	content, err := smallfile.Read(f.path, maxQuarantineBytes)
	if err != nil {
		return kept, err
	}
	err = json.Unmarshal(content, &kept)
	if err == nil && kept.Format != quarantineFormat {
		err = fmt.Errorf("it has the format %d instead of %d", kept.Format, quarantineFormat)
	}
	return kept, err
}

// HasPath reports whether there is a file to keep.
func (f *Quarantines) HasPath() bool { return f.path != "" }

// Restore opens the file, and puts the saved quarantines in force. It runs before the loop, and so before the first datagram.
func (f *Quarantines) Restore(cfg Config, log *slog.Logger, coordinator *membership.Coordinator) {
	if cfg.StateFile == "" {
		return
	}
	f.path = cfg.StateFile + quarantineSuffix
	f.cluster, f.log = cfg.Cluster, log.With("node", cfg.NodeID)
	f.requests = make(chan chan struct{})
	kept, err := f.read()
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		f.log.Warn("saved quarantines not readable, the node starts without them", "file", f.path, "error", err,
			"finding", diagnosis.StateFile)
		f.setDamagedAside()
	case kept.Cluster != f.cluster:
		f.log.Warn("saved quarantines of another cluster ignored", "file", f.path, "cluster", kept.Cluster)
	default:
		for _, q := range kept.Quarantines {
			f.restore(coordinator, q)
		}
	}
}

func (f *Quarantines) restore(coordinator *membership.Coordinator, q membership.Quarantine) {
	remaining := time.Until(q.Until)
	if remaining <= 0 {
		return
	}
	err := coordinator.Quarantine(0, q.QuarantineTarget, remaining)
	if err != nil { // the node may have moved into a quarantined range
		f.log.Warn("saved quarantine not restored", "error", err)
	}
}

func (f *Quarantines) setDamagedAside() {
	name, err := safefile.SetAside(f.path, ".damaged")
	if err != nil {
		name = f.path
	}
	f.damaged.Store(&name)
}

// reviewDamaged ends the finding when the damaged file is gone.
func (f *Quarantines) reviewDamaged() {
	name := f.damaged.Load()
	if name == nil {
		return
	}
	_, err := os.Lstat(*name)
	if errors.Is(err, fs.ErrNotExist) {
		f.damaged.Store(nil)
	}
}

// SaveChange waits until the file has a change or the write has failed. It returns an error only if running has ended.
func (f *Quarantines) SaveChange(running context.Context) error {
	f.changes.Add(1)
	if f.path == "" {
		return nil
	}
	tried, timeout := make(chan struct{}), time.After(saveTimeout)
	select {
	case f.requests <- tried:
	case <-timeout:
		return nil
	case <-running.Done():
		return running.Err()
	}
	select {
	case <-tried:
	case <-timeout:
	}
	return nil
}

// Keep writes the file on request, and repeats a failed write, until running ends.
func (f *Quarantines) Keep(running context.Context, view func() *membership.View) {
	ticker := time.NewTicker(retryInterval)
	defer ticker.Stop()
	for {
		select {
		case tried := <-f.requests:
			f.save(view)
			close(tried)
		case <-ticker.C:
			f.save(view)
			f.reviewDamaged()
		case <-running.Done():
			f.save(view)
			return
		}
	}
}

// save writes the file if it lacks a change.
func (f *Quarantines) save(view func() *membership.View) {
	changes := f.changes.Load()
	if changes == f.saved.Load() {
		return
	}
	content, err := json.Marshal(quarantineContent{quarantineFormat, f.cluster, view().Quarantines})
	if err == nil {
		err = safefile.Replace(f.path, append(content, '\n'))
	}
	if err != nil {
		f.failure.Store(&err)
		f.log.Warn("quarantines not saved, a restart would undo their last change", "error", err, "finding", diagnosis.StateFile)
		return
	}
	f.failure.Store(nil)
	f.saved.Store(changes)
}

// AddFacts adds the problems of the file.
func (f *Quarantines) AddFacts(facts *diagnosis.Facts) {
	facts.HasUnsavedQuarantines = f.changes.Load() != f.saved.Load()
	failure, damaged := f.failure.Load(), f.damaged.Load()
	if failure != nil {
		facts.Reported = append(facts.Reported, diagnosis.Finding{
			Kind:    diagnosis.StateFile,
			Problem: fmt.Sprintf("cannot save its quarantines: %v", *failure),
			Remedy:  "make the directory of the state file writable, or free some space; the node tries again every minute",
		})
	}
	if damaged != nil {
		facts.Reported = append(facts.Reported, diagnosis.Finding{
			Kind:    diagnosis.StateFile,
			Problem: "could not read its saved quarantines, and has started without them",
			Remedy:  "set them again, and remove " + *damaged,
		})
	}
}
