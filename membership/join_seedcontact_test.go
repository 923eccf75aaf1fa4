package membership

import (
	"net/netip"
	"testing"
	"time"
)

// If each wait were twice the last, the two lost Joins would cost at least 14 periods.
func TestLostJoinsDoNotMultiplyTheWaitForALateSeed(t *testing.T) {
	c := newCluster(t, 1)
	n := c.start(c.config(1), addressOf(0))
	c.run(5*period, nil)
	lastLost := n.Stats().JoinsSent + 2
	c.cut = func(_, _ netip.AddrPort) bool { return n.Stats().JoinsSent <= lastLost }
	c.start(c.config(0))
	c.within(7*period, "both are Up", func() bool { return c.allSee(2, StatusUp) })
}

func TestJoinsToAnAbsentSeedBecomeRare(t *testing.T) {
	c := newCluster(t, 1)
	n := c.start(c.config(1), addressOf(0))
	c.run(time.Minute, nil)
	before := n.Stats().JoinsSent
	c.run(75*period, nil)
	if sent := n.Stats().JoinsSent - before; sent < 6 || sent > 10 {
		t.Errorf("%d Joins in 75 periods, want one in 7.5 to 12.5", sent)
	}
}
