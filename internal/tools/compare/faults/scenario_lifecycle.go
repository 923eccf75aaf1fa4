package main

import (
	"math/rand/v2"
	"slices"
	"time"
)

// idle measures the traffic of a cluster in which nothing happens.
type idle struct{ length time.Duration }

func (s *idle) run(c *cluster) {
	c.sizesMatter = true
	c.form()
	time.Sleep(s.length)
	c.measureTraffic()
}

// join adds a member, optionally on a network that loses large packets without notice.
type join struct{ mtu int }

func (s *join) run(c *cluster) {
	c.sizesMatter = s.mtu > 0
	c.form()
	c.network.setFault(lose(func(p packet) bool { return s.mtu > 0 && p.size > s.mtu }))
	c.startMember()
	c.await(joinLimit, 5*time.Millisecond, func() bool { return c.isRight(c.live) })
	c.outcome.joinTime = time.Since(c.truth.began)
}

// leave makes a member leave in good order.
type leave struct{}

func (*leave) run(c *cluster) {
	c.form()
	leaver := c.last(1)[0].id
	c.truth.gone[leaver] = time.Now()
	go c.members[leaver].leave()
	c.awaitDetection()
}

// crash ends several members at the same instant.
type crash struct {
	members int
	how     condition // killed or silent
}

func (s *crash) run(c *cluster) {
	c.form()
	c.crash(s.members, s.how)
	c.awaitDetection()
}

// growth starts members at random times. After its first second, an old member crashes.
type growth struct {
	starts int
	length time.Duration
}

func (s *growth) run(c *cluster) {
	c.form()
	type step struct {
		at time.Time
		do func()
	}
	steps := []step{{time.Now().Add(time.Second), func() { c.crash(1, silent) }}}
	for range s.starts {
		steps = append(steps, step{time.Now().Add(rand.N(s.length)), c.startMember})
	}
	slices.SortFunc(steps, func(a, b step) int { return a.at.Compare(b.at) })
	for _, step := range steps {
		time.Sleep(time.Until(step.at))
		step.do()
	}
	c.awaitDetection()
}
