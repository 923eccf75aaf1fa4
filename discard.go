package hearsay

import (
	"context"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/discard"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
)

// WaitSafeToDiscard waits until the cluster does not need the volumes of some members that have stopped. Call it on a real or
// simulated member that stays and is ready. After nil, the volumes may be deleted, then or later, unless the members have run again.
//
// It asks all running members, and counts none that is stopping. They must have, as far as the cluster uses these:
//
//   - a majority of the quorum's votes;
//   - each shard on disk that the volumes may have, with half of Copies, rounded up, as in-sync replicas. That includes a map that
//     no running member has started;
//   - the cluster state, which each of the members must have handed over in its Leave.
//
// A running member must also have seen that each of the members was in this quorum, or in none. It keeps waiting while one of them
// is seen running, and while any running member does not answer. If ctx ends first, the error matches its cause, and says what is
// missing.
//
// Members with a quorum, sharded data or cluster state remember the last 256 that have stopped or restarted. They cannot know of a
// run behind a partition: if you start a member again, let it reach them before you stop it.
//
// abandoned names data whose loss is accepted: "placement/NAME" for a map or sharded service, "cluster-state", and "volume/ID"
// for all that the cluster does not know on the volume of one member.
func WaitSafeToDiscard(ctx context.Context, node AnyNode, members []string, abandoned ...string) error {
	machine := nodecore.Of(node)
	if machine == nil {
		return errors.New("hearsay: a mock has no members to ask: use a node of package sim")
	}
	if err := discard.Wait(ctx, machine, node, members, abandoned); err != nil {
		return fmt.Errorf("hearsay: %w", errortext.Cause(err))
	}
	return nil
}
