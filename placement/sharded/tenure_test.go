package sharded

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// slowStore takes some time for each Load.
type slowStore struct {
	store
	n     *sim.Node
	delay *time.Duration
}

func (s slowStore) Load(key string, saved []byte) error {
	if *s.delay > 0 {
		sleep(s.n, *s.delay)
	}
	return s.store.Load(key, saved)
}

func withDelay(delay *time.Duration) func(*sim.Node, store) Store {
	return func(n *sim.Node, data store) Store { return slowStore{data, n, delay} }
}

// The data takes 80 s, and the old holder serves all that time.
func TestSlowHandoverLosesNothing(t *testing.T) {
	const keys = 800
	var delay time.Duration
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 1, shards: 1, wrap: withDelay(&delay)})
	nodes := c.roles("log")
	c.each(http.MethodPut, nodes[0], keys, "v")
	c.must(http.MethodPut, nodes[0], "log", "ab")
	delay = 100 * time.Millisecond
	var err error
	isDrained, want := false, "ab"
	nodes[0].Go(func() { err = nodes[0].Drain(context.Background()); isDrained = true })
	for begin := c.Now(); !isDrained; c.run(3 * time.Second) {
		sent := c.Now()
		c.must(http.MethodPost, nodes[1], "log", "c")
		if want += "c"; c.Now()-sent > 2*time.Second || c.Now()-begin > 3*keys*delay {
			t.Fatalf("%v after the begin of the handover, a change has taken %v", c.Now()-begin, c.Now()-sent)
		}
	}
	nodes[0].Crash()
	c.expectValue(nodes[1], "log", want)
	if found := len(c.stores[nodes[1].ID()]); err != nil || found != keys+1 || len(c.begun) > 0 {
		t.Errorf("Drain: %v; %d keys; begun without data: %v", err, found, c.begun)
	}
}

// The large key takes longer than Timeout, and fresh changes are always waiting.
func TestLargeKeyMovesBesideChanges(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 1, shards: 1, link: sim.Link{Latency: 100 * time.Millisecond}, configure: func(config *Config) {
		config.Timeout = 3 * time.Second
	}})
	nodes := c.roles("a")
	c.must(http.MethodPut, nodes[0], "a", "x")
	c.must(http.MethodPut, nodes[0], "large", strings.Repeat("x", 4<<20))
	isDrained, running := false, 4
	for i := range running {
		c.client.Go(func() {
			for sleep(c.client, time.Duration(i)*50*time.Millisecond); !isDrained; {
				if status, body, _ := c.send(http.MethodPost, nodes[0].ID(), "a", "x"); status != http.StatusOK {
					t.Errorf("%v: %d %s", c.Now(), status, body)
				}
			}
			running--
		})
	}
	c.run(time.Second)
	if err := c.drain(nodes[0], time.Minute); err != nil || len(c.stores[nodes[1].ID()]["large"]) != 4<<20 {
		t.Errorf("the large key has not moved: %v", err)
	}
	isDrained = true
	c.until(func() bool { return running == 0 })
}

// The shard moves after the time of Handover, but its new leaseholder serves only with the data.
func TestExplicitHandoverLosesNothing(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, isCache := range []bool{false, true} {
		var delay time.Duration
		c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 1, shards: 1, wrap: withDelay(&delay), configure: func(config *Config) {
			config.Placement.Handover = 5 * time.Second
			config.Cache = isCache
		}})
		nodes := c.roles("log")
		c.each(http.MethodPut, nodes[0], 3000, "v")
		c.must(http.MethodPut, nodes[0], "log", "ab")
		delay = 10 * time.Millisecond
		nodes[0].Go(func() { _ = nodes[0].Drain(context.Background()) })
		c.run(10 * time.Second)
		if !c.services[nodes[1].ID()].shards.HoldsShard(0) || len(c.begun) > 0 {
			t.Errorf("Cache %v: twice the time of Handover later, %v does not hold, or has begun %v", isCache, nodes[1], c.begun)
		}
		c.expect(http.MethodGet, nodes[1], "log", "", http.StatusServiceUnavailable, "is still getting the data")
		c.run(time.Minute)
		c.expectValue(nodes[1], "log", "ab")
	}
}

