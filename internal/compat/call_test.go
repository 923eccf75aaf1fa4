//go:build unix

package compat

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/config"
	"github.com/hearsay-gossip/hearsay/wire"
)

var whoAreYou = hearsay.NewMethod[wire.BytesValue, wire.StringValue]("compat/who")

// TestCallOfReleasedAgent calls a cluster in which n1 is an agent of the released version, which skips calls.
// The caller must learn that from the agent: a call that waits until its time is over has another error.
func TestCallOfReleasedAgent(t *testing.T) {
	released, today := versions(t)
	for _, network := range []string{"udp", "quic"} {
		t.Run(network, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, network, released)
			c.start("n1", released, today, anyPort)
			old := c.agents["n1"]
			address := old.bound(network)
			caller := c.startNode("n2", address)
			c.startNode("n3", address)
			old.command("wait", "-members", "3")
			awaitMembers(t, caller, 3, nil)

			for _, size := range []int{0, 100, 10_000} { // the first call, a later one, and one in pieces
				answers := callAll(t, caller, size)
				err := answers[0].Err
				if !errors.Is(err, hearsay.ErrNoHandler) || !errors.Is(err, hearsay.ErrNotCalled) || !strings.Contains(err.Error(), "upgrade") {
					t.Errorf("%d bytes: the released agent gives the error %v", size, err)
				}
				wantResponses(t, answers[1:])
			}
			old.command("wait", "-members", "3")
			old.checkDrops(network)
			if dead := old.dead.Load(); dead != nil {
				t.Errorf("%v has declared members dead that were running: %v", old, *dead)
			}

			old.leave()
			upgraded := c.startNode("n1", caller.LocalAddr().String())
			awaitMembers(t, upgraded, 3, nil)
			self, _ := upgraded.View().Get("n1")
			awaitMembers(t, caller, 1, func(m hearsay.Member) bool { return m.ID == "n1" && m.Generation == self.Generation })
			wantResponses(t, callAll(t, caller, 100))
		})
	}
}

// startNode starts a node of today in this process, with the files of the cluster. It handles whoAreYou.
func (c *cluster) startNode(id, seed string) *hearsay.Node {
	c.t.Helper()
	settings, err := config.Load(filepath.Join(c.folder, "node.yaml"), nil, []string{"node_id=" + id, "probe_interval=1s", "seeds=" + seed})
	if err != nil {
		c.t.Fatal(err)
	}
	cfg, err := settings.Config()
	if err != nil {
		c.t.Fatal(err)
	}
	n, err := hearsay.Start(context.Background(), cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = n.Close() })
	if err := whoAreYou.Handle(n, func(context.Context, *wire.BytesValue) (*wire.StringValue, error) {
		return &wire.StringValue{Value: id}, nil
	}); err != nil {
		c.t.Fatal(err)
	}
	return n
}

// awaitMembers is Node.WaitMembers with the time of one step.
func awaitMembers(t *testing.T, n *hearsay.Node, count int, filter func(hearsay.Member) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if err := n.WaitMembers(ctx, count, filter); err != nil {
		t.Fatal(err)
	}
}

// callAll returns the answers of n1, n2 and n3 to a request of a size.
func callAll(t *testing.T, caller *hearsay.Node, size int) []hearsay.Answer[*wire.StringValue] {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	begin := time.Now()
	answers, err := whoAreYou.CallAll(ctx, caller, &wire.BytesValue{Value: make([]byte, size)})
	t.Logf("%d bytes: after %v, error %v", size, time.Since(begin), err)
	if len(answers) != 3 {
		t.Fatalf("%d answers, want 3", len(answers))
	}
	return answers
}

func wantResponses(t *testing.T, answers []hearsay.Answer[*wire.StringValue]) {
	t.Helper()
	for _, a := range answers {
		if a.Err != nil || a.Response.Value != a.Member {
			t.Errorf("%s answers %v, error %v", a.Member, a.Response, a.Err)
		}
	}
}
