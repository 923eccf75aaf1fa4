package sim_test

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

// The package comment shows TestJobMovesAfterCrash, the last function of this
// file.
func TestPackageCommentShowsTest(t *testing.T) {
	comment, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("doc_test.go")
	if err != nil {
		t.Fatal(err)
	}
	_, body, _ := strings.Cut(string(source), "\nfunc TestJobMoves")
	want := "//\tfunc TestJobMoves" + strings.ReplaceAll(strings.TrimSpace(body), "\n", "\n//\t")
	if !strings.Contains(string(comment), want) {
		t.Errorf("the package comment lacks this test:\n%s", want)
	}
}

func TestJobMovesAfterCrash(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		var leader *sim.Node // the node that has begun the job last
		serve := func(n *sim.Node) error {
			group, err := quorum.Start(n, quorum.Config{Expect: 3})
			if err != nil {
				return err
			}
			job := func(ctx context.Context, token uint64) error {
				leader = n
				return n.WaitSignal(ctx, nil) // works until its turn ends
			}
			n.Go(func() { _ = group.Lead(t.Context(), "billing", job) })
			return nil
		}
		c, err := sim.New(sim.Options{Nodes: 3, Seed: seed, Main: serve})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		jobRuns := func() bool { return leader != nil && leader.Running() }
		if err := c.Until(jobRuns, time.Minute); err != nil {
			t.Fatal(err)
		}
		leader.Crash()
		if err := c.Until(jobRuns, time.Minute); err != nil {
			t.Fatal(err)
		}
	})
}
