package compat

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	appv1 "github.com/hearsay-gossip/hearsay/internal/test/compat/internal/gen/app/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The program in userFolder has written these: the file of a store of cluster state, its entries, and its backup.
const (
	controlFile    = userFolder + "/control.db"
	controlEntries = userFolder + "/control.json"
	controlBackup  = userFolder + "/control.ndjson"
)

func TestReleasedClusterState(t *testing.T) {
	eachReleaseWith(t, controlFile, func(t *testing.T, r release) {
		file := filepath.Join(t.TempDir(), "control.db")
		must(t, os.WriteFile(file, readFile(t, r.path(controlFile)), 0o600))
		store := r.openControl(t, file)
		var recorded []clusterstate.RawEntry
		readJSON(t, r.path(controlEntries), &recorded)
		if today := slices.Collect(store.Export()); !reflect.DeepEqual(today, recorded) {
			t.Errorf("the entries are\n%+v, and were\n%+v", today, recorded)
		}
		checkControl(t, store)
	})
}

// Both a backup and a copy of the file can be imported.
func TestReleasedClusterStateBackups(t *testing.T) {
	for _, record := range []string{controlBackup, controlFile} {
		t.Run(filepath.Base(record), func(t *testing.T) {
			eachReleaseWith(t, record, func(t *testing.T, r release) {
				store := r.openControl(t, filepath.Join(t.TempDir(), "control.db"))
				_, err := store.Import(t.Context(), bytes.NewReader(readFile(t, r.path(record))), clusterstate.ImportOptions{})
				must(t, err)
				checkControl(t, store)
			})
		})
	}
}

// openControl opens a store on a node like that of the program in userFolder.
func (r release) openControl(t *testing.T, file string) *clusterstate.Store {
	node := newHostWithoutPeers(t, r, "udp").start("n1", "cluster=app")
	store, err := clusterstate.Open(node, clusterstate.Config{File: file})
	must(t, err)
	t.Cleanup(func() { must(t, store.Close(context.Background())) })
	must(t, store.WaitLoaded(testenv.Context(t)))
	return store
}

func checkControl(t *testing.T, store *clusterstate.Store) {
	t.Helper()
	c := appv1.NewControlState(store)
	motto, _ := c.Motto.Get()
	lowest, _ := c.Lowest.Get()
	_, isBanned := c.Bans.Get("eve")
	got := fmt.Sprintln(motto, maps.Collect(c.Flags.All()), isBanned, lowest, c.Signups.Get(), maps.Collect(c.Answers.All()))
	if want := "größer map[off:false on:true] true -300 7 map[404:-2]\n"; got != want {
		t.Errorf("the store has %q, want %q", got, want)
	}
}
