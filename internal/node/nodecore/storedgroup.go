package nodecore

import (
	"context"
	"encoding/binary"
	"log/slog"
	"path/filepath"

	"github.com/hearsay-gossip/hearsay/internal/data/layout"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/wire"
)

// These come from group.proto of package quorum, which a node must not link. TestNumbersMatchTheSchemas pins them.
const (
	advertName        = "hearsay.quorum.v1.Advert"
	advertPresence    = 1
	advertStoredGroup = 20
	presenceCharter   = 4
	recordIdentity    = 2
	identityMember    = 1
	identityCharter   = 3
	charterGroup      = 1
	charterLineage    = 2
	charterFoundedAt  = 20
)

// AnnounceStoredGroup publishes the group in the quorum file of a data directory, if there is one. That keeps other members
// from founding a second group, however late the program calls quorum.Start. Call it before the node joins. simulated is nil
// on a real host.
func (m *Machine) AnnounceStoredGroup(dataDir string, simulated *logfile.Disk) {
	if dataDir == "" || m.cfg.Observer {
		return
	}
	header := logfile.Header{Kind: logfile.Quorum, Cluster: m.cfg.Cluster}
	group := groupIn(logfile.FirstDelta(filepath.Join(dataDir, logfile.QuorumName), header, simulated))
	if group == 0 {
		return
	}
	m.hasStoredGroup.Store(true)
	change := state.Change{
		Slot:     state.Slot{Type: state.TypeID(advertName), Field: advertStoredGroup},
		Value:    wire.AppendVarint(wire.AppendVarint(nil, advertStoredGroup<<3), group),
		Priority: state.PriorityHigh,
	}
	err := m.driver.Do(context.Background(), func(now membership.Instant) error { return m.write(now, []state.Change{change}) })
	if err != nil {
		m.driver.Log(slog.LevelWarn, "cannot tell other members about the quorum in the data directory", "error", err)
	}
}

// AwaitsQuorum reports whether the data directory has a group, and the program has not called quorum.Start yet. m may be nil,
// as for a mock.
func (m *Machine) AwaitsQuorum() bool {
	return m != nil && m.hasStoredGroup.Load() && m.Quorum() == nil
}

// VoteOwner returns the node ID under which the quorum file in a directory was written. It returns "" if there is no such
// file of the cluster, if it is damaged, or if its member has never been in a group.
func VoteOwner(dir, cluster string) string {
	header := logfile.Header{Kind: logfile.Quorum, Cluster: cluster}
	record := logfile.FirstDelta(filepath.Join(dir, logfile.QuorumName), header, nil)
	if groupIn(record) == 0 {
		return ""
	}
	return string(layout.Find(record, recordIdentity, identityMember))
}

// Lineage identifies a quorum over its recoveries.
type Lineage struct {
	// ID is 0 for none.
	ID uint64
	// FoundedAt is when it began, in Unix milliseconds. It is 0 if release 0.4 has founded it.
	FoundedAt int64
}

// LineageIn returns the lineage that a member publishes in an encoded message of its state. It is zero for most types.
func LineageIn(stateType uint32, message []byte) Lineage {
	if stateType != advertType {
		return Lineage{}
	}
	charter := layout.Find(message, advertPresence, presenceCharter)
	id := layout.Find(charter, charterLineage)
	if len(id) != 8 {
		return Lineage{}
	}
	foundedAt, _ := binary.Uvarint(layout.Find(charter, charterFoundedAt))
	return Lineage{binary.LittleEndian.Uint64(id), int64(foundedAt)}
}

// groupIn returns the group in the first record of a quorum file, or 0.
func groupIn(record []byte) uint64 {
	group := layout.Find(record, recordIdentity, identityCharter, charterGroup)
	if len(group) != 8 {
		return 0
	}
	return binary.LittleEndian.Uint64(group)
}
