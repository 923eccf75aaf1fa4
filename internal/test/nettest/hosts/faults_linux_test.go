package hosts

import (
	"fmt"
	"net/netip"
	"strings"
)

// split separates hosts from all other hosts.
func (l *lab) split(hosts ...*host) {
	l.t.Helper()
	for _, h := range hosts {
		l.batch(l.switchName(), "link set "+h.port+" master other")
	}
}

// heal ends a split.
func (l *lab) heal() {
	l.t.Helper()
	for _, h := range l.hosts {
		l.batch(l.switchName(), "link set "+h.port+" master main")
	}
}

// unplug disconnects a host from the switch.
func (h *host) unplug() { h.lab.batch(h.lab.switchName(), "link set "+h.port+" down") }

// plug connects a host to the switch again.
func (h *host) plug() { h.lab.batch(h.lab.switchName(), "link set "+h.port+" up") }

// setLink switches the host's own interface "down" or "up".
func (h *host) setLink(state string) { h.ip("link set eth0 " + state) }

// blockTo loses all packets from h to other, without an ICMP error: it sends them to an
// Ethernet address that does not exist. Packets from other to h still arrive.
func (h *host) blockTo(other *host) {
	h.ip("neigh replace " + other.addresses[0].String() + " lladdr 02:00:00:00:00:fe dev eth0 nud permanent")
}

// unblockTo ends the effect of blockTo.
func (h *host) unblockTo(other *host) {
	h.ip("neigh del " + other.addresses[0].String() + " dev eth0")
}

// move replaces the address of h, or gives it the first one.
func (h *host) move(to netip.Addr) {
	h.ip("addr flush dev eth0", "addr add "+to.String()+"/24 dev eth0")
	h.addresses = []netip.Addr{to}
}

// takeOver gives h the address of other, too, and starts an agent on it. All other hosts then send
// packets for that address to h. They do so only when the agent runs, so none finds a closed port.
func (h *host) takeOver(other *host, start func() *agent) *agent {
	h.unplug()
	h.move(other.addresses[0])
	h.ip("link set eth0 address 02:00:00:00:00:01")
	a := start()
	a.await("its start", func() bool { return a.logCount("agent started") > 0 })
	h.plug()
	for _, sender := range h.lab.hosts {
		if sender != h && sender != other {
			sender.ip("neigh replace " + h.addresses[0].String() + " lladdr 02:00:00:00:00:01 dev eth0 nud permanent")
		}
	}
	return a
}

// limitPath makes the switch lose packets from and to the host that are larger than mtu,
// without an ICMP error. The host's own interface has a larger MTU, as with a tunnel on the
// path.
func (h *host) limitPath(mtu int) {
	h.lab.batch(h.lab.switchName(), fmt.Sprintf("link set %s mtu %d", h.port, mtu))
}

// limitRate limits the rate at which the host sends. Its queue holds only a few packets, and
// loses the others.
func (h *host) limitRate(rate string) {
	h.lab.t.Helper()
	h.must("tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", rate, "burst", "3kb", "limit", "4kb")
}

// loseRandomly makes every host lose a percentage of its packets. It uses netem, or
// iptables if the kernel has no netem.
func (l *lab) loseRandomly(percent int) {
	l.t.Helper()
	for _, h := range l.hosts {
		if h.try("tc", "qdisc", "add", "dev", "eth0", "root", "netem", "loss", fmt.Sprintf("%d%%", percent)) != nil {
			h.iptables(fmt.Sprintf("-A INPUT -i eth0 -m statistic --mode random --probability %.2f -j DROP", float64(percent)/100))
		}
	}
}

// iptables adds rules to the firewall of the host.
func (h *host) iptables(rules ...string) {
	h.lab.t.Helper()
	needCommand(h.lab.t, "iptables", "iptables")
	for _, rule := range rules {
		h.must(append([]string{"iptables", "--wait"}, strings.Fields(rule)...)...)
	}
}

// closePort drops all packets of h from and to a UDP port.
func (h *host) closePort(port uint16) {
	h.lab.t.Helper()
	h.iptables(fmt.Sprintf("-A INPUT -p udp --dport %d -j DROP", port), fmt.Sprintf("-A OUTPUT -p udp --sport %d -j DROP", port))
}

// allowOnly makes every host drop all packets except those to a UDP port.
func (l *lab) allowOnly(port uint16) {
	l.t.Helper()
	for _, h := range l.hosts {
		h.iptables("-P INPUT DROP", fmt.Sprintf("-A INPUT -p udp --dport %d -j ACCEPT", port))
	}
}

// allowOnlyAnswers makes the host drop all packets that do not answer its own.
func (h *host) allowOnlyAnswers() {
	h.lab.t.Helper()
	h.iptables("-P INPUT DROP", "-A INPUT -i lo -j ACCEPT", "-A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT")
}
