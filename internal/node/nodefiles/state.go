package nodefiles

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
	"github.com/hearsay-gossip/hearsay/membership"
)

// StateFileName is the name of the file in the data directory.
const StateFileName = "node.state"

// retryInterval is the time after which the node tries again to write the file.
const retryInterval = time.Minute

// maxCounter is the greatest value of hearsay.Config.MinCounter.
const maxCounter = 1<<32 - 2

// Config has the settings of a node that concern its files. Without a StateFile, the node has none.
type Config struct {
	StateFile, DataDir string
	Cluster, NodeID    string
}

// State stores the counter of the node's generation and the addresses and IDs of other members.
// Without a path it does nothing.
type State struct {
	path, dataDir string
	release       func()
	// stateContent is the content of the file when the node started.
	stateContent
	// wanted is the latest content that the node wants to save. signal has a capacity of 1, and reports a new one.
	wanted atomic.Pointer[nodecore.StateFile]
	signal chan struct{}
	// failure points to the result of the last write.
	failure atomic.Pointer[error]
	// foreign is nil unless the node has found the file of another one.
	foreign atomic.Pointer[foreignFile]
}

// newState returns the file of a node's first start.
func newState(cfg Config) *State {
	return &State{
		path:         cfg.StateFile,
		dataDir:      cfg.DataDir,
		release:      func() {},
		stateContent: stateContent{Version: stateVersion, Cluster: cfg.Cluster, NodeID: cfg.NodeID},
		signal:       make(chan struct{}, 1),
	}
}

// HasPath reports whether there is a file to keep.
func (f *State) HasPath() bool { return f.path != "" }

// Release ends the claim on the file.
func (f *State) Release() { f.release() }

// AddFacts adds the problems of the file.
func (f *State) AddFacts(facts *diagnosis.Facts) {
	if err := f.failure.Load(); err != nil {
		facts.StateFileError = *err
	}
	if foreign := f.foreign.Load(); foreign != nil {
		facts.Reported = append(facts.Reported, foreign.finding())
	}
}

// stateVersion is the version of the format. A greater one means that this program cannot
// use the file.
const stateVersion = 1

// stateContent is the content of the file, as JSON. A stored file can lack each field after Counter.
type stateContent struct {
	Version int    `json:"version"`
	Cluster string `json:"cluster"`
	NodeID  string `json:"node_id"`
	Counter uint32 `json:"counter"`
	// Peers has the addresses at which the node looks for the cluster after a restart.
	Peers []netip.AddrPort `json:"peers,omitempty"`
	// Members, Outlivers, Unmet and Bystanders are those of membership.Run.
	Members    []string `json:"members,omitempty"`
	Outlivers  []string `json:"outlivers,omitempty"`
	Unmet      []string `json:"unmet,omitempty"`
	Bystanders []string `json:"bystanders,omitempty"`
	// Expected is that of nodecore.StateFile.
	Expected []string `json:"expected,omitempty"`
	// HasStoredData is that of nodecore.StateFile.
	HasStoredData bool `json:"has_stored_data,omitempty"`
	// HasPublisher is that of nodecore.StateFile.
	HasPublisher bool `json:"has_publisher,omitempty"`
	// Departures is that of nodecore.StateFile.
	Departures []byte `json:"departures,omitempty"`
	// Dead has the members that were dead at the time SavedAt, encoded as a MembershipDelta.
	Dead    []byte    `json:"dead,omitempty"`
	SavedAt time.Time `json:"saved_at,omitzero"`
}

// owner names the node to which the content belongs.
func (c stateContent) owner() string {
	return fmt.Sprintf("node %q of cluster %q", c.NodeID, c.Cluster)
}

