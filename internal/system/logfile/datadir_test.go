package logfile_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

type member struct {
	node    *hearsay.Node
	store   *clusterstate.Store
	address string
}

// startIn returns when the store is loaded.
func startIn(t *testing.T, dataDir, id string, seeds ...string) member {
	t.Helper()
	socket := testnode.Socket(t)
	node, err := hearsay.Start(t.Context(), hearsay.Config{
		NodeID: id, Cluster: "demo", DataDir: dataDir, Seeds: seeds, Transport: udp.Config{Conn: socket, Insecure: true},
	})
	must(t, err)
	t.Cleanup(func() { _ = node.Close() })
	store := openStore(t, node, "")
	must(t, store.WaitLoaded(testenv.Context(t)))
	return member{node, store, socket.LocalAddr().String()}
}

func TestClonesOfADataDirectoryCountEachAdditionOnce(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		ctx, folder := t.Context(), t.TempDir()
		original := startIn(t, filepath.Join(folder, "a"), "a")
		must(t, errors.Join(kindsOf(original.store).requests.Add(200, 100), original.store.Wait(ctx, 1)))
		var clones []member
		for _, id := range []string{"b", "c"} {
			must(t, os.CopyFS(filepath.Join(folder, id), os.DirFS(filepath.Join(folder, "a"))))
			clones = append(clones, startIn(t, filepath.Join(folder, id), id, original.address))
		}
		time.Sleep(5 * time.Second)
		for _, m := range append(clones, original) {
			must(t, errors.Join(kindsOf(m.store).requests.Add(200, 1), m.node.Leave(ctx)))
		}
		store := openStore(t, startNode(t), filepath.Join(folder, "a", "kv.db"))
		if got := kindsOf(store).requests.Get(200); got != 103 {
			t.Errorf("the counter is %d", got)
		}
		must(t, store.Close(ctx))
	})
}
