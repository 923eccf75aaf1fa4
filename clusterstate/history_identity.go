package clusterstate

import (
	"path/filepath"
	"slices"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/wire"
)

// clusterIdentity tells in which cluster a store runs, by hashes of the node's encryption keys and seeds. The cluster's name
// is not enough, because staging and production may share it. The store's file records the identity. If Open finds another
// there, the file may belong to another cluster, and history.go keeps it from being merged unchecked.
//
// The field Place is a hash of the member ID and the file's path. It tells a member's own file from a copy.
type clusterIdentity = clusterstatev1.Home

// maxIdentityHashes limits the keys and the seeds in an identity, which must fit into a page of the file beside the data.
const maxIdentityHashes = 64

// identitySource returns a function that reads the present identity of the store. Keys can change while the node runs.
func (s *Store) identitySource() func() *clusterIdentity {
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
	return func() *clusterIdentity {
		identity := &clusterIdentity{Seeds: seeds, Place: wire.Key(location)}
		if runtime.Keys != nil {
			identity.Keys = hashesOf(sharedFingerprints(runtime.Keys()))
		}
		return identity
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
	return hashes[:min(len(hashes), maxIdentityHashes)]
}

// isSameCluster reports whether two identities belong to one cluster. One common seed and one common key are enough, because keys
// are rotated and seeds come and go.
func isSameCluster(a, b *clusterIdentity) bool {
	haveNoKeys := len(a.Keys) == 0 && len(b.Keys) == 0
	keysMatch := haveNoKeys || overlap(a.Keys, b.Keys)
	return keysMatch && overlap(a.Seeds, b.Seeds)
}

func overlap(a, b []uint64) bool {
	return slices.ContainsFunc(a, func(x uint64) bool { return slices.Contains(b, x) })
}

// followIdentity records the present identity of the running node, once a second. If all keys have changed at once, the node may
// now be in another cluster. The store then starts a fork with a merge restriction, which keeps its state from merging with
// unrelated states. The caller holds s.mu.
func (s *Store) followIdentity(now *clusterIdentity) {
	before := s.identity
	s.identity = now
	if s.stage != stageOpen || before.Equal(now) {
		return
	}
	hasMoved := len(before.Keys) > 0 && !isSameCluster(before, now)
	if hasMoved && len(s.mergeRestriction()) == 0 && s.ledger.Writers() > 0 {
		s.startFork(s.identifyingWriters(), before)
	}
	if s.file != nil && !s.file.lacksIdentity() {
		s.file.identity = now
	}
}