// AtStart returns the content for the machine, or nil without a file. Damaged dead members are missing.
func (f *State) AtStart() *nodecore.StateFile {
	if f.path == "" {
		return nil
	}
	var dead hearsayv1.MembershipDelta
	if dead.Unmarshal(f.Dead) != nil {
		dead.Records = nil
	}
	return &nodecore.StateFile{
		Counter: f.Counter, Addresses: f.Peers,
		Run:      membership.Run{Members: f.Members, Outlivers: f.Outlivers, Unmet: f.Unmet, Bystanders: f.Bystanders},
		Expected: f.Expected, HasStoredData: f.HasStoredData, HasPublisher: f.HasPublisher,
		Departures: f.Departures, Dead: dead.Records, SavedAt: f.SavedAt,
	}
}

// maxStateBytes is the largest size of the file: several times the size with the longest names, the
// most addresses and the most dead members.
const maxStateBytes = 256 << 10

func readState(path string) (kept stateContent, err error) {
	content, err := smallfile.Read(path, maxStateBytes)
	if err != nil {
		return kept, err
	}
	err = json.Unmarshal(content, &kept)
	switch {
	case kept.Version > stateVersion:
		return kept, fmt.Errorf("it has format %d of a newer program, and this one reads formats up to %d", kept.Version, stateVersion)
	case err != nil:
		return kept, err
	case kept.NodeID == "":
		return kept, errors.New("it names no node")
	case kept.Counter > maxCounter:
		return kept, fmt.Errorf("its counter %d is greater than %d", kept.Counter, uint32(maxCounter))
	}
	return kept, nil
}

// Want requests a write. It never blocks.
func (f *State) Want(content nodecore.StateFile) {
	f.wanted.Store(&content)
	select {
	case f.signal <- struct{}{}:
	default:
	}
}

// write replaces the file. After a crash it has the old or the new content.
func (f *State) write(state stateContent) error {
	content, err := json.Marshal(state)
	if err != nil {
		return err
	}
	if kept, err := readState(f.path); err == nil && kept.owner() != f.owner() { // not every system and version claims it
		return fmt.Errorf("%s belongs to %s: use a separate file for each node", f.path, kept.owner())
	}
	if err := makeDataDir(f.dataDir); err != nil { // the disk may have been full at the start
		return err
	}
	return safefile.Replace(f.path, append(content, '\n'))
}

// Keep writes the file whenever the machine has changed it, until running ends.
func (f *State) Keep(running context.Context, log *slog.Logger) {
	ticker := time.NewTicker(retryInterval)
	defer ticker.Stop()
	written := f.stateContent
	for isRunning := true; isRunning; {
		select {
		case <-f.signal:
		case <-ticker.C:
		case <-running.Done():
			isRunning = false
		}
		f.reviewForeign()
		latest := written
		if w := f.wanted.Load(); w != nil {
			dead := hearsayv1.MembershipDelta{Records: w.Dead}
			latest.Counter, latest.Peers, latest.Dead, latest.SavedAt = w.Counter, w.Peers(), dead.AppendTo(nil), w.SavedAt
			latest.Members, latest.Outlivers = w.Run.Members, w.Run.Outlivers
			latest.Unmet, latest.Bystanders = w.Run.Unmet, w.Run.Bystanders
			latest.Expected = w.Expected
			latest.HasStoredData = w.HasStoredData
			latest.HasPublisher = w.HasPublisher
			latest.Departures = w.Departures
		}
		if latest.Counter == written.Counter && slices.Equal(latest.Peers, written.Peers) && bytes.Equal(latest.Dead, written.Dead) &&
			slices.Equal(latest.Members, written.Members) && slices.Equal(latest.Outlivers, written.Outlivers) &&
			slices.Equal(latest.Unmet, written.Unmet) && slices.Equal(latest.Bystanders, written.Bystanders) &&
			latest.HasStoredData == written.HasStoredData && latest.HasPublisher == written.HasPublisher &&
			slices.Equal(latest.Expected, written.Expected) && bytes.Equal(latest.Departures, written.Departures) {
			f.failure.Store(nil) // the file has what it should
			continue
		}
		err := f.write(latest)
		f.failure.Store(&err)
		if err != nil {
			log.Warn("state file not written, a restart relies on the memory of the other members", "node", f.NodeID, "error", err,
				"finding", diagnosis.StateFile)
			continue
		}
		written = latest
	}
}
