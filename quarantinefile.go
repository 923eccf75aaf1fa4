package hearsay

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
	"github.com/hearsay-gossip/hearsay/membership"
)

const (
	// quarantineSuffix follows the name of the state file. Quarantines have a file of their own, because earlier
	// releases would drop them from the state file.
	quarantineSuffix = ".quarantines"
	// quarantineFormat is the version of the file.
	quarantineFormat = 1
	// maxQuarantineBytes is twice the size of a file with the most quarantines and the longest IDs.
	maxQuarantineBytes = 1 << 20
	// saveTimeout is how long a change of the quarantines waits for a disk that hangs.
	saveTimeout = 5 * time.Second
)

// quarantineFile keeps the quarantines of a node across restarts. Without a path it does nothing.
type quarantineFile struct {
	path string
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

func (f *quarantineFile) read() (kept quarantineContent, err error) {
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

// restoreQuarantines puts the saved quarantines in force. It runs before the loop, and so before the first datagram.
func (n *Node) restoreQuarantines() {
	if n.cfg.StateFile == "" {
		return
	}
	f := &n.quarantines
	f.path = n.cfg.StateFile + quarantineSuffix
	f.requests = make(chan chan struct{})
	kept, err := f.read()
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		n.Logger().Warn("saved quarantines not readable, the node starts without them", "file", f.path, "error", err)
		f.setDamagedAside()
	case kept.Cluster != n.cfg.Cluster:
		n.Logger().Warn("saved quarantines of another cluster ignored", "file", f.path, "cluster", kept.Cluster)
	default:
		for _, q := range kept.Quarantines {
			n.restoreQuarantine(q)
		}
	}
}

func (n *Node) restoreQuarantine(q membership.Quarantine) {
	remaining := time.Until(q.Until)
	if remaining <= 0 {
		return
	}
	err := n.core.Coordinator.Quarantine(0, q.QuarantineTarget, remaining)
	if err != nil { // the node may have moved into a quarantined range
		n.Logger().Warn("saved quarantine not restored", "error", err)
	}
}

func (f *quarantineFile) setDamagedAside() {
	name, err := safefile.SetAside(f.path, ".damaged")
	if err != nil {
		name = f.path
	}
	f.damaged.Store(&name)
}

// reviewDamaged ends the finding when the damaged file is gone.
func (f *quarantineFile) reviewDamaged() {
	name := f.damaged.Load()
	if name == nil {
		return
	}
	_, err := os.Lstat(*name)
	if errors.Is(err, fs.ErrNotExist) {
		f.damaged.Store(nil)
	}
}

// changeQuarantines makes a change in the loop, and waits until the file has it or the write has failed.
func (n *Node) changeQuarantines(change func(now membership.Instant) error) error {
	err := n.do(change)
	if err != nil {
		return err
	}
	f := &n.quarantines
	f.changes.Add(1)
	if f.path == "" {
		return nil
	}
	tried, timeout := make(chan struct{}), time.After(saveTimeout)
	select {
	case f.requests <- tried:
	case <-timeout:
		return nil
	case <-n.running.Done():
		return n.core.Err()
	}
	select {
	case <-tried:
	case <-timeout:
	}
	return nil
}

// keepQuarantines writes the file on request, and repeats a failed write, until the node ends.
func (n *Node) keepQuarantines() {
	ticker := time.NewTicker(retryInterval)
	defer ticker.Stop()
	for {
		select {
		case tried := <-n.quarantines.requests:
			n.saveQuarantines()
			close(tried)
		case <-ticker.C:
			n.saveQuarantines()
			n.quarantines.reviewDamaged()
		case <-n.running.Done():
			n.saveQuarantines()
			return
		}
	}
}

// saveQuarantines writes the file if it lacks a change.
func (n *Node) saveQuarantines() {
	f := &n.quarantines
	changes := f.changes.Load()
	if changes == f.saved.Load() {
		return
	}
	content, err := json.Marshal(quarantineContent{quarantineFormat, n.cfg.Cluster, n.View().Quarantines})
	if err == nil {
		err = safefile.Replace(f.path, append(content, '\n'))
	}
	if err != nil {
		f.failure.Store(&err)
		n.Logger().Warn("quarantines not saved, a restart would undo their last change", "error", err)
		return
	}
	f.failure.Store(nil)
	f.saved.Store(changes)
}

func (f *quarantineFile) addFacts(facts *diagnosis.Facts) {
	facts.HasUnsavedQuarantines = f.changes.Load() != f.saved.Load()
	failure, damaged := f.failure.Load(), f.damaged.Load()
	if failure != nil {
		facts.Reported = append(facts.Reported, Finding{
			Kind:    diagnosis.StateFile,
			Problem: fmt.Sprintf("cannot save its quarantines: %v", *failure),
			Remedy:  "make the directory of the state file writable, or free some space; the node tries again every minute",
		})
	}
	if damaged != nil {
		facts.Reported = append(facts.Reported, Finding{
			Kind:    diagnosis.StateFile,
			Problem: "could not read its saved quarantines, and has started without them",
			Remedy:  "set them again, and remove " + *damaged,
		})
	}
}
