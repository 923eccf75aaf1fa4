package sharded

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/disk"
	"github.com/hearsay-gossip/hearsay/sim"
)

// simVolume gives a simDisk a size. It only measures, so a test checks leastFree.
type simVolume struct {
	data store
	// bytes is the size, of which other files take otherBytes.
	bytes, otherBytes int64
	leastFree         int64
}

func (*simVolume) SetUser(nodeapi.Host)            {}
func (*simVolume) SkippedUpkeep() (string, string) { return "", "" }
func (*simVolume) ExpectCommits()                  {}

func (v *simVolume) Space() disk.Space {
	space := disk.Space{Total: v.bytes}
	for key, value := range v.data {
		space.Used += int64(len(key) + len(value))
	}
	space.Free = v.bytes - v.otherBytes - space.Used
	v.leastFree = min(v.leastFree, space.Free)
	return space
}

// measuredDisk is a batchDisk on a simVolume.
type measuredDisk struct {
	batchDisk
	private.Part[disk.Files]
}

func (d batchDisk) onVolume() Store {
	if d.volume == nil {
		return d
	}
	return &measuredDisk{d, private.New[disk.Files](d.volume)}
}

const (
	smallVolume = 1 << 20
	largeVolume = 8 << 20
)

var bulkyValue = strings.Repeat("x", 8<<10)

// giveVolume sets the size of a member's disk, for its next start.
func (d *deployment) giveVolume(id string, bytes int64) {
	if d.disks[id] == nil {
		d.disks[id] = &simDisk{store: store{}, notes: store{}}
	}
	d.disks[id].volume = &simVolume{data: d.disks[id].store, bytes: bytes, leastFree: math.MaxInt64}
}

// moveToVolumes restarts the members on volumes of some sizes. At the end of the test, none may have been almost without space.
func (d *deployment) moveToVolumes(sizes ...int64) {
	for i, n := range d.hosts {
		d.giveVolume(n.ID(), sizes[i])
	}
	d.roll()
	d.t.Cleanup(func() {
		for id, disk := range d.disks {
			if v := disk.volume; v != nil && v.leastFree < v.bytes/8 {
				d.t.Errorf("%s has had only %d of %d bytes free", id, v.leastFree, v.bytes)
			}
		}
	})
}

func deployMapOnVolumes(t *testing.T, sizes ...int64) *mapCluster {
	c := deployMap(t, len(sizes), batched)
	c.moveToVolumes(sizes...)
	return c
}

func bulkyKey(i int) string { return fmt.Sprint("bulky", i) }

// putBulky writes keys through all members, many at once, and returns the error for each.
func (c *mapCluster) putBulky(keys, atOnce int, ttl time.Duration) []error {
	results, next, running := make([]error, keys), 0, atOnce
	for i := range atOnce {
		n := c.running()[i%len(c.running())]
		n.Go(func() {
			for next < keys {
				key := next
				next++
				results[key] = c.maps[n.ID()].Put(c.ctx, bulkyKey(key), &word{Value: bulkyValue}, ttl)
			}
			running--
		})
	}
	c.until(func() bool { return running == 0 })
	return results
}

func (c *mapCluster) wantRefusal(err error) {
	c.t.Helper()
	if !errors.Is(err, hearsay.ErrNotCalled) || !strings.Contains(err.Error(), "is full") {
		c.t.Fatalf("%v: got %v, want a refusal\n%s", c.Now(), err, c.describe())
	}
}

func (d *deployment) isOnStandby(n *sim.Node) bool {
	return d.services[n.ID()].topology.Load().standby.isOut()
}

func (d *deployment) expectNoFindings() {
	d.t.Helper()
	for _, n := range d.running() {
		if findings, err := n.Findings(); len(findings) > 0 || err != nil {
			d.t.Errorf("%v: %v has the findings %v, %v", d.Now(), n, findings, err)
		}
	}
}

func TestFullMapRefusesOnlyGrowthAndResumes(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, atOnce := range []int{1, 300} {
		c := deployMapOnVolumes(t, smallVolume, smallVolume, smallVolume)
		c.check(c.put("kept", "value", 0))
		c.Always("no member leaves", func() error {
			if slices.ContainsFunc(c.hosts, c.isOnStandby) {
				return errors.New("one is on standby")
			}
			return nil
		})
		for i, err := range c.putBulky(300, atOnce, 2*time.Minute) {
			if err == nil {
				c.want(bulkyKey(i), bulkyValue)
			} else {
				c.wantRefusal(err)
				c.want(bulkyKey(i), absent)
			}
		}
		began := c.Now()
		c.wantRefusal(c.put("new", "value", 0))
		c.wantRefusal(c.update(appendWord, "kept"))
		if took := c.Now() - began; took > 100*time.Millisecond {
			t.Errorf("two refusals have taken %v", took)
		}
		c.wantCreate("kept", "other", 0, false)
		c.check(c.put("kept", "less", 0))
		c.roll()
		c.expectFinding(kindDiskFull, "writes that add data are refused")
		c.want("kept", "less")
		c.check(c.remove("kept"))
		c.run(2 * time.Minute)
		c.check(c.put("new", bulkyValue, 0))
		c.expectNoFindings()
	}
}

