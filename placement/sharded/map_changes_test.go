package sharded

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// feedReader is a loop over the changes of the client's map.
type feedReader struct {
	c *mapCluster
	// lines has what the loop has got since the last want.
	lines []string
	// isStalled keeps the loop from going on.
	isStalled bool
	stop      context.CancelFunc
	hasEnded  bool
}

func (c *mapCluster) follow(prefix string) *feedReader {
	ctx, cancel := context.WithCancel(c.ctx)
	r := &feedReader{c: c, stop: cancel}
	c.client.Go(func() {
		for change, err := range c.words.Changes(ctx, prefix) {
			switch {
			case err != nil:
				r.lines = append(r.lines, "error")
			case change.Complete:
				r.lines = append(r.lines, "complete")
			case change.Removed:
				r.lines = append(r.lines, "-"+change.Key)
			default:
				r.lines = append(r.lines, fmt.Sprintf("%.10s=%.10s", change.Key, change.Value.Value))
			}
			for r.isStalled {
				sleep(c.client, time.Second)
			}
		}
		r.hasEnded = true
	})
	return r
}

// want compares the lines that arrive within a time, in any order.
func (r *feedReader) want(within time.Duration, lines ...string) {
	r.c.t.Helper()
	r.c.run(within)
	if !slices.Equal(slices.Sorted(slices.Values(r.lines)), slices.Sorted(slices.Values(lines))) {
		r.c.t.Errorf("%v: the loop has got %q, want %q", r.c.Now(), r.lines, lines)
	}
	r.lines = nil
}

func TestChangesYieldPresentKeysAndThenEachChangeAtOnce(t *testing.T) {
	c := deployMapOfShards(t, 3, batched, defaultMapShards)
	c.check(errors.Join(c.put("a/1", "one", 0), c.put("a/2", "two", 0), c.put("a/3", "gone", 0), c.remove("a/3"), c.put("b", "other", 0)))
	r := c.follow("a/")
	if c.run(time.Second); slices.Index(r.lines, "complete") != 2 {
		t.Errorf("the loop begins with %q", r.lines)
	}
	r.want(time.Minute, "a/1=one", "a/2=two", "complete")
	for _, key := range numberedKeys(20) {
		c.check(c.put("a/"+key, "v", 0))
		r.want(mapRoundTrip, "a/"+key+"=v")
		c.run(time.Second)
	}
	c.check(errors.Join(c.remove("a/1"), c.remove("a/never"), c.put("b", "again", 0), c.put("a/2", "brief", 10*time.Second)))
	r.want(9*time.Second, "-a/1", "a/2=brief")
	r.want(3*time.Second, "-a/2")

	before := callsOf(c.words.s, pollMethod)
	if r.want(time.Minute); callsOf(c.words.s, pollMethod)-before > 4*13 {
		t.Errorf("an idle feed has made %d calls in a minute", callsOf(c.words.s, pollMethod)-before)
	}
	r.stop()
	if r.want(time.Second); !r.hasEnded {
		t.Error("the loop outlasts its context")
	}
}

func TestStalledFeedGetsRemovalsWhoseTombstonesAreGone(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	c.check(c.try(func() error { return c.words.PutMany(c.ctx, wordsFor(numberedKeys(3)), 0) }))
	r := c.follow("")
	r.want(time.Second, "k0=k0", "k1=k1", "k2=k2", "complete")
	r.isStalled = true
	c.check(c.put("k1", "stalls", 0))
	c.run(2 * maxPollWait) // the open polls end
	c.check(errors.Join(c.remove("k0"), c.put("k2", "skipped", 0), c.put("k2", "last", 0)))
	r.want(5*time.Minute, "k1=stalls")
	if c.services[c.words.Shards().Owner([]byte("k0"))].shardOf("k0").Has("k0") {
		t.Fatal("the tombstone is still there")
	}
	r.isStalled = false
	r.want(2*time.Second, "-k0", "k2=last")
}

func TestFeedHasNoGapInAFailoverOrAfterAnOutage(t *testing.T) {
	c := deployMap(t, 4, inMemory)
	c.check(errors.Join(c.put("kept", "v", 0), c.put("k", "first", 0)))
	r := c.follow("")
	r.want(time.Second, "kept=v", "k=first", "complete")
	c.Node(c.words.Shards().Owner([]byte("k"))).CrashFor(20 * time.Second)
	c.check(c.remove("k"))
	r.want(time.Minute, "-k")

	c.client.CutOff(time.Minute)
	c.in(c.hosts[0], func() { c.check(c.maps[c.hosts[0].ID()].Put(c.ctx, "k", &word{Value: "unseen"}, 0)) })
	r.want(50*time.Second, "error")
	r.want(time.Minute, "k=unseen", "complete")
	c.check(c.put("k", "last", 0))
	r.want(time.Second, "k=last")
}

func TestFeedCarriesTheLargestValuesAndManyChanges(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := deployMapOfShards(t, 3, inMemory, 512)
	r := c.follow("")
	r.want(time.Second, "complete")
	values, want := wordsFor(numberedKeys(4000)), []string(nil)
	for _, letter := range strings.Split("abcd", "") {
		values[strings.Repeat(letter, maxMapKeyBytes)] = &word{Value: strings.Repeat(letter, maxMapValueBytes-4)}
	}
	for key, value := range values {
		want = append(want, fmt.Sprintf("%.10s=%.10s", key, value.Value))
	}
	c.check(c.try(func() error { return c.words.PutMany(c.ctx, values, 0) }))
	r.want(5*time.Second, want...)
	c.follow("").want(5*time.Second, append(want, "complete")...)
}

func TestOpenFeedsDelayNoLeave(t *testing.T) {
	c := deployMap(t, 4, inMemory)
	n, m := c.hosts[0], c.maps[c.hosts[0].ID()]
	c.follow("")
	n.Go(func() {
		for range m.Changes(c.ctx, "") {
			continue
		}
	})
	c.in(n, func() { c.check(n.Drain(c.ctx)) })
	c.run(time.Second)
	began := c.Now()
	n.Leave()
	if c.until(func() bool { return !n.Running() }); c.Now()-began > 2*time.Second {
		t.Errorf("the leave takes %v", c.Now()-began)
	}
}

func TestWaitingFeedsHoldUpNoRequest(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	for range 300 {
		c.follow("other")
	}
	c.run(time.Second)
	for _, key := range numberedKeys(10) {
		began := c.Now()
		if c.check(c.put(key, "v", 0)); c.Now()-began > 100*time.Millisecond {
			t.Errorf("a put takes %v", c.Now()-began)
		}
	}
}
