package diskstore

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
)

// This file has maps in real processes whose disks are in trouble.

// newClusterOnVolumes gives each member a file system in memory, of a size. It needs the mount namespace of testenv.OnSmallDisk.
func newClusterOnVolumes(t *testing.T, mebibytes ...int) *cluster {
	c := newCluster(t, "udp", len(mebibytes), 16)
	for i, id := range c.ids {
		dir := filepath.Join(c.dir, id)
		must(t, os.Mkdir(dir, directoryMode))
		must(t, syscall.Mount("none", dir, "tmpfs", 0, fmt.Sprintf("size=%dm,mode=700", mebibytes[i])))
		t.Cleanup(func() { must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	}
	c.hasFullSizeLogs = true
	return c
}

// request runs an operation outside the history. An error of any kind is in Result.Refusal.
func (c *cluster) request(id string, kind shardedtest.Kind, key, value string) (result Result) {
	if err := c.process(id).Call("Member.Do", shardedtest.Operation{Kind: kind, Key: key, Word: value}, &result); err != nil {
		result.Refusal = err.Error()
	}
	return result
}

// insistOn repeats an operation until it succeeds, or is refused for a full disk.
func (c *cluster) insistOn(id string, kind shardedtest.Kind, key, value string) (result Result) {
	for deadline := testenv.Deadline(); ; time.Sleep(50 * time.Millisecond) {
		result = c.request(id, kind, key, value)
		if result.Refusal == "" || strings.Contains(result.Refusal, "no write may add data") {
			return result
		}
		if time.Now().After(deadline) {
			c.t.Errorf("%v of %s: %s", kind, key, result.Refusal)
			return result
		}
	}
}

var bulkyValue = strings.Repeat("x", 100_000)

// forBulkyKeys runs an operation for a number of keys, many at once, and returns how many were refused. It keeps the cores busy, so
// its tests do not run in parallel.
func (c *cluster) forBulkyKeys(keys int, kind shardedtest.Kind) int64 {
	var next, refused atomic.Int64
	var clients sync.WaitGroup
	for i := range 48 {
		clients.Go(func() {
			for key := next.Add(1); key <= int64(keys); key = next.Add(1) {
				if c.insistOn(c.ids[i%len(c.ids)], kind, fmt.Sprint("bulky", key), bulkyValue).Refusal != "" {
					refused.Add(1)
				}
			}
		})
	}
	clients.Wait()
	return refused.Load()
}

// awaitFinding waits until a member has a finding with a text, and fails if any of its findings tells of a disk without space.
func (c *cluster) awaitFinding(id, text string) {
	testenv.Eventually(c.t, "a finding of "+id+" with "+text, func() bool {
		findings := c.status(id).Findings
		if strings.Contains(findings, "no space left") {
			c.t.Fatalf("%s: %s", id, findings)
		}
		return strings.Contains(findings, text)
	})
}

func TestMapThatFillsEqualVolumesGoesOn(t *testing.T) {
	testenv.Long(t)
	testenv.OnSmallDisk(t, diskBytes, func(string) {
		c := newClusterOnVolumes(t, 24, 24, 24)
		c.start(c.ids...)
		c.settle()
		must(t, c.insist(shardedtest.Put, 0, testenv.Deadline()))
		if refused := c.forBulkyKeys(400, shardedtest.Put); refused < 160 || refused > 320 {
			t.Errorf("%d puts were refused", refused)
		}
		for _, id := range c.ids {
			c.awaitFinding(id, "shard_disk_")
		}
		c.kill(c.ids...)
		c.start(c.ids...)
		must(t, c.insist(shardedtest.Read, 0, testenv.Deadline()))
		if refused := c.forBulkyKeys(400, shardedtest.Delete); refused > 0 {
			t.Errorf("%d deletions were refused", refused)
		}
		testenv.Eventually(t, "room for half of the data", func() bool { return c.forBulkyKeys(80, shardedtest.Put) == 0 })
	})
}

func TestSmallVolumeDoesNotStopAMap(t *testing.T) {
	testenv.Long(t)
	testenv.OnSmallDisk(t, diskBytes, func(string) {
		c := newClusterOnVolumes(t, 24, 200, 200)
		c.start(c.ids...)
		c.settle()
		testenv.Eventually(t, "more data than n0 can take", func() bool { return c.forBulkyKeys(300, shardedtest.Put) == 0 })
		c.awaitFinding("n0", "has left its shards")
		c.forBulkyKeys(300, shardedtest.Delete)
		testenv.Eventually(t, "the return of n0", func() bool { return !strings.Contains(c.status("n0").Findings, "shard_disk_") })
		c.settle()
	})
}

func TestSlowDiskIsNamedAndSpared(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.OnSmallDisk(t, diskBytes, func(string) {
		c := newClusterOnVolumes(t, 200, 200, 200)
		c.start(c.ids[:2]...)
		c.commitDelay = 300 * time.Millisecond
		c.start(c.ids[2])
		c.startLoad(50*time.Millisecond, func(client int, kind shardedtest.Kind, key string) {
			_ = c.do(c.ids[client%len(c.ids)], kind, key) // the history has the error
		})
		c.awaitFinding(c.ids[2], "shard_disk_slow")
		c.awaitFinding(c.ids[2], "has left its shards")
		c.useAllShards()
		c.judge()
	})
}
