package clusterstate

import (
	"path/filepath"
	"slices"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/wire"
)

// home has the settings that make a node a member of one cluster, and not of another with the same name.
type home = clusterstatev1.Home

// maxHomeHashes limits each list of a home, which shares a page with a delta.
const maxHomeHashes = 64

// homeSource returns a function that reads the present home of the store. Keys can change while the node runs.
func (s *Store) homeSource() func() *home {
	runtime := nodecore.Of(s.node) // a mock has no keys and no seeds
	seeds, place := hashesOf(runtime.Seeds), s.node.ID()
	if name, err := filepath.Abs(s.config.File); err == nil && !runtime.IsSimulated {
		place += "\x00" + name
	}
	switch {
	case len(seeds) > 0:
	case runtime.IsSimulated: // all its nodes are in one cluster
		seeds = []uint64{0}
	default:
		seeds = []uint64{wire.Key(place)}
	}
	return func() *home {
		h := &home{Seeds: seeds, Place: wire.Key(place)}
		if runtime.Keys != nil {
			h.Keys = hashesOf(sharedFingerprints(runtime.Keys()))
		}
		return h
	}
}

// sharedFingerprints leaves out the certificates of single nodes.
func sharedFingerprints(keys []transport.Key) (fingerprints []string) {
	for _, key := range keys {
		if key.Use != transport.KeyIdentifies {
			fingerprints = append(fingerprints, key.Fingerprint)
		}
	}
	return fingerprints
}

func hashesOf(texts []string) (hashes []uint64) {
	for _, text := range texts {
		hashes = append(hashes, wire.Key(text))
	}
	slices.Sort(hashes)
	return hashes[:min(len(hashes), maxHomeHashes)]
}

// isSameHome allows for the rotation of keys, and for seeds that come and go.
func isSameHome(a, b *home) bool {
	return overlap(a.Seeds, b.Seeds) && (overlap(a.Keys, b.Keys) || len(a.Keys)+len(b.Keys) == 0)
}

func overlap(a, b []uint64) bool {
	return slices.ContainsFunc(a, func(x uint64) bool { return slices.Contains(b, x) })
}

// followHome takes the present home of a running node. If all its keys have changed at once, it may be in another cluster.
func (s *Store) followHome(now *home) {
	before := s.home
	s.home = now
	if s.stage != stageOpen || before.Equal(now) {
		return
	}
	if len(before.Keys) > 0 && !isSameHome(before, now) && len(s.guard()) == 0 && s.ledger.Writers() > 0 {
		s.found(s.witnesses(), before)
	}
	if k := s.file; k != nil && k.home != nil {
		k.home = now
	}
}
