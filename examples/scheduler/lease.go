package main

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
)

// leaseConfig says what decides which member holds a shard.
type leaseConfig struct {
	// expect is the usual number of members, or 0 for no quorum.
	expect int
	// stage is for switching a running cluster. "" means placement.StageQuorum if there is a quorum.
	stage placement.Stage
}

// start starts the quorum, and gives it to a placement as far as the stage allows. Without one, it returns nil.
func (c leaseConfig) start(node hearsay.AnyNode, shards *placement.Config) (*quorum.Group, error) {
	if err := c.check(); err != nil || c.expect == 0 {
		return nil, err
	}
	group, err := quorum.Start(node, quorum.Config{Expect: c.expect})
	if err == nil && c.stage != placement.StageGossip {
		shards.Quorum, shards.KeepGossipLease = group, c.stage == placement.StageBoth
	}
	return group, err
}

func (c leaseConfig) check() error {
	switch c.stage {
	case "", placement.StageGossip:
		return nil
	case placement.StageBoth, placement.StageQuorum:
		if c.expect == 0 {
			return fmt.Errorf("-stage %s needs a quorum: add -expect with the usual number of members", c.stage)
		}
		return nil
	}
	return fmt.Errorf("-stage is %q: use gossip, both or quorum", c.stage)
}
