package admin

import (
	"context"
	"encoding/json"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/placement"
)

// These routes ignore the freshness of the view, because they are needed when most members are gone.

// group returns the node's group, which the program may start after the handler.
func (h *handler) group() (locks.Group, error) {
	if group := h.machine().Quorum(); group != nil {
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
	if err != nil {
		return nil, err
	}
	var status map[string]json.RawMessage
	if err := json.Unmarshal(text, &status); err != nil {
		return nil, err
	}
	stages, err := askLoop(ctx, h, func() ([]placement.MemberStage, error) { return placement.Stages(h.node) })
	status["stages"] = mustEncode(append([]placement.MemberStage{}, stages...))
	return status, err
}

// QuorumStatus describes the node's quorum. Decode the result into a quorum.Status; this package does not link Raft.
// The further field "stages" has the result of placement.Stages.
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
