package sim_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/sim"
)

// The package comment shows TestNodesFollowNewLeaderAfterCrash, the last function of this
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
	_, body, _ := strings.Cut(string(source), "\nfunc TestNodesFollow")
	want := "//\tfunc TestNodesFollow" + strings.ReplaceAll(strings.TrimSpace(body), "\n", "\n//\t")
	if !strings.Contains(string(comment), want) {
		t.Errorf("the package comment lacks this test:\n%s", want)
	}
}

func TestNodesFollowNewLeaderAfterCrash(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		leaders := map[string]string{} // the leader that each node follows, by node ID
		serve := func(n *sim.Node) error {
			n.Go(func() {
				for range n.Views(t.Context()) {
					for m := range n.Members() { // sorted by ID
						leaders[n.ID()] = m.ID
						break
					}
				}
			})
			return nil
		}
		c, err := sim.New(sim.Options{Nodes: 5, Seed: seed, Main: serve})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		allFollow := func(leader string) func() bool {
			return func() bool {
				for _, n := range c.Nodes() {
					if n.Running() && leaders[n.ID()] != leader {
						return false
					}
				}
				return true
			}
		}
		if err := c.Until(allFollow("n0"), 10*time.Second); err != nil {
			t.Fatal(err)
		}
		c.Node("n0").Crash()
		if err := c.Until(allFollow("n1"), 15*time.Second); err != nil {
			t.Fatal(err)
		}
	})
}
