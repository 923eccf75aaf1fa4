package records

import hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"

// FeatureDenseState is a bit of OwnerPart.Features: the node decodes values of state beyond the default limits of
// package wire. Only release 0.6 reads it, and without it refuses to publish such values.
const FeatureDenseState = 1

// FeatureZones is a bit of OwnerPart.Features: the node has a zone, and delivers its writes to each other zone.
// Only release 0.6 reads it, and without it stops spreading state by zone.
const FeatureZones = 4

// FeatureStartsUnhealthy is a bit of OwnerPart.Features: the node has been unhealthy since its start. The record can
// arrive before the state that says so.
const FeatureStartsUnhealthy = 8

// FeatureNoPlacement and FeaturePlacement are bits of OwnerPart.Features, of which a node sets one: whether it has opened a placement.
// Only release 0.6 reads them. It also takes a node without either bit for one that reads no service lists.
const (
	FeatureNoPlacement = 16
	FeaturePlacement   = 32
)

// FeatureMoreServices is a bit of OwnerPart.Features: some services of the node are only in its service list.
const FeatureMoreServices = 64

// FeatureQuiet is a bit of OwnerPart.Features: the process has never opened a publisher of a topic, so its end loses no message.
// A record without the bit promises nothing.
const FeatureQuiet = 128

// FeatureBytes is the size of the features in an owner part. FeatureQuiet takes one more byte, for which no room is reserved.
const FeatureBytes = 2

// AddFeatures adds the features of this version, and optional ones, to the complete owner part of a node, unless they do
// not fit. So a record that is valid without them stays valid.
func AddFeatures(id string, part *hearsayv1.OwnerPart, optional uint64) {
	if part.Zone != "" {
		optional |= FeatureZones
	}
	if optional&FeaturePlacement == 0 {
		optional |= FeatureNoPlacement
	}
	part.Features = FeatureDenseState | optional
	if part.Size() > MaxOwnerBytes(id) {
		part.Features &^= FeatureQuiet
	}
	if part.Size() > MaxOwnerBytes(id) {
		part.Features = 0
	}
}

// HasFeature reports whether a member announces a feature. It decodes the owner part, because a profile has no room for
// the features.
func (t *Table) HasFeature(e *Entry, feature uint64) bool {
	part, err := t.owners.decode(e.Owner())
	return err == nil && part.Features&feature != 0
}
