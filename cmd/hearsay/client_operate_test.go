package main

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/placement"
)

// startAdmin starts a node with an admin API and returns the address.
func startAdmin(t *testing.T) (*gossip.Node, string) {
	t.Helper()
	node := cluster(t, plain, "a")[0]
	return node, serveAdmin(t, node)
}

// serveAdmin serves the admin API of a node and returns the address.
func serveAdmin(t *testing.T, node *gossip.Node) string {
	t.Helper()
	return "tcp://" + testnode.Serve(t, admin.Serve, admin.Handler(node, admin.Config{}))
}

func TestJoinCommandMergesClusters(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		_, address := startAdmin(t)
		other := cluster(t, plain, "b")[0]
		if out := h.mustRun(t, "join", "-admin", address, other.LocalAddr().String()); out != "joined; confirmed by all 2 members\n" {
			t.Errorf("join prints %q", out)
		}
	})
}

func TestJoinCommandNamesSilentAddress(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		_, address := startAdmin(t)
		if out := h.requireFailure(t, exitFailure, "no node answers at 127.0.0.1:1", "join", "-admin", address, "-timeout", "200ms", "127.0.0.1:1"); out != "" {
			t.Errorf("join prints %q", out)
		}
	})
}

func TestStateCommands(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		node, address := startAdmin(t)
		t.Setenv(adminVariable, address)
		out := h.mustRun(t, "state", "set", "version=1.2", "roles=db, web", "labels.shard=7", "labels.note=a b")
		if out != `changed {"roles":["db","web"],"labels":{"note":"a b","shard":"7"},"version":"1.2"}; confirmed by the only member`+"\n" {
			t.Errorf("set prints %q", out)
		}
		if out, want := h.mustRun(t, "state", "get"), "ID  HEALTH  VERSION  ROLES   LABELS\na   -       1.2      db web  \"note=a b\" shard=7\n"; out != want {
			t.Errorf("get prints\n%s, want\n%s", out, want)
		}
		if out := h.mustRun(t, "state", "dump", "a"); !regexp.MustCompile(`^TYPE +SLOTS  BYTES  NAME\n[0-9a-f]{8}  4      \d+     hearsay.v1.Metadata\n$`).MatchString(out) {
			t.Errorf("dump prints\n%s", out)
		}
		var said gossip.Metadata
		if err := said.Unmarshal([]byte(h.mustRun(t, "state", "dump", "a", "-type", "hearsay.v1.Metadata"))); err != nil || !said.Equal(node.Metadata().Own()) {
			t.Errorf("dump writes %+v, %v", said, err)
		}
		h.mustRun(t, "state", "unset", "labels.shard", "roles", "version")
		var all []admin.Metadata
		if err := json.Unmarshal([]byte(h.mustRun(t, "state", "get", "a", "-json")), &all); err != nil {
			t.Fatal(err)
		}
		if len(all) != 1 || all[0].Version != "" || len(all[0].Roles) != 0 || len(all[0].Labels) != 1 {
			t.Errorf("%+v", all)
		}
		h.requireFailure(t, exitDone, "a restart ends the quarantine", "quarantine", "-for", "1h", "-prefix", "10.0.0.0/8")
		h.mustRun(t, "release", "-prefix", "10.0.0.0/8")
		if out := h.mustRun(t, "leave"); out != "left the cluster\n" || node.Err() == nil {
			t.Errorf("%q, %v", out, node.Err())
		}
	})
}

func TestPrintStatus(t *testing.T) {
	s := &admin.Status{
		Node: admin.Identity{ID: "a", Cluster: "prod eu", Generation: 3<<32 | 1, Joined: true, Isolated: true},
		View: sampleView(t), Agreement: &gossip.Agreement{Members: 3, Ratio: 2.0 / 3},
	}
	s.View.Quarantines = []gossip.Quarantine{{QuarantineTarget: gossip.QuarantineTarget{ID: "x y"}, Until: time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)}}
	var out strings.Builder
	if err := printStatus(&out, s, s.View.ObservedAt.Add(90*time.Second), jobList{}); err != nil {
		t.Fatal(err)
	}
	want := `node        a of cluster "prod eu", generation 3.00000001
status      isolated: no other member answers
bound to    
health      healthy
members     1 joining, 1 up, 1 suspect, 1 leaving, 1 dead, 1 removed
view        09abcdef01234567, version 12, unchanged for 1m30s
agreement   2 of 3 recently active members have the same view
suspect     b, suspected by a c
quarantine  "x y" until 2026-11-22T12:00:00Z
`
	if out.String() != want {
		t.Errorf("printed:\n%s\nwant:\n%s", &out, want)
	}
	for want, node := range map[string]admin.Identity{
		"ended: x": {Ended: "x"}, "joining: no seed has answered yet": {}, "joining: no route; no name": {SeedError: "no route\nno name"}, "observer": {Joined: true, Observer: true}, "joined": {Joined: true},
	} {
		if got := nodeStatus(&node); got != want {
			t.Errorf("%+v is %q, want %q", node, got, want)
		}
	}
}

func TestPrintStatusBeforeFirstView(t *testing.T) {
	var out strings.Builder
	s := &admin.Status{Node: admin.Identity{ID: "a", Cluster: "test"}, View: &gossip.View{}}
	if err := printStatus(&out, s, time.Now(), jobList{}); err != nil {
		t.Fatal(err)
	}
	want := `node      a of cluster test
status    joining: no seed has answered yet
bound to  
view      none yet
`
	if out.String() != want {
		t.Errorf("printed:\n%s\nwant:\n%s", &out, want)
	}
}

func TestShardsCommandShowsOwners(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		node, address := startAdmin(t)
		t.Setenv(adminVariable, address)
		if out := h.mustRun(t, "shards"); out != "no member has opened a placement\n" {
			t.Errorf("without a placement, shards prints %q", out)
		}
		var shards *placement.Shards
		for _, name := range []string{"", "orders by day"} {
			var err error
			if shards, err = placement.Start(node, placement.Config{Name: name, Shards: 16}); err != nil {
				t.Fatal(err)
			}
		}
		table := fmt.Sprintf("16 shards, epoch %016x\nMEMBER  FIRST  ALL\na       16     16\n", shards.Epoch())
		if out, want := h.mustRun(t, "shards"), table+`placement "orders by day", `+table; out != want {
			t.Errorf("shards prints\n%s, want\n%s", out, want)
		}
		line := fmt.Sprintf("shard %d of 16: a\n", placement.ShardOf([]byte("user-17"), 16))
		if out, want := h.mustRun(t, "shards", "user-17"), line+`placement "orders by day", `+line; out != want {
			t.Errorf("shards of a key prints\n%s, want\n%s", out, want)
		}
		var all []admin.Placement
		if err := json.Unmarshal([]byte(h.mustRun(t, "shards", "-json")), &all); err != nil || len(all) != 2 || len(all[1].Owners) != 16 {
			t.Errorf("JSON of %d placements, %v", len(all), err)
		}
	})
}
