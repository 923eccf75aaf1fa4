package main

import (
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// stalls stops several processes together. With short gaps and a read time, they are starved of CPU.
type stalls struct {
	schedule
	kind     stallKind
	members  int
	readTime time.Duration
}

func (s *stalls) run(c *cluster) {
	c.form()
	var stalled sync.WaitGroup
	var piledUp atomic.Int64
	for _, h := range c.impair(s.members) {
		stalled.Go(func() {
			h.readTime.Store(int64(s.readTime))
			s.repeat(func() { piledUp.Add(int64(h.stall(s.kind, s.length))) })
			h.readTime.Store(0)
		})
	}
	stalled.Wait()
	c.outcome.backlog = float64(piledUp.Load()) / float64(s.members*s.times)
	c.awaitRecovery()
}

// slowCrash measures the price of patience: a member that was slow a moment ago crashes silently.
type slowCrash struct{ length, gap time.Duration }

func (s *slowCrash) run(c *cluster) {
	c.form()
	c.impair(1)[0].stall(paused, s.length)
	time.Sleep(s.gap)
	c.crash(1, silent)
	c.awaitDetection()
}

// incidents is a series of pauses or outages, each of a random one of a few members. Their lengths are spread evenly
// on a logarithmic scale, and come in random order.
type incidents struct {
	areOutages                  bool
	members, times              int
	shortest, longest, interval time.Duration
}

func twentyPauses() *incidents {
	return &incidents{members: 4, times: 20, shortest: time.Second, longest: 10 * time.Second, interval: 30 * time.Second}
}

func twentyOutages() *incidents {
	s := twentyPauses()
	s.areOutages = true
	return s
}

func (s *incidents) run(c *cluster) {
	c.form()
	hosts := c.impair(s.members)
	for _, rank := range rand.Perm(s.times) {
		h, length := hosts[rand.N(len(hosts))], s.lengthOf(rank)
		if s.areOutages {
			c.inflict(lose(func(p packet) bool { return p.from == h.id || p.to == h.id }), length)
		} else {
			h.stall(paused, length)
		}
		time.Sleep(s.interval - length + rand.N(time.Second))
	}
	c.awaitRecovery()
}

func (s *incidents) lengthOf(rank int) time.Duration {
	position := (float64(rank) + 0.5) / float64(s.times)
	return scale(s.shortest, math.Pow(float64(s.longest)/float64(s.shortest), position))
}

func scale(d time.Duration, factor float64) time.Duration { return time.Duration(float64(d) * factor) }
