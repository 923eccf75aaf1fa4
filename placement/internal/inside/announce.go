package inside

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
)

// LoadingName returns the name of the entry that announces a placement. The entry has no rule, so Inspect leaves it out.
func LoadingName(name string) string { return name + "\x00loading" }

// Announce tells the other members that this one is Loading the placement with a name. That makes it no owner.
func Announce(node hearsay.AnyNode, name string) (withdraw func(), err error) {
	replica, err := hearsay.Attach(node, hearsayv1.NewPlacementStateReplica())
	if replica != nil {
		err = replica.SetPlacementsEntry(LoadingName(name), &hearsayv1.PlacementSettings{})
	}
	if err != nil {
		return nil, fmt.Errorf("placement: %w", errortext.Cause(err))
	}
	return func() { _ = replica.RemovePlacementsEntry(LoadingName(name)) }, nil // it fails only after the end of the node
}