func TestFindingPrecedesTheRefusalAndOtherFilesCount(t *testing.T) {
	c := deployMapOnVolumes(t, smallVolume, smallVolume, smallVolume)
	takeSpace := func(bytes int64) {
		forAll(c.hosts, func(n *sim.Node) { c.disks[n.ID()].volume.otherBytes = bytes })
		c.run(5 * time.Second)
	}
	takeSpace(smallVolume * 6 / 10)
	c.expectFinding(kindDiskLow, "has room for only")
	c.check(c.put("a", "value", 0))
	takeSpace(smallVolume * 8 / 10)
	c.wantRefusal(c.put("b", "value", 0))
	takeSpace(0)
	c.check(c.put("b", "value", 0))
	c.expectNoFindings()
}

func TestSmallVolumeDoesNotStopTheOthersAndReturns(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, members := range []int{3, 5} {
		c := deployMapOnVolumes(t, append([]int64{smallVolume}, slices.Repeat([]int64{largeVolume}, members-1)...)...)
		small := c.hosts[0]
		c.check(errors.Join(c.putBulky(400, 20, 2*time.Minute)...))
		c.run(time.Minute)
		if found := c.finding(small, kindDiskFull); !strings.Contains(found, "has left its shards") {
			t.Errorf("the finding is %q", found)
		}
		c.in(small, func() { c.check(c.maps[small.ID()].Put(c.ctx, "kept", &word{Value: "value"}, 0)) })
		c.run(90 * time.Second)
		c.settle()
		if c.isOnStandby(small) || len(c.disks[small.ID()].store) > 1 {
			t.Errorf("the member has not returned, or keeps %d keys", len(c.disks[small.ID()].store))
		}
		c.want("kept", "value")
		c.expectNoFindings()
	}
}

// After a start of all, the small member gets the leases of shards whose data it lacks. If the others are full too, it cannot leave.
func TestStaleLeaseholderLeavesSpaceAndYieldsItsShards(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, others := range []int64{largeVolume, 4 * smallVolume} {
		c := deployMapOnVolumes(t, smallVolume, others, others)
		results := c.putBulky(400, 20, 0)
		for range 2 {
			c.run(10 * time.Second)
			forAll(c.hosts, (*sim.Node).Restart)
			c.run(30 * time.Second)
			for i, err := range results {
				if err == nil {
					c.want(bulkyKey(i), bulkyValue)
				}
			}
		}
	}
}

func TestTwoSmallVolumesOfThreeStopTheGrowth(t *testing.T) {
	c := deployMapOnVolumes(t, smallVolume, smallVolume, largeVolume)
	results := c.putBulky(200, 20, 0)
	c.wantRefusal(results[len(results)-1])
	c.want(bulkyKey(0), bulkyValue)
	c.check(c.remove(bulkyKey(0)))
}

func TestReplicaThatCatchesUpLeavesSpace(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := deployMapOnVolumes(t, largeVolume, largeVolume, largeVolume)
	c.check(errors.Join(c.putBulky(200, 20, 0)...))
	c.giveVolume("new", smallVolume)
	added := c.Add("new")
	c.hosts = append(c.hosts, added)
	c.run(2 * time.Minute)
	if err := hearsay.Ready(added); err == nil || !strings.Contains(err.Error(), "cannot store") {
		t.Errorf("the readiness is %v", err)
	}
	c.check(c.put("k", bulkyValue, 0))
	c.disks["new"].volume.otherBytes = -largeVolume // an enlargement that keeps the reserve
	c.until(func() bool { return hearsay.Ready(added) == nil })
}

func TestHandlerCannotFillADisk(t *testing.T) {
	d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3}, batched)
	d.moveToVolumes(smallVolume, smallVolume, smallVolume)
	if stored := d.each(http.MethodPut, d.hosts[0], 200, bulkyValue); stored == 0 || stored == 200 {
		t.Errorf("%d writes have succeeded", stored)
	}
	d.expect(http.MethodPost, d.hosts[0], "k0", "more", http.StatusGatewayTimeout, "is full")
	d.expectValue(d.hosts[1], "k0", bulkyValue)
	d.must(http.MethodDelete, d.hosts[0], "k0", "")
}