func TestRefusedRequestKeepsTheKeyOfAMemberThatIsAway(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 1, shards: 1})
	nodes, keys := c.roles("a"), []string{"a", "b", "c"}
	for _, key := range keys {
		c.must(http.MethodPut, nodes[0], key, "precious")
	}
	nodes[0].Pause(time.Minute)
	c.run(15 * time.Second)
	c.expect(http.MethodPatch, nodes[1], "a", "", http.StatusServiceUnavailable, "waits for the data")
	next := c.member("b", true)
	c.in(next, func() {
		if err := c.services[next.ID()].Do(context.Background(), "b", func(uint64) { t.Error("Do has run") }); err == nil {
			t.Error("Do returns nil")
		}
	})
	c.expect(http.MethodDelete, nodes[1], "c", "", http.StatusServiceUnavailable, "waits for the data")
	c.run(time.Minute)
	for _, key := range keys {
		c.expectValue(nodes[1], key, "precious")
	}
}

// A shard that has begun without the data of a member does not take that back, which would undo its deletions.
func TestCacheDropsTheKeysOfAMemberThatReturns(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 1, shards: 1, configure: asCache})
	nodes := c.roles("a")
	for _, key := range []string{"a", "b", "c"} {
		c.must(http.MethodPut, nodes[0], key, "old")
	}
	nodes[0].Pause(30 * time.Second)
	c.run(15 * time.Second)
	c.must(http.MethodPut, nodes[1], "b", "new")
	c.must(http.MethodDelete, nodes[1], "c", "")
	c.run(time.Minute)
	c.expect(http.MethodGet, nodes[0], "a", "", http.StatusNotFound, "")
	c.expectValue(nodes[0], "b", "new")
	c.expect(http.MethodGet, nodes[0], "c", "", http.StatusNotFound, "")
}

// forLosses runs a test after all owners of the key "a" have gone. end brings them back with their data, or is nil.
func forLosses(t *testing.T, configure func(*Config), test func(c *cluster, owners []*sim.Node, other *sim.Node, end func())) {
	for copies := 1; copies <= 2; copies++ {
		for _, fault := range []string{"crash", "restart", "split"} {
			t.Run(fmt.Sprint(fault, " of ", copies), func(t *testing.T) {
				c := simulate(t, setup{seed: testenv.Seed(1), nodes: 5, copies: copies, shards: 1, configure: configure})
				nodes := c.roles("a")
				c.must(http.MethodPut, nodes[0], "a", "ab")
				var end func()
				for _, n := range nodes[:copies] {
					switch fault {
					case "crash":
						n.Crash()
					case "restart":
						n.Restart()
					default:
						c.Split(nodes[:copies])
						end = c.Heal
					}
				}
				c.run(30 * time.Second)
				test(c, nodes[:copies], nodes[4], end)
			})
		}
	}
}

func TestBeginningWithoutDataIsReported(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	forLosses(t, asCache, func(c *cluster, owners []*sim.Node, other *sim.Node, _ func()) {
		c.expect(http.MethodGet, other, "a", "", http.StatusNotFound, "")
		if log := c.log.String(); !slices.Equal(c.begun, []int{0}) || !strings.Contains(log, "without their data") || !strings.Contains(log, "shards=0") {
			c.t.Errorf("OnMissingData has named %v, and the log is %s", c.begun, log)
		}
		if !slices.ContainsFunc(c.Nodes(), func(n *sim.Node) bool {
			return n.Running() && strings.Contains(c.finding(n, kindBeganWithout), "shards 0") && c.services[n.ID()].reporter.beginnings == 1
		}) {
			c.t.Error("no member has the finding and the counter")
		}
	})
}

// The quorum has recorded the beginning, and its leaseholder crashes before it has heard of that.
func TestBeginningIsReportedDespiteACrash(t *testing.T) {
	sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
		c := simulate(t, setup{seed: seed, nodes: 7, copies: 2, shards: 1, configure: asCache})
		nodes := c.roles("a")
		c.must(http.MethodPut, nodes[0], "a", "ab")
		forAll(nodes[:2], (*sim.Node).Crash)
		var beginner *sim.Node
		c.until(func() bool {
			for _, n := range nodes[2:] {
				if t := c.services[n.ID()].all[0].tenure; t != nil && t.set.state == epochRecording {
					beginner = n
				}
			}
			return beginner != nil
		})
		c.Cut(c.client, beginner) // the client is the only voter
		c.run(100 * time.Millisecond)
		if len(c.begun) > 0 {
			t.Fatal("the crash comes too late")
		}
		beginner.Crash()
		c.run(time.Minute)
		if !slices.Equal(c.begun, []int{0}) {
			t.Errorf("OnMissingData has named %v", c.begun)
		}
	})
}

