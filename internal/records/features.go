package records

import hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"

// FeatureDenseState is a bit of OwnerPart.Features: the node decodes values of state beyond the default limits of
// package wire.
const FeatureDenseState = 1

// AddFeatures adds the features of this version to the complete owner part of a node, unless they do not fit. So a
// record that is valid without them stays valid.
func AddFeatures(id string, part *hearsayv1.OwnerPart) {
	if part.Features = FeatureDenseState; part.Size() > MaxOwnerBytes(id) {
		part.Features = 0
	}
}

// PeerWithout returns the first ID of the live peers that do not announce a feature, or "". It decodes their owner
// parts, because a profile has no room for the features.
func (t *Table) PeerWithout(feature uint64) (id string) {
	part := &t.owners.scratch
	for _, e := range t.peers {
		if (part.Unmarshal(e.Owner()) != nil || part.Features&feature == 0) && (id == "" || e.ID() < id) {
			id = e.ID()
		}
	}
	return id
}
