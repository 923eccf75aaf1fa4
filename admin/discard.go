package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/discard"
)

// This file serves hearsay.WaitSafeToDiscard. Its clients delete volumes after a success, so a condition that does not hold is
// an error, and never a field of an answer with the status 200.

// defaultDiscardTimeout is finite, because a client learns why it must keep the volumes only when the wait ends.
const defaultDiscardTimeout = time.Minute

// discardRequest is the body of /v1/safe-to-discard.
type discardRequest struct {
	Members []string `json:"members"`
	Abandon []string `json:"abandon,omitempty"`
	Timeout duration `json:"timeout,omitempty"`
}

// discardAnswer is the answer of /v1/safe-to-discard.
type discardAnswer struct {
	// Safe is always true. It tells the answer from that of a server which accepts any path.
	Safe bool `json:"safe"`
}

// check refuses a request that waiting cannot help. self is the ID of the node that is asked.
func (r *discardRequest) check(self string) error {
	if err := discard.CheckMembers(r.Members); err != nil {
		return newError(CodeBadRequest, "%v", err)
	}
	if slices.Contains(r.Members, self) {
		return newError(CodeBadRequest, "%q is the member that is being asked, and it still runs: stop it, and ask a member that stays", self)
	}
	for _, name := range r.Abandon {
		if name != discard.ClusterStateName && !discard.IsPlacement(name) && !strings.HasPrefix(name, discard.VolumePrefix) {
			return newError(CodeBadRequest, "%.70q names no data to abandon: give %sNAME for a map or sharded service, %sID, or %s",
				name, discard.PlacementPrefix, discard.VolumePrefix, discard.ClusterStateName)
		}
	}
	if r.Timeout < 0 {
		return newError(CodeBadRequest, "timeout is %v: give a positive duration, or omit it", time.Duration(r.Timeout))
	}
	return nil
}

func (h *handler) waitSafeToDiscard(ctx context.Context, body *discardRequest) (any, error) {
	if err := body.check(h.node.ID()); err != nil {
		return nil, err
	}
	release, err := h.acquireCommand(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(time.Duration(body.Timeout), defaultDiscardTimeout))
	defer cancel()
	err = hearsay.WaitSafeToDiscard(ctx, h.node, body.Members, body.Abandon...)
	if errors.Is(err, context.DeadlineExceeded) {
		// The code already says that the time is over.
		return nil, newError(CodeTimeout, "%s", strings.TrimPrefix(messageOf(err), context.DeadlineExceeded.Error()+": "))
	}
	if err != nil {
		return nil, err
	}
	return discardAnswer{Safe: true}, nil
}

// WaitSafeToDiscard waits until the cluster does not need the volumes of some members that have stopped; see
// [hearsay.WaitSafeToDiscard]. Ask a member that stays and is ready. Only nil permits deleting the volumes.
//
// After timeout, or a minute if it is 0, the error has CodeTimeout and says what is missing. Let ctx last longer, or that reason is
// lost.
func (c *Client) WaitSafeToDiscard(ctx context.Context, members []string, timeout time.Duration, abandoned ...string) error {
	var answer discardAnswer
	if err := c.post(ctx, "/v1/safe-to-discard", discardRequest{members, abandoned, duration(timeout)}, &answer); err != nil {
		return err
	}
	if !answer.Safe {
		return fmt.Errorf("admin: the server at %s is not a hearsay node: check the address", c.address)
	}
	return nil
}
