package sharded

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
	"github.com/hearsay-gossip/hearsay/sim"
)

// rollout is a deployment of a Map whose processes differ.
type rollout struct {
	*deployment
	maps map[*sim.Node]*wordMap
	// config, delay and loadTime are for the next processes. delay is the time from the start of the node to that of its parts,
	// and loadTime that for which a plain disk writes a value.
	config          Config
	delay, loadTime time.Duration
}

const (
	gracePeriod = 25 * time.Second
	// promptly is enough for a start or a stop that waits for nothing in vain.
	promptly = 8 * time.Second
)

// newRollout returns members that have the keys of expectKeys.
func newRollout(t *testing.T, nodes int, kind storeKind) *rollout {
	t.Helper()
	r := &rollout{maps: map[*sim.Node]*wordMap{}, config: Config{Placement: placement.Config{Shards: 4}}}
	r.deployment = newDeployment(t, kind, setup{})
	r.start(nodes, testenv.Seed(1))
	return r
}

func (r *rollout) start(nodes int, seed uint64) {
	r.t.Helper()
	var err error
	r.Cluster, err = sim.New(sim.Options{
		Nodes: nodes, SeedNodes: nodes, Seed: seed, Main: r.main,
		Config: func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} },
	})
	r.check(err)
	r.t.Cleanup(r.Close)
	r.hosts = slices.Clone(r.Nodes())
	r.run(12 * time.Second)
	r.putKeys(r.hosts[0])
}

func (r *rollout) main(n *sim.Node) error {
	config, loadTime := r.config, r.loadTime
	delete(r.maps, n)
	n.After(r.delay, func() {
		_, data, err := r.prepare(n, &config)
		r.check(err)
		if loadTime > 0 {
			data = sluggishDisk{r.disks[n.ID()], n, loadTime}
		}
		r.maps[n], err = StartMap[word](n, config, data)
		r.check(err)
	})
	return nil
}

type sluggishDisk struct {
	*simDisk
	node     *sim.Node
	loadTime time.Duration
}

func (d sluggishDisk) Load(key string, saved []byte) error {
	sleep(d.node, d.loadTime)
	return d.simDisk.Load(key, saved)
}

func (r *rollout) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rollout) putKeys(n *sim.Node) {
	r.t.Helper()
	for i := range deployedKeys {
		var err error
		r.in(n, func() { err = r.maps[n].Put(context.Background(), fmt.Sprint("k", i), &word{}, 0) })
		r.check(err)
	}
}

func (r *rollout) get(n *sim.Node, key int) (err error) {
	r.in(n, func() { _, err = r.maps[n].Get(context.Background(), fmt.Sprint("k", key)) })
	return err
}

func (r *rollout) expectKeys(n *sim.Node) {
	r.t.Helper()
	for i := range deployedKeys {
		r.check(r.get(n, i))
	}
}

// join adds members, and returns as soon as they have joined.
func (r *rollout) join(ids ...string) (added []*sim.Node) {
	for _, id := range ids {
		added = append(added, r.Add(id))
	}
	for _, n := range added {
		r.until(n.Joined)
	}
	return added
}

// stopWithin stops members at once, and fails the test if that takes too long.
func (r *rollout) stopWithin(limit time.Duration, nodes ...*sim.Node) error {
	r.t.Helper()
	var results []error
	for _, n := range nodes {
		n.Go(func() {
			ctx := n.Context(gracePeriod)
			err := errors.Join(n.Drain(ctx), n.LeaveAndWait(ctx))
			results = append(results, err)
		})
	}
	r.check(r.Until(func() bool { return len(results) == len(nodes) }, limit))
	return errors.Join(results...)
}

func (r *rollout) readyWithin(limit time.Duration, n *sim.Node) {
	r.t.Helper()
	for end := r.Now() + limit; r.maps[n] == nil || hearsay.Ready(n) != nil; r.run(10 * time.Millisecond) {
		if r.Now() > end {
			r.t.Fatalf("%v is not ready after %v: %v", n, limit, hearsay.Ready(n))
		}
	}
}

// replaceWith stops the last of three members, and adds one.
func (r *rollout) replaceWith(id string) *sim.Node {
	r.check(r.stopWithin(promptly, r.hosts[2]))
	return r.Add(id)
}

func TestStopWaitsForMembersThatHaveOnlyJoined(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, kind := range []storeKind{inMemory, batched} {
		for _, delay := range []time.Duration{0, 12 * time.Second} {
			t.Run(fmt.Sprint(kind, "/", delay), func(t *testing.T) {
				r := newRollout(t, 3, kind)
				r.delay = delay
				green := r.join("p0", "p1", "p2")
				r.check(r.stopWithin(gracePeriod, r.hosts...))
				r.readyWithin(delay+promptly, green[0])
				r.expectKeys(green[0])
			})
		}
	}
}

func TestStopGivesUpOnANewcomerInTime(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, plain)
	r.delay = time.Hour
	r.join("worker")
	r.check(r.stopWithin(promptly, r.hosts[0])) // the others can do without it
	r.check(r.stopWithin(gracePeriod-2*time.Second, r.hosts[1]))
	r.delay = 0
	forAll(r.hosts[:2], (*sim.Node).Start)
	r.run(time.Minute)
	r.check(r.stopWithin(promptly, r.hosts...))
}

