package hosts

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// Most agents crash. The others contact them for some time, and the hosts answer that the port
// is closed. Then the agents start again.
func TestMostAgentsCrashAndReturn(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, size := range []struct{ all, killed int }{{2, 1}, {3, 2}, {10, 8}} {
		t.Run(fmt.Sprintf("%d of %d", size.killed, size.all), func(t *testing.T) {
			t.Parallel()
			const spare = 4 // hosts without an agent, which are seeds too
			onEachTransport(t, size.all+spare, []nic{lan4}, func(c *cluster) {
				var all []*agent
				seeds := c.join(c.lab.hosts...)
				for _, h := range c.lab.hosts[:size.all] {
					all = append(all, c.start(h, seeds))
				}
				agentsAgree(c.t, all...)
				survivors, killed := all[:size.all-size.killed], all[size.all-size.killed:]
				for _, a := range killed {
					a.kill()
				}
				for _, a := range survivors {
					a.awaitErrors(30)
				}
				for i, a := range killed {
					killed[i] = c.start(a.host, seeds)
				}
				agentsAgree(c.t, all...)
			})
		})
	}
}

// An agent starts long before its seeds.
func TestSeedsStartLater(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 6, []nic{lan4}, func(c *cluster) {
		seeds := c.join(c.lab.hosts...)
		all := []*agent{c.start(c.lab.hosts[0], seeds)}
		all[0].awaitErrors(20)
		for _, h := range c.lab.hosts[1:] {
			all = append(all, c.start(h, seeds))
		}
		agentsAgree(c.t, all...)
	})
}

// All agents stop. They know the others only from their state files, and one of them starts
// long before the others.
func TestStateFilesAreEnough(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 24, []nic{lan4}, func(c *cluster) {
		stateFile := "-set state_file=/var/lib/hearsay.state "
		var all []*agent
		for _, h := range c.lab.hosts {
			all = append(all, c.start(h, stateFile, c.join(c.lab.hosts[0])))
		}
		agentsAgree(c.t, all...)
		for _, a := range all {
			a.signal(syscall.SIGTERM)
		}
		for _, a := range all {
			a.awaitEnd()
		}
		all[0] = c.start(c.lab.hosts[0], stateFile)
		all[0].awaitErrors(20)
		for i, h := range c.lab.hosts[1:] {
			all[i+1] = c.start(h, stateFile)
		}
		agentsAgree(c.t, all...)
	})
}

// The switch fails, so that no host reaches another one.
func TestSwitchFails(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 3, []nic{lan4}, func(c *cluster) {
		all := c.startAll(c.lab.hosts...)
		for _, h := range c.lab.hosts {
			// An unanswered ARP request is an ICMP error after 0.15 s instead of 3 s.
			h.setKernel("net/ipv4/neigh/eth0/retrans_time_ms", 50)
			h.unplug()
		}
		all[0].awaitErrors(60)
		for _, h := range c.lab.hosts {
			h.plug()
		}
		agentsAgree(c.t, all...)
	})
}

// awaitErrors waits until the agent's host has received more ICMP errors, such as "port
// unreachable" and "host unreachable".
func (a *agent) awaitErrors(count int) {
	a.t.Helper()
	a.await("its start", func() bool { return a.logCount("agent started") > 0 })
	first, deadline, retry := a.errorCount(), time.After(testenv.Hung), time.NewTicker(20*time.Millisecond)
	defer retry.Stop()
	for a.errorCount() < first+count {
		select {
		case <-retry.C:
		case <-deadline:
			a.t.Fatalf("%s has received %d ICMP errors, want %d\n%s", a.id, a.errorCount()-first, count, a.lastLines())
		}
	}
}

// errorCount returns the number of ICMP errors that the agent's host has received, and of its failed TCP dials.
func (a *agent) errorCount() (sum int) {
	a.t.Helper()
	counters, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/snmp", a.process.PID()))
	if err != nil {
		a.t.Fatal(err)
	}
	for prefix, column := range map[string]int{"\nIcmp: ": 3, "\nTcp: ": 6} { // InDestUnreachs and AttemptFails
		// The first line with the prefix has the names of the counters.
		count, err := strconv.Atoi(strings.Fields(strings.Split(string(counters), prefix)[2])[column])
		if err != nil {
			a.t.Fatal(err)
		}
		sum += count
	}
	return sum
}
