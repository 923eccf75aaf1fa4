package main

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// keyHolders is an agent b beside a Go member a, with a key that b holds.
type keyHolders struct {
	node   *gossip.Node
	agent  agentUnderTest
	args   []string
	client *admin.Client
	shards *placement.Shards
	key    []byte
}

func startKeyHolders(t *testing.T, h host, args ...string) *keyHolders {
	node, err := h.Start(t.Context(), gossip.Config{
		NodeID: "a", Cluster: "keys", Roles: []string{"worker"}, Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Close() })
	k := &keyHolders{node: node}
	group, err := quorum.Start(node, quorum.Config{Expect: 1, Ephemeral: true})
	if err != nil {
		t.Fatal(err)
	}
	config := placement.Config{Name: "jobs", Shards: 16, Copies: 2, Filter: placement.Role("worker"), Quorum: group}
	if k.shards, err = placement.Start(node, config); err != nil {
		t.Fatal(err)
	}
	k.args = append(args, "-join", node.LocalAddr().String(), "-listen", "127.0.0.1:7000", "-set", "cluster=keys", "-set", "probe_interval=1s",
		"-set", "agent.quorum.client=true", "-set", "services=http=:8080", "-placement", "name=jobs,shards=16,copies=2,weight=300,role=worker")
	k.agent = h.startAgent(t, "b", append(k.args, "-set", "roles=worker")...)
	if k.client, err = admin.NewClient(k.agent.address); err != nil {
		t.Fatal(err)
	}
	k.client.Dial = h.Dial
	t.Cleanup(k.client.Close)
	testenv.Eventually(t, "two owners", func() bool { return len(k.shards.Owners(nil)) == 2 })
	for i := 0; k.key == nil || k.shards.Owner(k.key) != "b"; i++ {
		k.key = fmt.Appendf(nil, "\xff&%d", i)
	}
	testenv.Eventually(t, "the hold", func() bool { return k.ask(t).Holds })
	time.Sleep(10 * time.Second) // until the waits of a new member are over
	return k
}

func (k *keyHolders) ask(t *testing.T) admin.Ownership {
	t.Helper()
	o, err := k.client.Owners(t.Context(), "jobs", k.key)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestAgentHoldsKeysBesideAGoMember(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		k := startKeyHolders(t, h)
		o := k.ask(t)
		if o.Epoch != fmt.Sprintf("%016x", k.shards.Epoch()) || o.Shard != placement.ShardOf(k.key, 16) || o.Fence == 0 || o.ValidSeconds != 0.5 || k.shards.Holds(k.key) {
			t.Errorf("got %+v", o)
		}
		if weight := k.shards.Table().Members()[1].Weight; weight != 300 {
			t.Errorf("the weight is %d", weight)
		}
		t.Setenv(adminVariable, k.agent.address)
		want := fmt.Sprintf("placement jobs, shard %d of 16: %s\n  b: http=127.0.0.1:8080\n  this agent holds the key: fencing token %d, valid for 0.500 s\n",
			o.Shard, words([]string{"b", "a"}), o.Fence)
		if out := h.mustRun(t, "shards", "-wide", string(k.key)); out != want {
			t.Errorf("shards prints\n%s, want\n%s", out, want)
		}
		var all []admin.Ownership
		if err := json.Unmarshal([]byte(h.mustRun(t, "shards", "-json", string(k.key))), &all); err != nil || len(all) != 1 || all[0].Shard != o.Shard || all[0].Fence != o.Fence {
			t.Errorf("shards -json prints %+v, %v", all, err)
		}
		if _, err := k.client.Owners(t.Context(), "job", nil); err == nil || !strings.Contains(err.Error(), `knows ["jobs"]`) {
			t.Errorf("for another placement: %v", err)
		}
	})
}

func TestAnswerAboutAKeyOutlastsTheAgent(t *testing.T) {
	testenv.Slow(t)
	for name, end := range map[string]func(*testing.T, host, *keyHolders){
		"signal": func(_ *testing.T, _ host, k *keyHolders) { k.agent.signal(syscall.SIGTERM) },
		"leave": func(t *testing.T, _ host, k *keyHolders) {
			go func() { _ = k.client.Leave(t.Context(), 10*time.Millisecond) }()
		},
		"restart without the role": func(t *testing.T, h host, k *keyHolders) {
			k.agent.kill(t)
			h.begin(t, agentArgs(t, "b", k.agent.address, k.args)...)
		},
	} {
		runInBubble(t, name, func(t *testing.T, h host) {
			k := startKeyHolders(t, h, "-leave-timeout", "10ms")
			asked, o := time.Now(), k.ask(t)
			end(t, h, k)
			for !k.shards.Holds(k.key) && time.Since(asked) < time.Minute {
				time.Sleep(5 * time.Millisecond)
			}
			if taken, fence := time.Since(asked), k.shards.Fence(o.Shard); !o.Holds || taken.Seconds() < o.ValidSeconds || fence <= o.Fence {
				t.Errorf("a has the token %d, %v after the answer %+v", fence, taken, o)
			}
		})
	}
}

func TestAgentDrainsBeforeItLeaves(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		k := startKeyHolders(t, h)
		k.agent.signal(syscall.SIGTERM)
		testenv.Eventually(t, "the new owner", func() bool { return k.shards.Owner(k.key) == "a" })
		if o := k.ask(t); o.Holds || o.Owners[0].ID != "a" {
			t.Errorf("during the drain: %+v", o)
		}
		k.agent.requireEnd(t, 0)
	})
}

func TestAgentWithoutQuorumHoldsNothingAndSaysSo(t *testing.T) {
	for flags, isReported := range map[string]bool{
		"-placement=shards=4":                  true,
		"-placement=shards=4,owners_only=true": false,
		"-placement=shards=4,owners_only=true -expect=1 -set=agent.quorum.ephemeral=true": false,
	} {
		runInBubble(t, flags, func(t *testing.T, h host) {
			check := append(agentArgs(t, "a", anyPort, strings.Fields(flags)), "-check", "-strict")
			if isReported {
				h.requireFailure(t, daemon.ExitConfig, "add owners_only=true", check...)
			} else if code, _, log := h.invoke(t, check...); code != exitDone {
				t.Errorf("the check fails: %s", log)
			}
			t.Setenv(adminVariable, h.startAgent(t, "a", strings.Fields(flags)...).address)
			time.Sleep(10 * time.Second)
			if out := h.mustRun(t, "shards", "key"); !strings.HasSuffix(out, " of 4: a\n") {
				t.Errorf("shards prints %q", out)
			}
			if _, out, _ := h.invoke(t, "doctor"); strings.Contains(out, "[lease_without_quorum]") != isReported {
				t.Errorf("doctor prints %q", out)
			}
		})
	}
}
