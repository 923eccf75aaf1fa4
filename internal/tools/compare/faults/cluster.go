package main

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"
)

const (
	// A run that reaches one of these limits has timed out.
	formLimit      = 5 * time.Minute
	joinLimit      = 2 * time.Minute
	detectionLimit = 3 * time.Minute
	recoveryLimit  = 10 * time.Minute

	// settleTime lets the gossip about the joins end.
	settleTime = 20 * time.Second
	// aftermath lets the suspicions that a fault has raised come to their verdicts.
	aftermath = 15 * time.Second
)

// library is hearsay or memberlist, with settings. Its values are comparable.
type library interface {
	name() string
	// start starts a member, which joins the seed in the background and reports its view to cluster.record.
	start(*cluster, *host) (member, error)
}

// member is a running node. Its methods return no errors, because only the views of the others count.
type member interface {
	leave()
	stop()
}

// cluster is one run of one library. Its methods are the steps of scenarios, which call them from one goroutine.
type cluster struct {
	t       *testing.T
	library library
	size    int    // before any later joins
	salt    uint16 // varies the names, and so every order that depends on their hashes
	// sizesMatter switches memberlist's compression on. In other runs it would only cost CPU time.
	sizesMatter bool

	network         network
	members         []member
	live, available *history
	truth           truth
	outcome         outcome
}

// runOnce runs a scenario. It must be called in virtual time.
func runOnce(t *testing.T, s scenario, size int, l library) outcome {
	c := &cluster{
		t: t, library: l, size: size, salt: uint16(rand.Uint32()),
		live: newHistory(), available: newHistory(),
		truth: truth{impaired: map[hostID]bool{}, gone: map[hostID]time.Time{}},
	}
	defer c.stop()
	s.run(c)
	c.outcome.live = c.tally(c.live)
	c.outcome.available = c.tally(c.available)
	return c.outcome
}

// tally evaluates a history. What has not happened yet counts with the time until its limit.
func (c *cluster) tally(h *history) tally {
	result := c.truth.tally(h)
	if !c.hasDetected(h) {
		result.detection = detectionLimit
	}
	if !c.truth.healed.IsZero() && !c.isRight(h) {
		result.recovery = time.Since(c.truth.healed)
	}
	return result
}

// stop stops all members, and lets the timeouts of their goroutines pass.
func (c *cluster) stop() {
	for id, m := range c.members {
		c.network.host(hostID(id)).setCondition(silent)
		go m.stop()
	}
	time.Sleep(24 * time.Hour)
}

func (c *cluster) nameOf(id hostID) string { return fmt.Sprintf("%04x-%d", c.salt, id) }

// record notes how an observer shows the named member. Any goroutine may call it.
func (c *cluster) record(observer hostID, name string, isLive, isAvailable bool) {
	_, number, _ := strings.Cut(name, "-")
	subject, err := strconv.Atoi(number)
	if err != nil {
		c.t.Errorf("%s shows the member %q, which was never started", c.nameOf(observer), name)
		return
	}
	c.available.record(sight{observer, hostID(subject)}, isAvailable)
	c.live.record(sight{observer, hostID(subject)}, isLive)
}

func (c *cluster) startMember() {
	m, err := c.library.start(c, c.network.addHost())
	if err != nil {
		c.t.Fatal(err)
	}
	c.members = append(c.members, m)
	c.truth.members++
}

// form starts the members and lets them settle. Random waits spread the phases of their timers.
func (c *cluster) form() {
	maxGap := max(2*time.Second/time.Duration(c.size), 100*time.Millisecond)
	for range c.size {
		c.startMember()
		time.Sleep(rand.N(maxGap))
	}
	c.await(formLimit, time.Second, c.areViewsRight)
	time.Sleep(settleTime + rand.N(2*time.Second))
	c.begin()
}

// begin starts the measurement.
func (c *cluster) begin() {
	c.truth.began = time.Now()
	c.network.sentDatagrams.Store(0)
	c.network.sentBytes.Store(0)
}

// last returns the last hosts of the original cluster. Faults hit these, and so spare the seed.
func (c *cluster) last(count int) (hosts []*host) {
	for id := c.size - count; id < c.size; id++ {
		hosts = append(hosts, c.network.host(hostID(id)))
	}
	return hosts
}

// crosses reports whether a packet travels between the last hosts and the others.
func (c *cluster) crosses(p packet, count int) bool {
	border := hostID(c.size - count)
	return (p.from < border) != (p.to < border)
}

// impair marks the last members as the targets of a fault, and returns their hosts.
func (c *cluster) impair(count int) []*host {
	hosts := c.last(count)
	for _, h := range hosts {
		c.truth.impaired[h.id] = true
	}
	return hosts
}

// inflict applies a fault, and returns at its end.
func (c *cluster) inflict(f fault, length time.Duration) {
	c.network.setFault(f)
	time.Sleep(length)
	c.network.setFault(nil)
}

// crash ends the last members, and leaves their hosts killed or silent.
func (c *cluster) crash(count int, how condition) {
	for _, h := range c.last(count) {
		h.setCondition(how)
		c.truth.gone[h.id] = time.Now()
		go c.members[h.id].stop()
	}
}

// measureTraffic notes the traffic since begin.
func (c *cluster) measureTraffic() {
	memberSeconds := float64(c.size) * time.Since(c.truth.began).Seconds()
	c.outcome.datagramRate = float64(c.network.sentDatagrams.Load()) / memberSeconds
	c.outcome.byteRate = float64(c.network.sentBytes.Load()) / memberSeconds
}

// awaitDetection waits until no observer shows a member that is gone.
func (c *cluster) awaitDetection() {
	c.await(detectionLimit, 20*time.Millisecond, func() bool { return c.hasDetected(c.live) })
}

// awaitRecovery notes that the fault has ended, and waits until the views are right again.
func (c *cluster) awaitRecovery() {
	c.truth.healed = time.Now()
	c.measureTraffic()
	time.Sleep(aftermath)
	c.await(recoveryLimit, time.Second, c.areViewsRight)
}

func (c *cluster) await(limit, interval time.Duration, isDone func() bool) {
	for begin := time.Now(); !isDone(); time.Sleep(interval) {
		if time.Since(begin) >= limit {
			c.outcome.timedOut = true
			return
		}
	}
}

func (c *cluster) hasDetected(h *history) bool {
	for _, observer := range c.truth.observers() {
		for subject := range c.truth.gone {
			if h.shows(sight{observer, subject}) {
				return false
			}
		}
	}
	return true
}

func (c *cluster) areViewsRight() bool { return c.isRight(c.live) && c.isRight(c.available) }

// isRight reports whether all observers show exactly the running members.
func (c *cluster) isRight(h *history) bool {
	for _, observer := range c.truth.observers() {
		for subject := range hostID(c.truth.members) {
			if subject != observer && h.shows(sight{observer, subject}) == c.truth.isGone(subject) {
				return false
			}
		}
	}
	return true
}