// Each link of the leaseholder fails for replication, and then its host does.
func TestLeaseholderInMemoryConfirmsNothingAloneWhileItsFollowersRun(t *testing.T) {
	var delay time.Duration
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 3, shards: 1, wrap: withDelay(&delay)})
	nodes := c.roles("a")
	c.must(http.MethodPut, nodes[0], "a", "old")
	delay = 15 * time.Second
	if status, _ := c.do(http.MethodPut, nodes[0], "a", "new"); status == http.StatusOK {
		t.Error("a write is confirmed that no follower has")
	}
	nodes[0].Crash()
	delay = 0
	c.run(time.Minute)
	c.must(http.MethodGet, nodes[1], "a", "")
}

func TestWaitForMissingDataEndsWithTheDataOrTheCommand(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	forLosses(t, nil, func(c *cluster, _ []*sim.Node, other *sim.Node, end func()) {
		c.run(10 * time.Minute)
		const command = "If the service is only a cache, set Config.Cache. To continue without the data, run: hearsay replicas accept-loss ''"
		c.expect(http.MethodPost, other, "a", "c", http.StatusServiceUnavailable, command)
		holder := c.Node(c.services[other.ID()].shards.Owner([]byte("a")))
		if f := c.finding(holder, kindDataMissing); !strings.Contains(f, command) || !strings.Contains(c.log.String(), command) || len(c.begun) > 0 {
			c.t.Errorf("the finding is %q, and the shards %v have begun", f, c.begun)
		}
		if end != nil {
			end()
			c.until(c.isSettled)
			c.expectValue(other, "a", "ab")
			return
		}
		_, _ = c.client.CallAll(c.client.Context(time.Second), "sharded/begin", nil) // the client lacks the method
		c.expect(http.MethodGet, other, "a", "", http.StatusNotFound, "")
		if c.run(time.Second); len(c.begun) != 1 || c.finding(holder, kindDataMissing) != "" {
			c.t.Errorf("after the command, the shards %v have begun, with the finding %q", c.begun, c.finding(holder, kindDataMissing))
		}
	})
}

func TestWaitForMissingDataOutlastsARollingRestart(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 1, shards: 1})
	nodes := c.roles("a")
	c.must(http.MethodPut, nodes[0], "a", "x")
	for _, n := range nodes {
		n.CrashFor(10 * time.Second)
		c.run(30 * time.Second)
	}
	c.expect(http.MethodGet, nodes[0], "a", "", http.StatusServiceUnavailable, "waits for the data")
}

// The copy that returns has missed a change, which was confirmed by two members that are gone.
func TestStaleCopyIsNotTakenForComplete(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 6, copies: 2, shards: 1})
	stale := c.roles("a")[1]
	c.must(http.MethodPut, stale, "a", "old")
	stale.Pause(30 * time.Second)
	c.run(20 * time.Second)
	owners := c.roles("a")[:2]
	c.must(http.MethodPut, owners[0], "a", "new")
	c.Split(owners)
	c.run(time.Minute)
	c.expect(http.MethodGet, stale, "a", "", http.StatusServiceUnavailable, "waits for the data")
	c.Heal()
	c.until(c.isSettled)
	c.expectValue(stale, "a", "new")
}

// Single faults with enough copies, and faults after which no other member has held the shard, raise no alarm.
func TestNoAlarmWithoutALoss(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
		c := simulate(t, setup{seed: seed, nodes: 4, copies: 2, link: wideLink})
		c.each(http.MethodPut, c.Nodes()[0], 50, "v")
		for i, fault := range []fault{(*sim.Node).Pause, (*sim.Node).CrashFor, (*sim.Node).CutOff, (*sim.Node).Sleep} {
			fault(c.Nodes()[i], time.Duration(c.Rand().Int64N(int64(15*time.Second))))
			c.run(15 * time.Second)
			c.until(c.isSettled)
		}
		for _, n := range c.Nodes() {
			n.Pause(time.Minute)
		}
		c.run(time.Minute)
		c.until(c.isSettled)
		if found := c.each(http.MethodGet, c.Nodes()[0], 50, ""); found != 50 {
			t.Errorf("%d of 50 keys are left", found)
		}
	})
}

// A member that is no owner crashes while the owners have a lapse.
func TestNoAlarmIfNobodyCanHaveServedTheShard(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for copies, paused := range map[int]int{1: 1, 2: 6} {
		c := simulate(t, setup{seed: testenv.Seed(1), nodes: 5, copies: copies})
		nodes := c.roles("a")
		c.must(http.MethodPut, nodes[0], "a", "x")
		for _, n := range append(nodes, c.client)[:paused] {
			n.Pause(20 * time.Second)
		}
		c.run(10 * time.Second)
		nodes[4].Crash()
		c.run(time.Minute)
		c.expectValue(nodes[1], "a", "x")
	}
}

