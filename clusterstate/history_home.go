package clusterstate

import (
	"path/filepath"
	"slices"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/wire"
)

// home identifies the cluster in which a store runs, by hashes of the node's encryption keys and seeds. The cluster's name
// is not enough, because staging and production may share it. The store's file records the home. If Open finds another home
// there, the file may belong to another cluster, and history.go keeps it from being merged unchecked.
//
// The field Place is a hash of the member ID and the file's path. It tells a member's own file from a copy.
type home = clusterstatev1.Home

// maxHomeHashes limits the keys and the seeds in a home, which must fit into a page of the file beside the data.
const maxHomeHashes = 64

// homeSource returns a function that reads the present home of the store. Keys can change while the node runs.
func (s *Store) homeSource() func() *home {
	runtime := s.runtime // a mock has no keys and no seeds
	seeds := hashesOf(runtime.Seeds)
	location := s.node.ID()
	if name, err := filepath.Abs(s.config.File); err == nil && !runtime.IsSimulated {
		location += "\x00" + name
	}
	switch {
	case len(seeds) > 0:
	// The seeds identify the cluster. The other cases need a stand-in.
	case runtime.IsSimulated: // all its nodes are in one cluster
		seeds = []uint64{0}
	default:
		// Without seeds, a file counts as unmoved only under the same member ID and path.
		seeds = []uint64{wire.Key(location)}
	}
	return func() *home {
		h := &home{Seeds: seeds, Place: wire.Key(location)}
		if runtime.Keys != nil {
			h.Keys = hashesOf(sharedFingerprints(runtime.Keys()))
		}
		return h
	}
}

// sharedFingerprints returns the fingerprints of the keys and CAs that the whole cluster shares, without the certificates
// of single nodes.
func sharedFingerprints(keys []transport.Key) (fingerprints []string) {
	for _, key := range keys {
		if key.Use != transport.KeyIdentifies {
			fingerprints = append(fingerprints, key.Fingerprint)
		}
	}
	return fingerprints
}

// hashesOf returns the lowest hashes of texts, sorted.
func hashesOf(texts []string) (hashes []uint64) {
	for _, text := range texts {
		hashes = append(hashes, wire.Key(text))
	}
	slices.Sort(hashes)
	return hashes[:min(len(hashes), maxHomeHashes)]
}

// isSameHome reports whether two homes belong to one cluster. One common seed and one common key are enough, because keys
// are rotated and seeds come and go.
func isSameHome(a, b *home) bool {
	haveNoKeys := len(a.Keys) == 0 && len(b.Keys) == 0
	keysMatch := haveNoKeys || overlap(a.Keys, b.Keys)
	return keysMatch && overlap(a.Seeds, b.Seeds)
}

func overlap(a, b []uint64) bool {
	return slices.ContainsFunc(a, func(x uint64) bool { return slices.Contains(b, x) })
}

// followHome records the present home of the running node, once a second. If all keys have changed at once, the node may
// now be in another cluster. The store then starts a guarded fork (history.go), which keeps its state from merging with
// unrelated states. The caller holds s.mu.
func (s *Store) followHome(now *home) {
	before := s.home
	s.home = now
	if s.stage != stageOpen || before.Equal(now) {
		return
	}
	hasMoved := len(before.Keys) > 0 && !isSameHome(before, now)
	if hasMoved && len(s.guard()) == 0 && s.ledger.Writers() > 0 {
		// The fork is an entry that records the move. Its guard lists the witnesses, a few processes that have written to
		// this state. Another state with data must know one of them to merge with this state.
		s.startFork(s.witnesses(), before)
	}
	// file.home is nil for a file of release 0.3, which gets its first home from adoptRelease03File.
	if file := s.file; file != nil && file.home != nil {
		file.home = now
	}
}
