package inside

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
)

// LoadingName returns the key in the member state under which AdvertiseLoading publishes an empty entry for the placement name.
// The entry names no version of the algorithm, so placement.Inspect does not take it for a placement.
func LoadingName(name string) string { return name + "\x00loading" }

// AdvertiseLoading tells the other members that this member is reading its store, and will then open the placement name. They see
// it at the stage Loading until withdraw is called. That does not make the member an owner.
func AdvertiseLoading(node hearsay.AnyNode, name string) (withdraw func(), err error) {
	replica, err := hearsay.Attach(node, hearsayv1.NewPlacementStateReplica())
	// If the replica is attached already, Attach returns it along with an error.
	if replica != nil {
		err = replica.SetPlacementsEntry(LoadingName(name), &hearsayv1.PlacementSettings{})
	}
	if err != nil {
		return nil, fmt.Errorf("placement: %w", errortext.Cause(err))
	}
	return func() { _ = replica.RemovePlacementsEntry(LoadingName(name)) }, nil // it fails only after the end of the node
}
