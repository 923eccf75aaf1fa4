package nodefiles_test

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodefiles"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func requireNoError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const quarantineFileName = nodefiles.StateFileName + nodefiles.QuarantineSuffix

// quarantinesAfterCrash returns the quarantines of a node that starts with the file as it is at this moment.
func quarantinesAfterCrash(t *testing.T, id, dir string) []hearsay.Quarantine {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(dir, quarantineFileName))
	requireNoError(t, err)
	clone := t.TempDir()
	requireNoError(t, os.WriteFile(filepath.Join(clone, quarantineFileName), content, 0o600))
	n, err := hearsay.Start(t.Context(), dirConfig(t, id, clone))
	requireNoError(t, err)
	defer n.Close()
	return n.View().Quarantines
}

func TestQuarantineAndReleaseAreSavedWhenTheyReturn(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		cfg := dirConfig(t, "a", t.TempDir())
		cfg.Seeds = []string{"10.9.9.9:7946"} // the node need not have joined
		n := startAndSave(t, cfg)
		until := time.Now().Add(time.Minute)
		want := func(id string, count int) {
			t.Helper()
			got := quarantinesAfterCrash(t, id, cfg.DataDir)
			if len(got) != count || count > 0 && !got[0].Until.Equal(until) {
				t.Fatalf("quarantines %v, want %d until %v", got, count, until)
			}
		}
		targets := []hearsay.QuarantineTarget{{ID: "b"}, {Address: netip.MustParseAddrPort("192.0.2.1:1")}, {Prefix: netip.MustParsePrefix("fd00::/8")}}
		for i, target := range targets {
			requireNoError(t, n.Quarantine(target, time.Minute))
			want("a", i+1)
		}
		want("renamed", len(targets))
		time.Sleep(30 * time.Second)
		requireNoError(t, n.Release(targets[0]))
		want("a", 2)
		time.Sleep(30 * time.Second)
		want("a", 0)
	})
}

func TestQuarantinesOutlastAFaultyFile(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		dir := t.TempDir()
		path := filepath.Join(dir, quarantineFileName)
		requireNoError(t, os.WriteFile(path, []byte("{"), 0o600))
		n := startAndSave(t, dirConfig(t, "a", dir))
		requireNoError(t, os.Mkdir(path, 0o700)) // no file can replace it
		requireNoError(t, n.Quarantine(hearsay.QuarantineTarget{ID: "b"}, time.Hour))
		text := fileFindings(t, n)
		if !strings.Contains(text, "cannot save its quarantines") || !strings.Contains(text, "remove "+path+".damaged") {
			t.Errorf("findings: %s", text)
		}
		requireNoError(t, os.Remove(path))
		requireNoError(t, os.Remove(path+".damaged"))
		time.Sleep(nodefiles.RetryInterval)
		text, saved := fileFindings(t, n), quarantinesAfterCrash(t, "a", dir)
		if text != "" || len(saved) != 1 {
			t.Errorf("after the repair: findings %q, saved %v", text, saved)
		}
	})
}
