package user_test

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
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	appv1 "github.com/hearsay-gossip/hearsay/internal/test/compat/testdata/42c61fe9/user/gen/app/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// The file of a store of the release, its export and its backup.
const (
	controlFile = "control.db"
	exportFile  = "control.json"
	backupFile  = "control.ndjson"
)

func TestClusterStateOfReleasedMember(t *testing.T) {
	if mustRecord(controlFile) {
		synctest.Test(t, recordControl)
	}
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), controlFile)
		copyFile(t, controlFile, file)
		store := openStore(t, file)
		var exported []clusterstate.RawEntry
		readJSON(t, exportFile, &exported)
		if today := slices.Collect(store.Export()); !reflect.DeepEqual(today, exported) {
			t.Errorf("the export is\n%+v, and was\n%+v", today, exported)
		}
		checkControl(t, store)
	})
	for _, file := range []string{backupFile, controlFile} {
		synctest.Test(t, func(t *testing.T) {
			content, err := os.ReadFile(file)
			must(t, err)
			store := openStore(t, filepath.Join(t.TempDir(), controlFile))
			_, err = store.Import(t.Context(), bytes.NewReader(content), clusterstate.ImportOptions{})
			must(t, err)
			checkControl(t, store)
		})
	}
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

func recordControl(t *testing.T) {
	file := filepath.Join(t.TempDir(), controlFile)
	store := openStore(t, file)
	c := appv1.NewControlState(store)
	must(t, c.Flags.Set("removed", true))
	must(t, c.Motto.Set("groß"))
	must(t, store.Wait(t.Context(), 1))
	must(t, c.Flags.Remove("removed"))
	must(t, c.Motto.Set("größer"))
	must(t, c.Flags.Set("on", true))
	must(t, c.Flags.Set("off", false))
	must(t, c.Bans.Set("eve", &appv1.Ban{Until: &wire.Timestamp{Seconds: 4e9}}))
	must(t, c.Lowest.Set(-300))
	must(t, c.Signups.Add(7))
	must(t, c.Answers.Add(404, -2))
	must(t, store.Wait(t.Context(), 1))
	writeJSON(t, exportFile, slices.Collect(store.Export()))
	var backup bytes.Buffer
	must(t, store.WriteBackup(&backup))
	must(t, os.WriteFile(backupFile, backup.Bytes(), 0o666))
	copyFile(t, file, controlFile) // as a crash leaves it
}

func openStore(t *testing.T, file string) *clusterstate.Store {
	store, err := clusterstate.Open(startNodes(t, "n1")[0], clusterstate.Config{File: file})
	must(t, err)
	t.Cleanup(func() { must(t, store.Close(context.Background())) })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must(t, store.WaitLoaded(ctx))
	return store
}

func copyFile(t *testing.T, from, to string) {
	content, err := os.ReadFile(from)
	must(t, err)
	must(t, os.WriteFile(to, content, 0o666))
}
