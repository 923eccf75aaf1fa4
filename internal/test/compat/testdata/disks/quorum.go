//go:build quorum

package main

import (
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
)

func init() {
	setStage = func(node *hearsay.Node, config *placement.Config, stage, folder string) {
		group, err := quorum.Start(node, quorum.Config{Expect: 3, Dir: folder})
		must(err)
		if stage := placement.Stage(stage); stage != placement.StageGossip {
			config.Quorum, config.KeepGossipLease = group, stage == placement.StageBoth
		}
	}
}