// A change that was never confirmed is at two of three copies. Once it was read, it must outlive both.
func TestReadOfANewHolderOutlivesIt(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 5, copies: 3, shards: 1})
	nodes := c.roles("a")
	c.must(http.MethodPut, nodes[0], "a", "a")
	c.Cut(nodes[0], nodes[2])
	c.client.Go(func() { _, _, _ = c.send(http.MethodPost, nodes[0].ID(), "a", "b") })
	c.until(func() bool { return string(c.stores[nodes[1].ID()]["a"]) == "ab" })
	nodes[0].Crash()
	c.SetLink(nodes[1], nil, sim.Link{Latency: 50 * time.Millisecond})
	c.SetLink(nodes[1], c.client, sim.Link{})
	c.until(func() bool { return c.services[nodes[1].ID()].shards.HoldsShard(0) })
	c.expectValue(nodes[1], "a", "ab")
	nodes[1].Crash()
	c.run(10 * time.Second)
	c.expectValue(nodes[4], "a", "ab")
}

// A handler that is slower than all waits of the placement still gets its change confirmed when its shard moves.
func TestChangeIsFinishedBeforeItsShardMoves(t *testing.T) {
	forCopies(t, 1, func(t *testing.T, seed uint64, copies int) {
		c := simulate(t, setup{seed: seed, nodes: 3, copies: copies, shards: 1})
		nodes := c.roles("a")
		c.handled = func(n *sim.Node, _ *http.Request) {
			c.handled = nil
			n.Go(func() { _ = n.Drain(context.Background()) })
			sleep(n, 7*time.Second)
		}
		c.must(http.MethodPost, nodes[2], "a", "x")
		c.until(func() bool { return !c.services[nodes[0].ID()].all[0].hasReplica })
		c.expectValue(nodes[2], "a", "x")
	})
}

// The first attempt of a PUT was copied and read, and another change has followed.
func TestRepeatedPutDoesNotOverwriteALaterChange(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 4, copies: 2, shards: 1})
	nodes := c.roles("a")
	holder, first := nodes[0], nodes[2]
	c.handled = func(*sim.Node, *http.Request) { c.handled = nil; c.Cut(holder, first) } // the answer is lost
	status := 0
	c.client.Go(func() { status, _, _ = c.send(http.MethodPut, first.ID(), "a", "x") })
	c.run(100 * time.Millisecond)
	c.expectValue(holder, "a", "x")
	c.must(http.MethodPut, holder, "a", "y")
	holder.Crash()
	c.until(func() bool { return status != 0 })
	if c.expectValue(first, "a", "y"); status != http.StatusGatewayTimeout {
		t.Errorf("the repeated PUT has the status %d", status)
	}
}

// A change after a crash waits for the detection, but not for the 100 s that the new copy takes.
func TestChangesDoNotWaitForANewCopy(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	var delay time.Duration
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 2, shards: 1, wrap: withDelay(&delay)})
	nodes := c.roles("a")
	c.each(http.MethodPut, nodes[0], 1000, "v")
	delay = 100 * time.Millisecond
	nodes[1].Crash()
	c.run(15 * time.Second)
	c.must(http.MethodPost, nodes[0], "a", "x")
	if data := c.stores[nodes[2].ID()]; len(data) > 500 {
		t.Errorf("the change has waited until the new copy had %d keys", len(data))
	}
	c.until(c.isSettled)
	c.checkCopies()
	nodes[0].Crash()
	c.expectValue(nodes[2], "a", "x")
}

func TestStuckHandlerIsNamed(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 1, shards: 1})
	nodes := c.roles("a")
	c.handled = func(n *sim.Node, _ *http.Request) { sleep(n, time.Hour) }
	c.expect(http.MethodPost, nodes[1], "stuck", "x", http.StatusGatewayTimeout, "")
	c.expect(http.MethodPost, nodes[1], "a", "x", http.StatusServiceUnavailable, `the key "stuck"`)
	if f := c.finding(nodes[0], kindStuck); !strings.Contains(f, `"stuck"`) || !strings.Contains(f, "shard 0") {
		t.Errorf("the finding is %q", f)
	}
	if err := c.drain(nodes[0], 5*time.Second); err == nil || !strings.Contains(err.Error(), `"stuck"`) {
		t.Errorf("Drain: %v", err)
	}
}
