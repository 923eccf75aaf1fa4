package sim

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

func TestValidateReturnsAllProblems(t *testing.T) {
	_, err := New(Options{
		Nodes: 3, SeedNodes: 4, StartSpread: -time.Second,
		Link:   memory.Link{Loss: 2},
		Groups: []Group{{Name: "all", Count: 1}, {Name: "a", Count: 1, Share: 0.5}, {Name: "b", Count: 4}},
		Period: time.Hour, Checking: 9,
	})
	if err == nil {
		t.Fatal("accepted")
	}
	for _, word := range []string{"SeedNodes", "StartSpread", "Loss", `"all"`, `"a"`, "need", "Period", "Checking"} {
		if !strings.Contains(err.Error(), word) {
			t.Errorf("no %s in:\n%v", word, err)
		}
	}
}

func TestGroupsAreDisjointAndWithoutSeed(t *testing.T) {
	for i := range uint64(50) {
		seed := testenv.Seed(i)
		c, err := New(Options{Nodes: 10, Seed: seed, Groups: []Group{{Name: "a", Count: 3}, {Name: "b", Share: 0.3}}})
		if err != nil {
			t.Fatal(err)
		}
		seen := map[*Node]string{}
		for _, name := range []string{"a", "b", GroupOthers} {
			nodes, err := c.Group(name)
			if err != nil {
				t.Fatal(err)
			}
			for _, n := range nodes {
				if seen[n] != "" {
					t.Fatalf("seed %d: %s is in the groups %s and %s", seed, n.ID(), seen[n], name)
				}
				seen[n] = name
			}
		}
		if len(seen) != 10 || seen[c.Nodes()[0]] != GroupOthers {
			t.Fatalf("seed %d: the groups have %d nodes, and the first seed is in %q", seed, len(seen), seen[c.Nodes()[0]])
		}
	}
}

func TestInvalidObserversAreRefused(t *testing.T) {
	for _, o := range []Options{
		{Nodes: 3, Observers: 3}, {Nodes: 3, Observers: 2, SeedNodes: 2}, {Nodes: 3, Observers: -1}, {Nodes: 3, Observers: 1, Converged: true},
	} {
		if _, err := New(o); err == nil {
			t.Errorf("accepted: %+v", o)
		}
	}
}

func TestUnknownGroupEndsRun(t *testing.T) {
	c, err := New(Options{Nodes: 2, Seed: testenv.Seed(1)})
	if err != nil {
		t.Fatal(err)
	}
	c.At(time.Second, do(func(c *Cluster) error { _, err := c.Group("missing"); return err }))
	err = c.Run(2 * time.Second)
	var failure *Failure
	if err == nil || errors.As(err, &failure) || !strings.Contains(err.Error(), `"missing"`) {
		t.Fatalf("got %v, want an error that names the group and is no Failure", err)
	}
}

func TestStreamsDifferByNodeAndPurpose(t *testing.T) {
	seen := map[[2]uint64]bool{}
	for i := range uint64(3) {
		seed := testenv.Seed(i)
		for _, purpose := range []string{"a", "b", "ab"} {
			for node := -1; node < 5; node++ {
				s := streamSeed(seed, purpose, node)
				if seen[s] {
					t.Fatalf("the stream of seed %d, %q, node %d is not unique", seed, purpose, node)
				}
				seen[s] = true
			}
		}
	}
}
