package main

import (
	"cmp"
	"math/rand/v2"
	"time"
)

// partition cuts members off from the others. For one member, that is an outage.
type partition struct {
	schedule
	members int
}

func (s *partition) run(c *cluster) {
	c.form()
	c.impair(s.members)
	cut := lose(func(p packet) bool { return c.crosses(p, s.members) })
	s.repeat(func() { c.inflict(cut, s.length) })
	c.awaitRecovery()
}

// blip loses all packets. Every member counts as healthy.
type blip struct{ schedule }

func (s *blip) run(c *cluster) {
	c.form()
	s.repeat(func() { c.inflict(lose(func(packet) bool { return true }), s.length) })
	c.awaitRecovery()
}

type direction string

const (
	inbound  direction = "inbound"
	outbound direction = "outbound"
)

// lossyMember loses packets of one member in one direction, as in Rapid's experiments.
type lossyMember struct {
	schedule
	direction direction
	loss      float64
}

func (s *lossyMember) run(c *cluster) {
	c.form()
	target := c.impair(1)[0].id
	badLink := lose(func(p packet) bool {
		if s.direction == inbound {
			return p.to == target && chance(s.loss)
		}
		return p.from == target && chance(s.loss)
	})
	s.repeat(func() { c.inflict(badLink, s.length) })
	c.awaitRecovery()
}

// lossyNetwork loses packets on all links. After its length a member crashes, and the loss goes on.
type lossyNetwork struct {
	loss   float64
	length time.Duration
}

func (s *lossyNetwork) run(c *cluster) {
	c.form()
	c.network.setFault(lose(func(packet) bool { return chance(s.loss) }))
	time.Sleep(s.length)
	c.measureTraffic()
	c.crash(1, silent)
	c.awaitDetection()
}

// farLinks puts some members far from the others, or all far from each other. One of them crashes.
type farLinks struct {
	roundTrip time.Duration
	members   int
}

func (s *farLinks) run(c *cluster) {
	const jitter = 0.05
	const learningTime = 40 * time.Second // for the estimates of round-trip times
	c.network.setFault(func(p packet) fate {
		if s.members > 0 && !c.crosses(p, s.members) {
			return fate{}
		}
		return fate{delay: scale(s.roundTrip/2, 1-jitter+2*jitter*rand.Float64())}
	})
	c.form()
	time.Sleep(learningTime)
	c.crash(1, silent)
	c.awaitDetection()
}

// bufferbloat delays what members send. The delay rises at the beginning, and falls at the end.
type bufferbloat struct {
	members       int
	delay, length time.Duration
}

func (s *bufferbloat) run(c *cluster) {
	const fillTime = 5 * time.Second
	c.form()
	c.impair(s.members)
	c.inflict(func(p packet) fate {
		if s.members > 0 && !c.truth.impaired[p.from] {
			return fate{}
		}
		elapsed := time.Since(c.truth.began)
		level := min(elapsed, fillTime, s.length-elapsed).Seconds() / fillTime.Seconds()
		return fate{delay: scale(s.delay, level)}
	}, s.length)
	c.awaitRecovery()
}

// nat puts a member behind the filter of a NAT, which admits no TCP connections, and only datagrams that answer.
type nat struct{ timeout, length time.Duration }

func (s *nat) run(c *cluster) {
	c.form()
	target := c.impair(1)[0].id
	lastSent := map[hostID]time.Time{}
	c.inflict(lose(func(p packet) bool {
		if p.isTCP() {
			return p.to == target && p.kind == tcpSYN
		}
		if p.from == target {
			lastSent[p.to] = time.Now()
		}
		return p.to == target && time.Since(cmp.Or(lastSent[p.from], c.truth.began)) > s.timeout
	}), s.length)
	c.awaitRecovery()
}

// reject makes a running member look killed, as a firewall does while it reloads.
type reject struct{ length time.Duration }

func (s *reject) run(c *cluster) {
	c.form()
	h := c.impair(1)[0]
	h.setCondition(rejecting)
	time.Sleep(s.length)
	h.setCondition(running)
	c.awaitRecovery()
}
