package records

import (
	"strings"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

func TestFeaturesMakeNoRecordTooLarge(t *testing.T) {
	for room, want := range []uint64{0, 0, FeatureDenseState | FeatureZones | FeatureNoPlacement} {
		part := &hearsayv1.OwnerPart{Zone: strings.Repeat("z", MaxOwnerBytes("a")-3-room)}
		AddFeatures("a", part, 0)
		if _, err := EncodeOwner("a", part); err != nil || part.Features != want {
			t.Errorf("with room for %d bytes, the features are %d, and the error is %v", room, part.Features, err)
		}
	}
}

func TestQuietMarkDisplacesNoOtherFeature(t *testing.T) {
	const others = FeatureDenseState | FeatureZones | FeatureNoPlacement
	for room, want := range []uint64{0, 0, others, others | FeatureQuiet} {
		part := &hearsayv1.OwnerPart{Zone: strings.Repeat("z", MaxOwnerBytes("a")-3-room)}
		AddFeatures("a", part, FeatureQuiet)
		if part.Features != want {
			t.Errorf("with room for %d bytes, the features are %d", room, part.Features)
		}
	}
}
