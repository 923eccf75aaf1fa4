package sim

import (
	"errors"
	"fmt"
	"net/netip"
	"time"
)

// Sleep suspends the host of the node for a time, as a laptop does. Unlike during a Pause, the
// monotonic clock stops, so the process does not notice the time, and datagrams to the host are lost.
// The wall clock goes on.
func (n *Node) Sleep(d time.Duration) { n.stopFor("sleep", d, n.node.Sleep) }

// ChangeAddress gives the host of the node another address, as a DHCP server or another network does.
// The process must notice it by itself. Links and cuts of the node stay.
func (n *Node) ChangeAddress() {
	n.cluster.apply("change address of "+n.ID(), func() error {
		h, ip := n.node.Host(), n.node.NewIP()
		h.Interfaces, h.External = []netip.Addr{ip}, netip.AddrPortFrom(ip, h.External.Port())
		return n.node.SetHost(h)
	})
}

// ShiftClock moves the wall clock of the host forward, or back for a negative time. It stays so after a restart. Timers and
// timeouts do not notice it. The cluster time, which Now returns, follows only most clocks, and takes up to two seconds for that.
func (n *Node) ShiftClock(by time.Duration) {
	n.cluster.apply(fmt.Sprintf("clock of %s shifts by %v", n.ID(), by), func() error {
		n.node.ShiftHostWall(by)
		return nil
	})
}

// SetClockRate sets the speed of the monotonic clock of the running process: at 1.1, it counts 11 seconds
// in 10.
func (n *Node) SetClockRate(rate float64) {
	n.cluster.apply(fmt.Sprintf("clock of %s runs at %v", n.ID(), rate), func() error {
		if !(rate >= 0.1 && rate <= 10) {
			return errors.New("give a rate from 0.1 to 10")
		}
		n.node.SetClockRate(rate)
		return nil
	})
}
