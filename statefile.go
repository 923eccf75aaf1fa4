package hearsay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/smallfile"
	"github.com/hearsay-gossip/hearsay/membership"
)

// peersInterval is how often a node writes the addresses of other members if they change.
const peersInterval = time.Minute

// earlyPeers is the number of other members up to which the node writes the file for each new one.
// A node that ends within its first minute then finds them again.
const earlyPeers = 32

// maxCounter is the greatest value of Config.MinCounter.
const maxCounter = 1<<32 - 2

// stateFile stores the counter of the node's generation and the addresses of other members.
// Without a path it does nothing.
type stateFile struct {
	path string
	// stateContent is the content of the file when the node started.
	stateContent
	// signal has a capacity of 1 and requests an early write.
	signal chan struct{}
	// failure points to the result of the last write.
	failure atomic.Pointer[error]
}

// stateVersion is the version of the format. A greater one means that this program cannot
// use the file.
const stateVersion = 1

// stateContent is the content of the file, as JSON.
type stateContent struct {
	Version int    `json:"version"`
	Cluster string `json:"cluster"`
	NodeID  string `json:"node_id"`
	Counter uint32 `json:"counter"`
	// Peers has the addresses at which the node looks for the cluster after a restart.
	Peers []netip.AddrPort `json:"peers,omitempty"`
	// Dead has the members that were dead at the time SavedAt, encoded as a MembershipDelta.
	Dead    []byte    `json:"dead,omitempty"`
	SavedAt time.Time `json:"saved_at,omitzero"`
}

// maxDead is the number of dead members in the file, the first by ID.
const maxDead = 128

// setDead stores the dead members.
func (s *stateContent) setDead(dead []hearsayv1.NodeRecord, now time.Time) {
	slices.SortFunc(dead, func(a, b hearsayv1.NodeRecord) int { return strings.Compare(a.ID, b.ID) })
	delta := hearsayv1.MembershipDelta{Records: dead[:min(len(dead), maxDead)]}
	s.Dead, s.SavedAt = delta.AppendTo(nil), now
}

// dead returns the stored members with their present age. Damaged ones are missing.
func (s *stateContent) dead(now time.Time) []hearsayv1.NodeRecord {
	var delta hearsayv1.MembershipDelta
	if delta.Unmarshal(s.Dead) != nil {
		return nil
	}
	for i := range delta.Records {
		delta.Records[i].GoneSeconds += uint32(max(now.Sub(s.SavedAt), 0) / time.Second)
	}
	return delta.Records
}

// maxStateBytes is the largest size of the file: several times the size with the longest names, the
// most addresses and the most dead members.
const maxStateBytes = 256 << 10

// openStateFile reads the file. If it does not exist, this is the first start of the node. If it is
// damaged, the node starts without it, because the other members remember its generation.
func openStateFile(cfg Config, log *slog.Logger) (*stateFile, error) {
	return readStateFile(cfg, func(f *stateFile, cause error) { f.setAside(log, cause) })
}

func readStateFile(cfg Config, onDamage func(*stateFile, error)) (*stateFile, error) {
	f := &stateFile{
		path: cfg.StateFile, stateContent: stateContent{Version: stateVersion, Cluster: cfg.Cluster, NodeID: cfg.NodeID},
		signal: make(chan struct{}, 1),
	}
	if f.path == "" {
		return f, nil
	}
	wrong := func(format string, args ...any) (*stateFile, error) {
		return nil, fmt.Errorf("hearsay: StateFile: "+format, args...)
	}
	found, err := os.Stat(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(filepath.Dir(f.path)); err != nil {
			return wrong("create the directory first: %w", err)
		}
		return f, nil
	}
	if err != nil {
		return wrong("%w", err)
	}
	if !found.Mode().IsRegular() {
		return wrong("%w: %s is no regular file: give the name of a file, which the node creates", ErrWrongStateFile, f.path)
	}
	kept, err := readState(f.path)
	switch {
	case err != nil:
		onDamage(f, err)
	case kept.Cluster != f.Cluster || kept.NodeID != f.NodeID:
		return wrong("%w: %s belongs to node %q of cluster %q: use a separate file for each node", ErrWrongStateFile, f.path, kept.NodeID, kept.Cluster)
	default:
		f.stateContent = kept
		f.Version = stateVersion
	}
	return f, nil
}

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

// setAside renames a file that the node cannot use. The new name is free, so that no content is
// lost. If the file cannot be renamed, the node never writes to it.
func (f *stateFile) setAside(log *slog.Logger, cause error) {
	name := f.path + ".damaged"
	for i := 2; ; i++ {
		if _, err := os.Lstat(name); err != nil {
			break
		}
		name = fmt.Sprintf("%s.damaged-%d", f.path, i)
	}
	log = log.With("node", f.NodeID, "file", f.path, "error", cause)
	const effect = "the node starts without it and learns its generation from the other members"
	if err := os.Rename(f.path, name); err != nil {
		log.Warn("state file not readable, and not replaced: "+effect+"; remove the file", "rename_error", err)
		f.path = ""
		return
	}
	log.Warn("state file not readable, renamed: "+effect, "renamed_to", name)
}

// changed requests an early write. It never blocks.
func (f *stateFile) changed() {
	select {
	case f.signal <- struct{}{}:
	default:
	}
}

// write replaces the file. After a crash it has the old or the new content.
func (f *stateFile) write(state stateContent) error {
	content, err := json.Marshal(state)
	if err != nil {
		return err
	}
	return smallfile.Replace(f.path, append(content, '\n'))
}

// keepState writes the file until the node ends: at once after a new generation, after joining and
// for each of the first members, and every peersInterval if other members have changed.
func (n *Node) keepState() {
	ticker := time.NewTicker(peersInterval)
	defer ticker.Stop()
	written := n.file.stateContent
	hasDead := ""
	for isRunning := true; isRunning; {
		isDue := false
		select {
		case <-n.file.signal:
		case <-ticker.C:
			isDue = true
		case <-n.running.Done():
			isRunning = false
		}
		latest := written
		latest.Counter = max(written.Counter, n.Generation().Counter())
		// When a whole cluster stops, a node remembers those that have left just before it.
		mayShrink := isDue && !n.missesLastRun.Load()
		if peers := membership.RejoinAddresses(n.View()); len(peers) > 0 && (mayShrink || len(peers) >= len(written.Peers)) {
			latest.Peers = peers
		}
		knownDead := deadIn(n.View())
		if knownDead != hasDead {
			// After the end of the protocol, the earlier ones stay in the file.
			_ = n.gossiper.Do(context.Background(), func(now membership.Instant) { latest.setDead(n.coordinator.Dead(now), time.Now()) })
		}
		if latest.Counter == written.Counter && slices.Equal(latest.Peers, written.Peers) && knownDead == hasDead {
			n.file.failure.Store(nil) // the file has what it should
			continue
		}
		err := n.file.write(latest)
		if n.file.failure.Store(&err); err != nil {
			n.log.Warn("state file not written, a restart relies on the memory of the other members", "node", n.cfg.NodeID, "error", err)
			continue
		}
		written, hasDead = latest, knownDead
	}
}

// deadIn returns the IDs of the dead members in a view.
func deadIn(v *View) string {
	var ids strings.Builder
	for m := range v.Gone() {
		if m.Status == StatusDead {
			ids.WriteString(m.ID + "\n")
		}
	}
	return ids.String()
}
