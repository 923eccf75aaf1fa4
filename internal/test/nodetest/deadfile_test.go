package nodetest_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
)

// A member crashes, and then all others stop and start again with their state files.
func TestStateFileRemembersDeadMembers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		file := filepath.Join(t.TempDir(), "a")
		config := func(id, file string) hearsay.Config {
			return hearsay.Config{NodeID: id, Cluster: cluster, Transport: open(id), StateFile: file}
		}
		a := start(t, config("a", file))
		with := config("b", "")
		with.Seeds = []string{a.LocalAddr().String()}
		b := start(t, with)
		with = config("c", "")
		with.Seeds = []string{a.LocalAddr().String()}
		c := start(t, with)
		if err := a.WaitMembers(testenv.Context(t), 3, hearsay.Member.Available); err != nil {
			t.Fatal(err)
		}
		_ = c.Close()
		awaitStatus(t, a, "c", hearsay.StatusDead)
		for content := ""; !strings.Contains(content, `"dead"`); { // the file is written once a minute
			after(time.Minute)
			read, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			content = string(read)
		}
		_, _ = b.Close(), a.Close()
		again := start(t, config("a", file))
		if err := again.WaitJoined(testenv.Context(t)); err != nil {
			t.Fatal(err)
		}
		awaitStatus(t, again, "c", hearsay.StatusDead)
	})
}

func TestStateFileKeepsMembersThatLeftJustBefore(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		file := filepath.Join(t.TempDir(), "a")
		a := start(t, hearsay.Config{NodeID: "a", Cluster: cluster, Transport: open("a"), StateFile: file})
		join := func(id string) *hearsay.Node {
			return start(t, hearsay.Config{NodeID: id, Cluster: cluster, Transport: open(id), Seeds: []string{a.LocalAddr().String()}})
		}
		b := join("b")
		awaitAll(t, a, b, join("c"))
		after(time.Second)
		for _, n := range []*hearsay.Node{b, a} {
			if err := n.Leave(testenv.Context(t)); err != nil {
				t.Fatal(err)
			}
		}
		if content, err := os.ReadFile(file); err != nil || !strings.Contains(string(content), b.LocalAddr().String()) {
			t.Errorf("no %s in %s, %v", b.LocalAddr(), content, err)
		}
	})
}

// awaitStatus waits until a node shows a member with a status.
func awaitStatus(t *testing.T, n *hearsay.Node, id string, status hearsay.Status) {
	t.Helper()
	for range n.Events(testenv.Context(t), 0) {
		if m, _ := n.View().Get(id); m.Status == status {
			return
		}
	}
	t.Fatalf("%s is not %v: %v", id, status, n.View())
}
