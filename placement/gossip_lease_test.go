package placement_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestGossipLeaseWarnsOnceWithoutAFinding(t *testing.T) {
	for _, test := range []struct {
		stage placement.Stage
		holds bool
		want  int
	}{{placement.StageGossip, true, 1}, {placement.StageGossip, false, 0}, {placement.StageBoth, true, 0}, {placement.StageQuorum, true, 0}} {
		var log strings.Builder
		c, err := sim.New(sim.Options{Nodes: 1, Seed: testenv.Seed(1), Log: &log, Main: func(n *sim.Node) (err error) {
			config := placement.Config{Shards: 2, KeepGossipLease: test.stage == placement.StageBoth}
			if test.stage != placement.StageGossip {
				if config.Quorum, err = quorum.Start(n, quorum.Config{Expect: 1}); err != nil {
					return err
				}
			}
			for _, config.Name = range []string{"jobs", "users"} {
				shards, err := placement.Start(n, config)
				if err != nil {
					return err
				}
				if test.holds {
					shards.HoldsShard(0)
				}
			}
			return nil
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := c.Run(20 * time.Second); err != nil {
			t.Fatal(err)
		}
		if got := strings.Count(log.String(), "best effort"); got != test.want {
			t.Errorf("%+v: %d warnings", test, got)
		}
		if test.want == 0 {
			continue
		}
		findings, err := c.Node("n0").Findings()
		if err != nil || len(findings) > 0 || !strings.Contains(log.String(), "quorum.Start") {
			t.Errorf("the findings are %v, %v; the log is\n%s", findings, err, &log)
		}
	}
}
