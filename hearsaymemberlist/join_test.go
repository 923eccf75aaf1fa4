package hearsaymemberlist

import (
	"slices"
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
		slowStream := make(chan struct{})
		joiner.bridge().created = slowStream
		time.AfterFunc(c.latency*5/4, func() { close(slowStream) })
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

// stateless is a Delegate without application state, for which the original does not call MergeRemoteState.
type stateless struct{ *program }

func (stateless) LocalState(bool) []byte { return nil }

// withAndWithoutState runs a test with a joiner on host 3, a good node on host 1, and one that gets no packets on host 2.
func withAndWithoutState(t *testing.T, test func(c *cluster, joiner, good *program)) {
	for name, hasState := range map[string]bool{"with state": true, "without state": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(c *cluster) {
				c.latency = time.Millisecond
				if !hasState {
					c.configure = func(p *program) { p.conf.Delegate = stateless{p} }
				}
				c.setLoss(func(_, to string, packet []byte) bool { return packet != nil && to == addressAt(2) })
				c.create("n2", 2, Alone)
				test(c, c.create("n3", 3, Alone), c.create("n1", 1, Alone))
			})
		})
	}
}

// proxyTo returns a second address of a host, which its node does not know.
func (c *cluster) proxyTo(host int) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	proxy := addressAt(100 + host)
	c.hosts[proxy] = c.hosts[addressAt(host)]
	return proxy
}

func TestJoinThroughAProxyHasItsOwnResult(t *testing.T) {
	for name, isIncoming := range map[string]bool{"outgoing": false, "incoming": true} {
		t.Run(name, func(t *testing.T) {
			withAndWithoutState(t, func(c *cluster, joiner, good *program) {
				if err := c.create("n4", 4, Alone).Leave(0); err != nil {
					c.Fatal(err)
				}
				time.Sleep(2 * time.Minute) // until the leaver names nobody
				var running sync.WaitGroup
				defer running.Wait()
				for _, addresses := range [][]string{{c.proxyTo(2)}, {addressAt(4), addressAt(2)}} {
					running.Go(func() {
						if n, err := joiner.Join(addresses); n != 0 || err == nil || !strings.Contains(err.Error(), "its hearsay does not") {
							c.Errorf("Join(%v) returns %d, %v", addresses, n, err)
						}
					})
				}
				time.Sleep(time.Second)
				if isIncoming {
					c.join(good, joiner)
				} else if n, err := joiner.Join([]string{c.proxyTo(1)}); n != 1 || err != nil {
					c.Errorf("the Join of the good node returns %d, %v", n, err)
				}
			})
		})
	}
}

func TestJoinDoesNotWaitForAConcurrentOne(t *testing.T) {
	for _, gap := range []time.Duration{0, time.Millisecond, 2 * time.Second} {
		t.Run(gap.String(), func(t *testing.T) {
			withAndWithoutState(t, func(c *cluster, joiner, good *program) {
				var running sync.WaitGroup
				defer running.Wait()
				running.Go(func() { joiner.tryJoin(2) })
				time.Sleep(gap)
				began := time.Now()
				c.join(joiner, good)
				if took := time.Since(began); took > time.Second/2 || joiner.shows()["n1"] == "" {
					c.Errorf("Join takes %v, and the joiner shows %v", took, joiner.shows())
				}
			})
		})
	}
}

func TestMessagesWaitForAJoinAndNoLonger(t *testing.T) {
	withAndWithoutState(t, func(c *cluster, joiner, good *program) {
		var running sync.WaitGroup
		running.Go(func() { joiner.tryJoin(1) })
		time.Sleep(c.latency / 2)
		if err := good.SendReliable(joiner.LocalNode(), []byte("hello")); err != nil {
			c.Error(err)
		}
		time.Sleep(c.latency / 4)
		early := joiner.received()
		running.Wait()
		time.Sleep(c.latency)
		if late := joiner.received(); len(early) != 0 || len(late) != 1 {
			c.Errorf("the joiner has %q during the Join, and %q after it", early, late)
		}
	})
}

// The seed names its members and itself alike, and the joiner draws some of them.
func TestJoinSucceedsIfTheMembersOfTheSeedHaveJustCrashed(t *testing.T) {
	for range 8 {
		simulate(t, func(c *cluster) {
			all := slices.Clone(c.form(Both, Both, Both, Both, Both, Both, Both, Both))
			for _, p := range all[1:] {
				c.kill(p)
			}
			c.join(c.create("n9", 9, Alone), all[0])
		})
	}
}

func TestJoinOfAKnownSeedSucceedsIfItNamesACrashedStranger(t *testing.T) {
	for range 12 {
		simulate(t, func(c *cluster) {
			all := slices.Clone(c.form(Both, Alone))
			c.setLoss(func(from, to string, packet []byte) bool {
				return packet != nil && (from == addressAt(3) || to == addressAt(3))
			})
			stranger := c.create("n3", 3, Both)
			c.join(stranger, all[0])
			c.kill(stranger)
			c.join(all[1], all[0])
		})
	}
}

func TestJoinThatShutdownInterruptsSaysSo(t *testing.T) {
	withAndWithoutState(t, func(c *cluster, joiner, _ *program) {
		var running sync.WaitGroup
		defer running.Wait()
		running.Go(func() {
			if _, err := joiner.Join([]string{addressAt(2)}); err == nil || !strings.Contains(err.Error(), "shut down") {
				c.Errorf("Join returns %v", err)
			}
		})
		time.Sleep(time.Second)
		c.kill(joiner)
	})
}

// The seed names more members than the first attempt tries.
func TestJoinThatLeaveInterruptsFails(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.form(times(maxMet+2, Both)...)
		c.setLoss(func(from, to string, packet []byte) bool {
			return packet != nil && (from == addressAt(9) || to == addressAt(9))
		})
		joiner := c.create("n9", 9, Alone)
		var running sync.WaitGroup
		defer running.Wait()
		running.Go(func() {
			if n, err := joiner.Join([]string{addressAt(1)}); n != 0 || err == nil || !strings.Contains(err.Error(), "has left") {
				c.Errorf("Join returns %d, %v", n, err)
			}
		})
		time.Sleep(time.Second)
		if err := joiner.Leave(time.Second); err != nil {
			c.Error(err)
		}
	})
}

func TestJoinOfADeadMemberFailsUntilItsPacketsPass(t *testing.T) {
	for _, lost := range []int{1, 2} {
		simulate(t, func(c *cluster) {
			c.latency = time.Millisecond
			all := c.form(times(5, Alone)...)
			seed, joiner := all[0], all[4]
			isLost := func(address string) bool { return address == addressAt(1) || address == addressAt(lost) }
			c.setLoss(func(from, to string, packet []byte) bool { return packet != nil && isLost(from) != isLost(to) })
			time.Sleep(time.Minute)
			if n, err := joiner.Join([]string{addressAt(1)}); n != 0 || err == nil || !strings.Contains(err.Error(), "packets (UDP)") {
				c.Errorf("Join returns %d, %v, and the joiner shows %v", n, err, joiner.shows())
			}
			c.setLoss(nil)
			c.join(joiner, seed)
			c.awaitComplete()
			time.Sleep(10 * time.Second)
			if len(joiner.lines("event: join n1")) != 2 || len(joiner.lines("event: leave n1")) != 1 {
				c.Errorf("the joiner has %q", joiner.lines("event:"))
			}
		})
	}
}
