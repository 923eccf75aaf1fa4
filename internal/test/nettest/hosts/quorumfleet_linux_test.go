package hosts

import (
	"flag"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var fleetCrashes = flag.Int("crashes", 3, "number of Raft leaders that TestFleetLeases kills")

const (
	maxLeaseGap = time.Second
	// crashEffect is twice the time after which sessions expire.
	crashEffect = 10 * time.Second
)

// TestFleetLeases is a measurement: "make quorum-fleet" runs it. Each host holds a lock while the Raft leader crashes.
func TestFleetLeases(t *testing.T) {
	testenv.Long(t)
	if *fleetSize == 0 {
		testenv.NotApplicable(t, "a measurement: run it with make quorum-fleet")
	}
	if *fleetSize < maxVoters || *fleetSize > 250 {
		t.Fatalf("%d agents: give %d to 250", *fleetSize, maxVoters)
	}
	for _, transport := range transports {
		t.Run(transport, func(t *testing.T) {
			base := newCluster(t, transport, "fleet", newLab(t, *fleetSize, lan4))
			base.useDefaultTimes()
			c := newContest(base, agentUser((*contest).holdThroughAPI), func(h *host) []string { return []string{h.name} })
			for range *fleetCrashes {
				c.measureLeaderCrash()
			}
		})
	}
}

// measureLeaderCrash starts the missing hosts, and kills the Raft leader. A gap lasts from the last proof of a tenure to the first of
// the next, so it includes the new grant.
func (c *contest) measureLeaderCrash() {
	c.start(c.lab.hosts...)
	c.awaitOwnLocks()
	<-time.After(calmTime)
	leader, before := c.awaitVoters(), sharedClock()
	c.awaitOwnLocks()
	c.end(syscall.SIGKILL, leader)
	<-time.After(crashEffect)
	c.awaitOwnLocks()

	gaps, longest := 0, time.Duration(0)
	for h := range c.running {
		tenures := c.journal.since(h.name, before)
		for i, next := range tenures[1:] {
			gaps, longest = gaps+1, max(longest, next.from-tenures[i].to)
		}
	}
	c.t.Logf("crash of %s: %d gaps in the leases of %d others, the longest of %.2f s", leader.name, gaps, len(c.running), longest.Seconds())
	if longest > maxLeaseGap {
		c.t.Errorf("a gap may last %v", maxLeaseGap)
	}
}
