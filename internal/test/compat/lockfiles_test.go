package compat

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/quorum"
)

// lockFolder has the data directories of three voters. n1 has held two locks for an hour each. After n2 and n3 had crashed,
// it has released the lock "released", which only its file quorum.releases tells. It has then crashed with the lock "held".
const lockFolder = "lock"

// TestReleasedLongLeases starts voters with the recorded directories. They must free the one lock, and keep the other.
func TestReleasedLongLeases(t *testing.T) {
	eachReleaseWith(t, lockFolder, func(t *testing.T, r release) {
		h := newHost(t, r, "udp")
		must(t, os.CopyFS(h.folder, os.DirFS(r.path(lockFolder))))
		time.Sleep(10 * time.Minute) // longer than the recording has taken
		_, groups := h.startVoters()
		finish := func(context.Context, uint64) error { return nil }
		if err := groups[1].Lead(testenv.Context(t), "released", finish); err != nil {
			t.Errorf("the released lock is not free: %v", err)
		}
		time.Sleep(time.Minute) // a short lease would have ended
		if err := groups[1].LeadWith(testenv.Context(t), "held", quorum.LeadOptions{Try: true}, finish); !errors.Is(err, quorum.ErrHeld) {
			t.Errorf("a try of the lock that is held gives the error %v", err)
		}
	})
}

func (r release) recordLockRelease(t *testing.T) {
	h := newHost(t, r, "udp")
	nodes, groups := h.startVoters()
	holdUntil := func(name string, end <-chan struct{}) {
		held := make(chan struct{})
		go func() {
			// The result tells only that the quorum is lost.
			_ = groups[0].LeadWith(t.Context(), name, quorum.LeadOptions{TTL: time.Hour}, func(context.Context, uint64) error {
				close(held)
				<-end
				return nil
			})
		}()
		testenv.Receive(t, "the lock "+name, held)
	}
	release := make(chan struct{})
	holdUntil("released", release)
	holdUntil("held", t.Context().Done())
	time.Sleep(time.Minute)
	must(t, errors.Join(nodes[1].Close(), nodes[2].Close()))
	time.Sleep(time.Minute) // as the Raft leader, n1 would still put the release into its log
	close(release)
	time.Sleep(time.Minute)
	for id := range addresses {
		must(t, os.CopyFS(r.path(lockFolder, id), os.DirFS(filepath.Join(h.folder, id))))
	}
}

// startVoters starts n1, n2 and n3, each with the data directory of its name.
func (h *host) startVoters() (nodes []*hearsay.Node, groups []*quorum.Group) {
	for _, id := range []string{"n1", "n2", "n3"} {
		node, group := h.startVoter(id)
		nodes = append(nodes, node)
		groups = append(groups, group)
	}
	return nodes, groups
}

func (h *host) startVoter(id string) (*hearsay.Node, *quorum.Group) {
	dir := filepath.Join(h.folder, id)
	node := h.start(id, "data_dir="+dir, "state_file="+filepath.Join(dir, "node.state"), "probe_interval=1s", "seeds="+addresses["n2"])
	group, err := quorum.Start(node, quorum.Config{Expect: 3})
	must(h.t, err)
	return node, group
}
