package nodecore

import (
	"context"
	"log/slog"
	"path/filepath"

	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
)

// AdvertiseStoredGroup publishes the group in the quorum file of a data directory, if there is one. That keeps other members
// from founding a second group, however late the program calls quorum.Start. Call it before the node joins. simulated is nil
// on a real host.
func (m *Machine) AdvertiseStoredGroup(dataDir string, simulated *logfile.Disk) {
	if dataDir == "" || m.cfg.Observer {
		return
	}
	header := logfile.Header{Kind: logfile.Quorum, Cluster: m.cfg.Cluster}
	group := unlinked.GroupIn(logfile.FirstDelta(filepath.Join(dataDir, logfile.QuorumName), header, simulated))
	if group == 0 {
		return
	}
	m.hasStoredGroup.Store(true)
	change := unlinked.StoredGroupChange(group)
	err := m.driver.Do(context.Background(), func(now membership.Instant) error { return m.write(now, []state.Change{change}) })
	if err != nil {
		m.driver.Log(slog.LevelWarn, "cannot tell other members about the quorum in the data directory", "error", err)
	}
}

// AwaitsQuorum reports whether the data directory has a group, and the program has not called quorum.Start yet.
func (m *Machine) AwaitsQuorum() bool {
	return m.hasStoredGroup.Load() && nodeapi.Quorum(m) == nil
}

// VoteOwner returns the node ID under which the quorum file in a directory was written. It returns "" if there is no such
// file of the cluster, if it is damaged, or if its member has never been in a group.
func VoteOwner(dir, cluster string) string {
	header := logfile.Header{Kind: logfile.Quorum, Cluster: cluster}
	record := logfile.FirstDelta(filepath.Join(dir, logfile.QuorumName), header, nil)
	if unlinked.GroupIn(record) == 0 {
		return ""
	}
	return unlinked.MemberIn(record)
}
