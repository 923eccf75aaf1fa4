package admin

import (
	"context"
	"encoding/json"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

// These routes ignore the freshness of the view, because they are needed when most members are gone.

// group returns the node's group, which the program may start after the handler.
func (h *handler) group() (locks.Group, error) {
	if group := nodeapi.Quorum(nodeapi.Of(h.node).Host); group != nil {
		return group, h.node.Err()
	}
	if h.Agent == nil {
		return nil, newError(CodeNoQuorum, "the node takes no part in a quorum: call quorum.Start in its program, or ask another member")
	}
	return nil, newError(CodeNoQuorum, "the agent takes no part in a quorum: start it with -expect 3 and -data-dir, "+
		"or with -set agent.quorum.client=true if other members vote")
}

func (h *handler) quorumStatus(ctx context.Context, _ *empty) (any, error) {
	group, err := h.group()
	if err != nil {
		return nil, err
	}
	text, err := group.StatusJSON(ctx)
	return json.RawMessage(text), err
}

// QuorumStatus describes the node's quorum. Decode the result into a quorum.Status; this package does not link Raft.
// Each lock also has "seconds_left", and "stranded" if its holder no longer renews it.
func (c *Client) QuorumStatus(ctx context.Context) (json.RawMessage, error) {
	var status json.RawMessage
	err := c.post(ctx, "/v1/quorum/status", empty{}, &status)
	return status, err
}

func (h *handler) removeVoter(ctx context.Context, body *memberRequest) (any, error) {
	if body.ID == "" {
		return nil, newError(CodeBadRequest, "id is missing: give the node ID of the stopped voter")
	}
	group, err := h.group()
	if err != nil {
		return nil, err
	}
	return empty{}, group.Remove(ctx, body.ID)
}

// RemoveVoter takes the vote from a member that has stopped for good; see quorum.Group.Remove.
func (c *Client) RemoveVoter(ctx context.Context, id string) error {
	return c.post(ctx, "/v1/quorum/remove", memberRequest{id}, nil)
}

func (h *handler) recoverQuorum(ctx context.Context, _ *empty) (any, error) {
	group, err := h.group()
	if err != nil {
		return nil, err
	}
	return empty{}, group.Recover(ctx)
}

// RecoverQuorum replaces a group that has lost most of its voters for good. Read quorum.Group.Recover first.
func (c *Client) RecoverQuorum(ctx context.Context) error {
	return c.post(ctx, "/v1/quorum/recover", empty{}, nil)
}

// freeRequest is the body of /v1/quorum/free.
type freeRequest struct {
	Token uint64 `json:"token"`
}

// freeAnswer is its answer.
type freeAnswer struct {
	Name string `json:"name"`
}

func (h *handler) freeLock(ctx context.Context, body *freeRequest) (any, error) {
	if body.Token == 0 {
		return nil, newError(CodeBadRequest, "token is missing: give that of the lock, as /v1/quorum/status shows it")
	}
	group, err := h.group()
	if err != nil {
		return nil, err
	}
	name, err := group.Free(ctx, body.Token)
	return freeAnswer{name}, err
}

// FreeLock frees the lock with a fencing token before its TTL is over, and returns its name. Any member of the quorum can do that.
// The holder must have stopped: one that is only cut off or paused keeps working beside the next holder until its lease ends.
// The error has CodeRefused while the holder renews the lock.
func (c *Client) FreeLock(ctx context.Context, token uint64) (name string, err error) {
	var answer freeAnswer
	err = c.post(ctx, "/v1/quorum/free", freeRequest{token}, &answer)
	return answer.Name, err
}
