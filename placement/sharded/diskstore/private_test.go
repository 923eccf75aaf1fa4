package diskstore

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

// blockSuccessor makes conversions and compactions fail, until the returned function is called.
func blockSuccessor(t *testing.T, dir string) (unblock func()) {
	obstacle := filepath.Join(dir, databaseName+successorSuffix)
	must(t, os.MkdirAll(filepath.Join(obstacle, "full"), directoryMode))
	return func() { must(t, os.RemoveAll(obstacle)) }
}

func TestFailedCompactionIsAFindingUntilItSucceeds(t *testing.T) {
	s, values := open(t, t.TempDir()), sized(2000, 4000)
	must(t, write(s, values))
	flush(engineOf(s))
	unblock := blockSuccessor(t, s.dir)
	deleteMost(t, s, values)
	flush(engineOf(s))

	c := simulate(t, 1, "data", func(n *sim.Node) error {
		group, err := quorum.Start(n, quorum.Config{Expect: 1})
		if err != nil {
			return err
		}
		_, err = sharded.Start(n, sharded.Config{Placement: placement.Config{Shards: 1, Copies: 1, Quorum: group}}, s)
		return err
	})
	hasFinding := func() bool {
		must(t, c.Run(2*time.Second))
		findings, err := c.Nodes()[0].Findings()
		must(t, err)
		for _, f := range findings {
			if f.Kind == "shard_store_upkeep_failed" {
				return strings.Contains(f.Problem, "compaction has failed")
			}
		}
		return false
	}
	if !hasFinding() {
		t.Error("no finding tells of the compaction")
	}
	unblock()
	engineOf(s).checkpoint.retryCompaction()
	awaitBackground(engineOf(s))
	if hasFinding() {
		t.Error("the finding has outlasted its cause")
	}
}

func TestConversionKeepsTheOwnerAndRightsOfTheDatabase(t *testing.T) {
	dir := t.TempDir()
	oldStore(t, dir, 10)
	name := filepath.Join(dir, databaseName)
	must(t, os.Chmod(name, 0o640))
	if os.Geteuid() == 0 {
		must(t, os.Chown(name, 1234, 5678))
	}
	before, err := os.Stat(name)
	must(t, err)
	requireFormat2(t, open(t, dir))
	after, err := os.Stat(name)
	must(t, err)
	if safefile.OwnerOf(after) != safefile.OwnerOf(before) || after.Mode() != before.Mode() {
		t.Errorf("the database belongs to %v with %v, and before to %v with %v",
			safefile.OwnerOf(after), after.Mode(), safefile.OwnerOf(before), before.Mode())
	}
}
