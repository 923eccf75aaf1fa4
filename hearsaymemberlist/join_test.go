package hearsaymemberlist

import (
	"strings"
	"sync"
	"testing"
	"time"
)

// In the mode Alone, such a node can name no member. A program that believed in the Join would stay alone.
func TestJoinThroughALeavingNodeFails(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		leaver := c.form(Alone, Alone)[0]
		if err := leaver.Leave(0); err != nil {
			c.Fatal(err)
		}
		joiner := c.create("n3", 3, mode)
		for _, wait := range []time.Duration{0, 2 * time.Minute} {
			time.Sleep(wait)
			if n, err := joiner.Join([]string{addressAt(1)}); n != 0 || err == nil || !strings.Contains(err.Error(), "is leaving") {
				c.Errorf("after %v, Join returns %d, %v", wait, n, err)
			}
		}
		if got, want := joiner.tryJoin(1, 2), "joined 1, failed false, 2 members"; got != want {
			c.Errorf("with a second seed: %s, want %s", got, want)
		}
	})
}

// The first attempt leaves the record of the seed in the view.
func TestJoinKeepsFailingWhileItsPacketsAreLost(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.form(Alone, Alone)
		joiner := c.create("n3", 3, Alone)
		c.setLoss(func(from, _ string, packet []byte) bool { return packet != nil && from == addressAt(3) })
		for attempt := range 5 {
			if _, err := joiner.Join([]string{addressAt(1)}); err == nil {
				c.Errorf("attempt %d succeeds", attempt)
			}
		}
		time.Sleep(time.Minute)
		if joiner.NumMembers() != 1 {
			c.Errorf("the joiner shows %v", joiner.shows())
		}
		c.setLoss(nil)
		c.join(joiner, c.running[0])
		c.awaitComplete()
	})
}

func TestConcurrentJoinsHaveTheirOwnResults(t *testing.T) {
	good, blocked, self, leaver := addressAt(1), addressAt(2), addressAt(3), addressAt(4)
	type call struct {
		addresses []string
		joined    int
	}
	for name, calls := range map[string][]call{
		"good first":       {{[]string{good}, 1}, {[]string{blocked}, 0}},
		"blocked first":    {{[]string{blocked}, 0}, {[]string{good}, 1}},
		"both blocked":     {{[]string{blocked}, 0}, {[]string{blocked}, 0}},
		"both good":        {{[]string{good}, 1}, {[]string{good}, 1}},
		"with a name":      {{[]string{"n2/" + blocked}, 0}, {[]string{"n1/" + good}, 1}},
		"without a port":   {{[]string{"192.0.2.2"}, 0}, {[]string{"192.0.2.1"}, 1}},
		"several":          {{[]string{blocked, good}, 1}, {[]string{blocked}, 0}},
		"itself":           {{[]string{self, blocked}, 1}},
		"leaver":           {{[]string{blocked, leaver}, 0}, {[]string{good}, 1}},
		"repeated success": {{[]string{good, good}, 2}},
		"repeated address": {{[]string{blocked, blocked}, 0}},
	} {
		for _, gap := range []time.Duration{0, time.Second} {
			t.Run(name+"/"+gap.String(), func(t *testing.T) {
				simulate(t, func(c *cluster) {
					c.create("n1", 1, Alone)
					c.create("n2", 2, Alone)
					if err := c.create("n4", 4, Alone).Leave(0); err != nil {
						c.Fatal(err)
					}
					joiner := c.create("n3", 3, Alone)
					c.setLoss(func(_, to string, packet []byte) bool { return packet != nil && to == blocked })
					var running sync.WaitGroup
					for _, call := range calls {
						running.Go(func() {
							if n, err := joiner.Join(call.addresses); n != call.joined || (err == nil) != (n > 0) {
								c.Errorf("Join(%v) returns %d, %v; want %d", call.addresses, n, err, call.joined)
							}
						})
						time.Sleep(gap)
					}
					running.Wait()
				})
			})
		}
	}
}

func TestJoinSucceedsAfterAnEarlierOneHasTimedOut(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.form(Alone)
		joiner, began := c.create("n2", 2, Alone), time.Now()
		timeout := joiner.bridge().longestMeeting()
		c.setLoss(func(_, _ string, packet []byte) bool { return packet != nil && time.Since(began) < timeout*21/20 })
		earlier := make(chan string, 1)
		go func() { earlier <- joiner.tryJoin(1) }()
		time.Sleep(timeout * 8 / 10)
		if got, want := joiner.tryJoin(1), "joined 1, failed false, 2 members"; got != want {
			c.Errorf("got %s, want %s", got, want)
		}
		if got, want := <-earlier, "joined 0, failed true, 1 members"; got != want {
			c.Errorf("the earlier one: got %s, want %s", got, want)
		}
	})
}

// The joiner's answer to that datagram can make the seed list it, two latencies after the start.
func TestJoinerListsASeedWhoseDatagramCameFirst(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.latency = 20 * time.Millisecond
		c.form(Alone)
		joiner, result := c.create("n2", 2, Alone), make(chan string, 1)
		release := joiner.bridge().holdMessages(c.latency * 5 / 4) // like a slow stream
		defer release()
		go func() { result <- joiner.tryJoin(1) }()
		time.Sleep(c.latency * 7 / 4)
		if joiner.NumMembers() != 2 {
			c.Errorf("the joiner shows %v", joiner.shows())
		}
		if got, want := <-result, "joined 1, failed false, 2 members"; got != want {
			c.Errorf("got %s, want %s", got, want)
		}
	})
}
