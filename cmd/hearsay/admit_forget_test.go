package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
)

// holding is a cluster of services that hold the one shard of a placement.
type holding struct {
	host
	t *testing.T
	// folder has the state files. There are none if it is empty.
	folder string
	nodes  map[string]*gossip.Node
	shards []*placement.Shards
}

// begin starts members, each with the first one as its seed unless others run.
func (c *holding) begin(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		cfg := gossip.Config{NodeID: id, Cluster: "test", Transport: plain(id)}
		for _, other := range c.nodes {
			if other.Err() == nil {
				cfg.Seeds = append(cfg.Seeds, other.LocalAddr().String())
			}
		}
		if slices.Sort(cfg.Seeds); c.folder != "" {
			cfg.StateFile = filepath.Join(c.folder, id)
		}
		node, err := c.Start(c.t.Context(), cfg)
		if err != nil {
			c.t.Fatal(err)
		}
		c.t.Cleanup(func() { _ = node.Close() })
		shards, err := placement.Start(node, placement.Config{Shards: 1})
		if err != nil {
			c.t.Fatal(err)
		}
		shards.HoldsShard(0)
		c.nodes[id], c.shards = node, append(c.shards, shards)
	}
	<-time.After(30 * time.Second)
}

func (c *holding) crash(ids ...string) {
	for _, id := range ids {
		_ = c.nodes[id].Close()
	}
}

func (c *holding) isHeld() bool {
	return slices.ContainsFunc(c.shards, func(s *placement.Shards) bool { return s.HoldsShard(0) })
}

// dropNames makes a state file look like one that has only addresses.
func (c *holding) dropNames(id string) {
	file := filepath.Join(c.folder, id)
	content, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file, regexp.MustCompile(`,"members":\[.*?]`).ReplaceAll(content, nil), 0o600)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

var forgetAdvice = regexp.MustCompile(`(?m)^(\S+?)[,:].*\[no_majority]\n.*run on that node: hearsay (forget .*)$`)

func TestCommandOfDoctorEndsTheWaitForAMajority(t *testing.T) {
	testenv.Slow(t)
	for _, test := range []struct {
		name, asked, missing string
		hasFiles             bool
		fault                func(c *holding)
	}{
		{"one of two is replaced", "c", "members a ", false, func(c *holding) { c.begin("a", "b"); c.crash("a"); c.begin("c") }},
		{"one of two was replaced long ago", "c", "members a ", false, func(c *holding) {
			c.begin("a", "b")
			c.crash("a")
			c.begin("c")
			<-time.After(15 * time.Minute)
		}},
		{"two of four", "c", "members -a, b ", false, func(c *holding) { c.begin("-a", "b", "c", "d"); c.crash("-a", "b") }},
		{"one of three is left", "c", "members a, b ", false, func(c *holding) { c.begin("a", "b", "c"); c.crash("a", "b") }},
		{"minority of the last run", "a", "state file: c, d, e ", true, func(c *holding) {
			c.begin("a", "b", "c", "d", "e")
			c.crash("a", "b", "c", "d", "e")
			c.begin("a", "b")
		}},
		{"the first two that left", "b", "state file: c, d, e ", true, func(c *holding) {
			c.begin("a", "b", "c", "d", "e")
			for _, id := range []string{"a", "b", "c", "d", "e"} {
				if err := c.nodes[id].Leave(c.t.Context()); err != nil {
					c.t.Fatal(err)
				}
				<-time.After(time.Second)
			}
			c.begin("a", "b")
		}},
		{"state files without node IDs", "a", "state file: 127.0.0.1:", true, func(c *holding) {
			c.begin("a", "b", "c", "d", "e")
			c.crash("a", "b", "c", "d", "e")
			c.dropNames("a")
			c.dropNames("b")
			c.begin("a", "b")
		}},
	} {
		runInBubble(t, test.name, func(t *testing.T, h host) {
			c := &holding{host: h, t: t, nodes: map[string]*gossip.Node{}}
			if test.hasFiles {
				c.folder = t.TempDir()
			}
			test.fault(c)
			<-time.After(30 * time.Second)
			_, out, _ := h.invoke(t, "doctor", "-admin", serveAdmin(t, c.nodes[test.asked]))
			advice := forgetAdvice.FindStringSubmatch(out)
			if c.isHeld() || advice == nil || !strings.Contains(out, test.missing) || strings.Contains(out, "do not forget them") {
				t.Fatalf("the shard is held: %v; doctor prints\n%s", c.isHeld(), out)
			}
			t.Log(out)
			t.Setenv(adminVariable, serveAdmin(t, c.nodes[advice[1]]))
			h.mustRun(t, strings.Fields(advice[2])...)
			<-time.After(15 * time.Second) // two members in turn catch up for at most 7 periods
			if _, out, _ = h.invoke(t, "doctor"); !c.isHeld() || strings.Contains(out, "no_majority") {
				t.Errorf("after %q, the shard is held: %v; doctor prints\n%s", advice[2], c.isHeld(), out)
			}
		})
	}
}

func TestForgetContinuesAfterAMemberThatHasReturned(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		c := &holding{host: h, t: t, nodes: map[string]*gossip.Node{}}
		c.begin("a", "b", "c")
		c.crash("c")
		<-time.After(30 * time.Second)
		out := h.requireFailure(t, exitFailure, "not a dead member", "forget", "-admin", serveAdmin(t, c.nodes["a"]), "b", "c")
		if out != "removed c; confirmed by all 2 members\n" {
			t.Errorf("forget prints %q", out)
		}
	})
}