func TestStopFailsIfItsSuccessorsAreUnfinished(t *testing.T) {
	r := newRollout(t, 3, plain)
	r.delay = time.Hour
	for _, n := range r.join("p0", "p1") {
		_, err := inside.AdvertiseLoading(n, "") // as while it reads a large Store
		r.check(err)
	}
	err := r.stopWithin(gracePeriod+time.Second, r.hosts...)
	if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "p0, p1 has not finished its start") {
		t.Errorf("the stop returns %v", err)
	}
}

// The copy takes longer than the patience with one that makes no progress.
func TestReadyMemberHasItsReplicas(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, plain)
	r.loadTime = 3 * time.Second
	n := r.replaceWith("p0")
	r.readyWithin(2*time.Minute, n)
	if has := len(r.disks["p0"].store); has != deployedKeys {
		t.Errorf("the member is ready with %d of %d keys", has, deployedKeys)
	}
}

func TestReadinessDoesNotWaitForAStuckCopy(t *testing.T) {
	r := newRollout(t, 3, plain)
	r.disks["p0"] = &simDisk{store: store{}, notes: store{}, unwritable: "k0"}
	writer := r.hosts[0]
	writer.Go(func() {
		for i := 0; writer.Running(); i++ {
			_ = r.maps[writer].Put(context.Background(), fmt.Sprint("fresh", i), &word{}, 0) // these are no progress
			sleep(writer, 200*time.Millisecond)
		}
	})
	r.readyWithin(20*time.Second+promptly, r.replaceWith("p0"))
}

func TestReadinessDoesNotWaitForMembersThatLackTheMap(t *testing.T) {
	r := newRollout(t, 3, plain)
	r.config.Placement.Name = "added"
	r.readyWithin(promptly, r.Add("p0"))
}

func TestMemberThatCannotTakeTheDataStopsARollout(t *testing.T) {
	r := newRollout(t, 3, plain)
	r.config.Placement.Shards++
	n := r.Add("p0")
	r.run(time.Minute)
	if err := hearsay.Ready(n); err == nil || !strings.Contains(err.Error(), "set Shards to 4") {
		t.Errorf("Ready returns %v", err)
	}
}

func TestCopiesChangeInARollingRestart(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 4, batched)
	for _, r.config.Placement.Copies = range []int{4, 1} {
		for _, n := range r.hosts {
			r.check(r.stopWithin(promptly, n))
			n.Start()
			r.readyWithin(promptly, n)
			var err error
			r.in(n, func() { err = r.maps[n].Shards().WaitSettled(n.Context(promptly)) })
			r.check(err)
		}
	}
	r.expectKeys(r.hosts[0])
}

func TestServiceInMemoryStartsAgainAfterACleanStop(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, together := range []int{1, 3} {
		r := newRollout(t, 3, inMemory)
		n := r.hosts[0]
		for batch := range slices.Chunk(r.hosts, together) {
			r.check(r.stopWithin(promptly, batch...))
		}
		forAll(r.hosts, (*sim.Node).Start)
		r.run(promptly)
		r.putKeys(n)
		r.run(time.Second)
		if !slices.ContainsFunc(r.hosts, func(n *sim.Node) bool { return r.finding(n, kindBeganWithout) != "" }) {
			t.Error("no member reports the loss")
		}
		r.expectWaitAfterCrashOfAll()
	}
}

func TestMapMovesToDiskAfterACleanStop(t *testing.T) {
	r := newRollout(t, 3, inMemory)
	r.check(r.stopWithin(promptly, r.hosts...))
	r.kind = plain
	clear(r.disks)
	forAll(r.hosts, (*sim.Node).Start)
	r.run(promptly)
	r.putKeys(r.hosts[0])
}

func TestStopsInAFastRollingRestartAreQuick(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, batched)
	for _, n := range slices.Repeat(r.hosts, 6) {
		r.check(r.stopWithin(timing{}.dismissalLag(), n))
		n.Start()
		r.readyWithin(promptly, n)
	}
}

func (r *rollout) expectWaitAfterCrashOfAll() {
	r.t.Helper()
	forAll(r.hosts, (*sim.Node).Restart)
	r.run(promptly)
	for key := range 6 {
		if err := r.get(r.hosts[0], key); err == nil || !strings.Contains(err.Error(), "waits for the data") {
			r.t.Fatalf("after a crash of all, a read returns %v", err)
		}
	}
}

// A member takes itself for the last one if all others are unhealthy just when it stops. They can go on all the same.
func TestDataIsAwaitedAgainAfterAMistakenDiscard(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRollout(t, 3, inMemory)
	stopping := r.maps[r.hosts[2]].s
	for _, sh := range stopping.all {
		stopping.placement.Locks().DiscardOnLeave(sh.epoch.fence)
	}
	r.check(r.stopWithin(promptly, r.hosts[2]))
	r.run(promptly)
	r.expectKeys(r.hosts[0])
	r.expectWaitAfterCrashOfAll()
}

func TestShardsBelowCopiesAreReported(t *testing.T) {
	r := newRollout(t, 3, plain)
	isReported := func() bool { return r.finding(r.hosts[0], "shard_below_copies") != "" }
	r.check(r.stopWithin(promptly, r.hosts[2]))
	r.run(time.Minute)
	if isReported() {
		t.Error("an ordinary restart is reported")
	}
	r.run(40 * time.Second)
	if !isReported() {
		t.Error("the missing replicas are not reported")
	}
	r.hosts[2].Start()
	r.run(promptly)
	if isReported() {
		t.Error("the finding stays")
	}
}
