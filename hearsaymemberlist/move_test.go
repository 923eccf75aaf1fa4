package hearsaymemberlist

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// restart ends a program, and starts it again in a mode. It waits until all show it.
func (c *cluster) restart(p *program, mode Mode, isKill bool, host int) *program {
	c.Helper()
	if !isKill {
		if err := p.Leave(0); err != nil {
			c.Fatal(err)
		}
	}
	c.kill(p)
	time.Sleep(time.Duration(c.random.IntN(1000)) * time.Millisecond)
	next := c.start(p.conf.Name, host, mode)
	c.awaitComplete()
	return next
}

// expectBroadcast sends a broadcast from each program, and waits until all have all.
func (c *cluster) expectBroadcast(text string) {
	c.Helper()
	for _, p := range c.running {
		p.NotifyMsg(fmt.Appendf(nil, "all: %s from %s", text, p.conf.Name))
	}
	c.await(10*time.Second, "the broadcasts "+text, func(p *program) bool {
		return !slices.ContainsFunc(c.running, func(from *program) bool {
			return !slices.Contains(p.received(), fmt.Sprintf("all: %s from %s", text, from.conf.Name))
		})
	})
}

// Each program is killed, and is back before either protocol can have found its death. So no leave is right.
func TestMoveByKillsReportsNoLeave(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.form(times(6, plain)...)
		for step, mode := range []Mode{Both, Alone, Both, plain} {
			for _, p := range slices.Clone(c.running) {
				c.restart(p, mode, true, p.host)
				c.expectBroadcast(fmt.Sprint(step, p.conf.Name))
				time.Sleep(8 * time.Second)
				c.expectNone("event: leave")
				c.expectNone("event: conflict")
				c.expectNone("skipped")
			}
			c.awaitCensus()
		}
	})
}

func TestMoveByLeavesToNewAddresses(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.form(times(5, plain)...)
		for step, mode := range []Mode{Both, Alone, Both, plain} {
			for _, p := range slices.Clone(c.running) {
				next := c.restart(p, mode, false, p.host+10)
				c.expectBroadcast(fmt.Sprint(step, p.conf.Name))
				time.Sleep(8 * time.Second)
				if c.expectNone("event: conflict"); next.has("event: leave") {
					c.Errorf("%s has %q, and nobody has gone since its start", next.conf.Name, next.lines("event: leave"))
				}
			}
			c.awaitCensus()
		}
	})
}
