package hosts

import (
	"encoding/json"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/quorum"
)

const (
	// passingLock belongs to no host. It changes hands all the time, so faults also hit grants and writes.
	passingLock = "pass"
	// contestData is the data directory, within the folder of a host.
	contestData = "var/lib/hearsay"
	maxVoters   = 5
)

// contest is a cluster whose hosts contend for locks. Each host has a lock with its name, which it keeps when it gets it. So each
// fault hits a holder.
type contest struct {
	*cluster
	user    lockUser
	journal *journal
	// locksOf returns the locks that a host wants.
	locksOf  func(*host) []string
	running  map[*host]*agent
	commands lockCommands
}

func newContest(base *cluster, user lockUser, locksOf func(*host) []string) *contest {
	return &contest{cluster: base, user: user, journal: newJournal(base.t), locksOf: locksOf, running: map[*host]*agent{}}
}

func (c *contest) contenderFlags(h *host) string {
	return fmt.Sprintf("-journal %s -turn %v -host %s", c.journal.file.Name(), c.probeInterval, h.name)
}

// start starts those of the hosts that do not run.
func (c *contest) start(hosts ...*host) {
	flags := fmt.Sprintf("-expect %d -data-dir /%s %s", len(c.lab.hosts), contestData, c.join(c.lab.hosts[:3]...))
	for _, h := range hosts {
		if c.running[h] == nil {
			c.running[h] = c.user.start(c, h, flags)
		}
	}
}

// signal sends a signal to the members of those hosts that run.
func (c *contest) signal(s syscall.Signal, hosts ...*host) {
	for _, h := range hosts {
		if a := c.running[h]; a != nil && a.process.Signal(s) != nil {
			c.fail("%s has ended by itself", h.name)
		}
	}
}

// end sends a signal, and waits for the end of the members.
func (c *contest) end(s syscall.Signal, hosts ...*host) {
	c.signal(s, hosts...)
	for _, h := range hosts {
		if a := c.running[h]; a != nil {
			_ = a.process.Signal(syscall.SIGCONT) // it may be paused, or have ended
			a.awaitEnd()
			if a.logged("goroutine ", "[running]") > 0 {
				c.fail("%s has panicked", h.name)
			}
			delete(c.running, h)
		}
	}
}

// fail ends the test with the logs of the first hosts.
func (c *contest) fail(format string, args ...any) {
	c.t.Helper()
	for i, h := range c.lab.hosts {
		if a := c.running[h]; a != nil && i < maxVoters {
			c.t.Log(a.lastLines())
		}
	}
	c.t.Fatalf(format, args...)
}

// await checks the journal until missing returns "".
func (c *contest) await(missing func() string) {
	c.t.Helper()
	for began, poll := time.Now(), time.Tick(c.probeInterval/3); ; <-poll {
		c.journal.update()
		if err := c.journal.violation(); err != nil {
			c.fail("%v", err)
		}
		c.signal(0, c.lab.hosts...)
		what := missing()
		if what == "" {
			return
		}
		if c.lab.stalls.runningTime(began) > testenv.Hung {
			c.fail("hung: waited %v for %s", testenv.Hung, what)
		}
	}
}

// awaitTakeover waits until other hosts have held all locks that a host wants.
func (c *contest) awaitTakeover(from *host) {
	c.t.Helper()
	now := sharedClock()
	c.await(func() string {
		for _, lock := range c.locksOf(from) {
			if !slices.ContainsFunc(c.journal.since(lock, now), func(t *tenure) bool { return t.host != from.name }) {
				return fmt.Sprintf("a holder of the lock %s other than %s", lock, from.name)
			}
		}
		return ""
	})
}

// awaitOwnLocks waits until each running host has held its own lock.
func (c *contest) awaitOwnLocks() {
	c.t.Helper()
	now := sharedClock()
	c.await(func() string {
		for h := range c.running {
			if !slices.ContainsFunc(c.journal.since(h.name, now), func(t *tenure) bool { return t.host == h.name }) {
				return h.name + " to hold its own lock"
			}
		}
		return ""
	})
}

// awaitVoters waits until the group has all its voters, and returns the Raft leader. All hosts must run.
func (c *contest) awaitVoters() *host {
	c.t.Helper()
	hosts := c.lab.hosts
	c.user.status(c.running[hosts[0]]) // it may be old
	var status quorum.Status
	c.await(func() string {
		err := json.Unmarshal(c.user.status(c.running[hosts[0]]), &status)
		isAbsent := func(v quorum.Voter) bool { return !v.Present }
		if err != nil || status.State != quorum.StateReady || len(status.Voters) != min(len(hosts), maxVoters) || slices.ContainsFunc(status.Voters, isAbsent) {
			return fmt.Sprintf("all voters; the last status is %+v", status)
		}
		return ""
	})
	return hosts[slices.IndexFunc(hosts, func(h *host) bool { return h.name == status.Leader })]
}
